// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/store_keys_private.hpp>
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
    if (!up || scanning_) return;
    if (auto now = audit_.served(); served_ != now) {
      served_ = std::move(now);
      quiet_polls_ = 0;
    }
    if (quiet_polls_++ % polls_per_scan != 0 || !of_.store->is_open()) return log_findings();
    scanning_ = true;
    found_.clear();
    scan_from("q/");
  }

 private:
  static constexpr milliseconds starting_poll{100}, poll{1'000};
  static constexpr unsigned polls_per_scan = 300, polls_until_logged = 5;

  /// Rows are `q/<queue>/<partition>/<kind>/...`; see docs/internals/queues.md.
  void scan_from(std::string from) {
    constexpr std::uint32_t rows_per_read = 100;
    const auto engine = of_.store->engine();
    ask(engine, store::look{{}, rows_per_read, std::move(from), "q0", true}, std::chrono::hours{1})
        .then([this](const result<store::record>& page) {
          if (page && !page->rows.empty()) return scan_from(examine(page->rows));
          scanning_ = false;
          if (!page) return served_.reset();
          {
            const std::lock_guard lock{audit_.mutex_};
            audit_.stored_ = found_;
          }
          log_findings();
        });
  }

  /// Returns where to continue.
  std::string examine(const std::vector<store::piece>& rows) {
    for (const store::piece& row : rows) {
      const std::size_t end = row.key.find('/', 2), kind_at = row.key.find('/', end + 1);
      if (end == std::string::npos || kind_at == std::string::npos) continue;
      const std::string queue = from_key_segment(row.key.substr(2, end - 2));
      if (!served_->contains(queue)) {
        const std::string kind = row.key.substr(kind_at, 3);
        if (kind != "/e/" && kind != "/t/" && kind != "/d/") continue;
        found_.insert(queue);
      }
      return end_of_prefix(row.key.substr(0, end + 1));
    }
    return rows.back().key + '\0';
  }

  /// In a cluster, the node that serves a queue may only be starting.
  void log_findings() {
    if (of_.store->peers && quiet_polls_ <= polls_until_logged) return;
    const std::vector<std::string> now = audit_.findings().sentences();
    for (const std::string& text : now)
      if (!logged_.contains(text)) of_.log.remark(cluster_options::weight::warning, text);
    logged_ = {now.begin(), now.end()};
  }

  queue_audit& audit_;
  coppice::node::implementation& of_;
  std::optional<std::set<std::string>> served_;
  std::set<std::string> found_, logged_;
  unsigned quiet_polls_ = 0;  ///< since `served_` has changed
  bool scanning_ = false;
};

void queue_audit::start() {
  std::call_once(started_,
                 [this] { of_.home->spawn<scanner>({.id = "coppice.queue-audit"}, this); });
}

std::set<std::string> queue_audit::served() const {
  if (of_.store->peers) return of_.store->peers->served_queues();
  const std::vector<std::string> own = queues_of(*of_.home);
  return {own.begin(), own.end()};
}

queue_findings queue_audit::findings() const {
  queue_findings all;
  if (!of_.tree_now() || !of_.tree->up() || of_.stopping) return all;
  {
    const std::lock_guard lock{mutex_};
    all.unserved = stored_;
  }
  if (of_.options.config)
    for (const queue_config& entry : of_.options.config->queues) all.unmatched.insert(entry.name);
  for (const std::string& id : queues_of(*of_.home)) all.unmatched.erase(id);
  for (const std::string& id : served()) {
    all.unserved.erase(id);
    all.unmatched.erase(id);
  }
  return all;
}

std::vector<std::string> queue_findings::sentences() const {
  std::vector<std::string> all;
  all.reserve(unserved.size() + unmatched.size());
  for (const std::string& id : unserved)
    all.push_back("the store holds messages or dead letters of the queue '" + id +
                  "', which no running node serves; run a node with that queue until it is empty");
  for (const std::string& id : unmatched)
    all.push_back("the [[queue]] entry '" + id +
                  "' matches no queue of a running node, so its broker is "
                  "not used; correct its name or remove it");
  return all;
}

}  // namespace coppice::detail
