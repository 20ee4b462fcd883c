// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/node/node_private.hpp>
#include <coppice/runtime/queue/admin.hpp>

#include <optional>
#include <utility>

namespace coppice::detail {

struct queue_audit_due {};

class queue_audit::scanner final : public actor<queue_audit_due> {
 public:
  explicit scanner(queue_audit* audit) : audit_(*audit), of_(audit->of_) {}

  void started() { send_after("audit", starting_poll, queue_audit_due{}); }

  void on(const queue_audit_due&) {
    const bool up =
        of_.tree_now() && of_.tree->up() && !of_.stopping && of_.store->why_not_ready().empty();
    send_after("audit", up ? poll : starting_poll, queue_audit_due{});
    if (!up || survey_) return;
    if (auto now = audit_.served(); served_ != now) {
      served_ = std::move(now);
      quiet_polls_ = 0;
    }
    const unsigned period = is_changing_ ? polls_per_quick_scan : polls_per_scan;
    const bool is_due = quiet_polls_++ % period == 0;
    if (!of_.store->is_open()) return log_findings();
    const bool has_shard_returned = (missed_shards_ & ~registry_.shards().silent()) != 0;
    if (!is_due && !has_shard_returned) return log_findings();
    missed_shards_ = 0;
    survey_.emplace(*served_);
    continue_scan();
  }

 private:
  static constexpr milliseconds starting_poll{100}, poll{1'000};
  static constexpr unsigned polls_per_scan = 300, polls_per_quick_scan = 2, polls_until_logged = 5;

  void continue_scan() {
    auto question = survey_->question();
    if (!question) {
      publish(survey_->found());
      survey_.reset();
      return log_findings();
    }
    const store::address engine = registry_.shards().reachable;
    ask(engine, std::move(*question), std::chrono::hours{1})
        .then([this](const result<store::record>& page) {
          if (!page) {
            survey_.reset();
            return served_.reset();
          }
          missed_shards_ |= registry_.shards().silent();
          survey_->take(*page);
          continue_scan();
        });
  }

  void publish(queue_findings found) {
    is_changing_ = !found.subscriptions.empty() || !found.removals.empty();
    const std::lock_guard lock{audit_.mutex_};
    audit_.stored_ = std::move(found);
  }

  /// In a cluster, the node that serves a queue may only be starting.
  void log_findings() {
    if (of_.store->peers && quiet_polls_ <= polls_until_logged) return;
    queue_findings found = audit_.findings();
    // A removal that is still running needs no warning, and has its audit records.
    if (std::exchange(removals_, found.removals) != found.removals) polls_of_removals_ = 0;
    if (++polls_of_removals_ <= polls_until_logged) found.removals.clear();
    const std::vector<std::string> now = found.sentences();
    for (const std::string& text : now)
      if (!logged_.contains(text)) of_.log.remark(cluster_options::weight::warning, text);
    logged_ = {now.begin(), now.end()};
  }

  queue_audit& audit_;
  coppice::node::implementation& of_;
  const durable_registry& registry_ = durable_registry::of(cell_->home());
  std::uint32_t missed_shards_ = 0;  ///< one bit for each that was silent during the last scan
  std::optional<served_ids> served_;
  std::optional<queue_survey> survey_;  ///< while a scan runs
  std::set<subscription_name> removals_;
  std::set<std::string> logged_;
  unsigned quiet_polls_ = 0;  ///< since `served_` has changed
  unsigned polls_of_removals_ = 0;  ///< since `removals_` has changed
  bool is_changing_ = false;  ///< the findings may change although `served_` does not
};

void queue_audit::start() {
  std::call_once(started_,
                 [this] { of_.home->spawn<scanner>({.id = "coppice.queue-audit"}, this); });
}

served_ids queue_audit::served() const {
  if (const group_hosts* const hosts = of_.store->peers)
    return {hosts->served_queues(), hosts->served_groups()};
  const std::vector<std::string> own = queues_of(*of_.home);
  return {.queues = std::set<std::string>(own.begin(), own.end())};
}

queue_findings queue_audit::findings() const {
  queue_findings all;
  if (!of_.tree_now() || !of_.tree->up() || of_.stopping) return all;
  {
    const std::lock_guard lock{mutex_};
    all = stored_;
  }
  const served_ids now = served();
  if (of_.options.config)
    for (const queue_config& entry : of_.options.config->queues)
      if (!now.queues.contains(entry.name)) all.unmatched.insert(entry.name);
  for (const std::string& id : queues_of(*of_.home)) all.unmatched.erase(id);
  all.erase_served(now);
  if (!of_.store->peers)  // it announces no groups
    std::erase_if(all.receivers, [this](const std::string& id) {
      return durable_registry::of(core_of(*of_.home)).receiver_named(id) != nullptr;
    });
  return all;
}

}  // namespace coppice::detail
