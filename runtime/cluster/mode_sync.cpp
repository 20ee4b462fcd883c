// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/mode_sync_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/mode_update_schedule_private.hpp>

#include <algorithm>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::chrono::milliseconds problem_poll_interval{250}, mode_update_timeout{2'000};

}  // namespace

struct send_mode_updates {};

/// Shared with the actor, which may outlive the cluster.
struct mode_sync::shared_state {
  shared_state(core& home, const cluster_options& options, coppice::wire::exchange& exchange)
      : runtime(home),
        registry(mode_registry::of(home)),
        node(options.node),
        log(options.log),
        save(options.save_mode_overrides),
        actors(&exchange) {}

  /// A stamp at the end of its range could never be superseded. The limit moves with the clock, and
  /// is so far ahead that a wrong clock does not reach it.
  bool is_implausible(const mode_override& o, const std::string& source) {
    using std::chrono::microseconds;
    const microseconds limit =
        std::chrono::duration_cast<microseconds>(runtime.wall_time().time_since_epoch()) +
        std::chrono::years{1'000};
    if (o.stamp <= static_cast<std::uint64_t>(limit.count())) return false;
    const std::string mode = shortened(o.name);
    if (log && implausible.size() < mode_overrides::max_names && implausible.insert(mode).second)
      log(log_weight::warning, "ignoring the override of mode " + mode + ' ' + source +
                                   ": its stamp is implausibly far in the future");
    return true;
  }
  /// Requires the mutex, so that the registry and the file get the changes in the same order.
  /// Returns true if anything has changed.
  bool apply(std::vector<mode_override> others, const std::string& source) {
    std::erase_if(others, [&](const mode_override& o) { return is_implausible(o, source); });
    const std::vector<mode_override> changes = overrides.merge(others);
    for (const mode_override& change : changes) {
      registry.set(change.name, change.setting);
      if (log)
        log(log_weight::info, "mode " + change.name + " is set to " +
                                  std::string{setting_name(change.setting)} + ' ' + source);
    }
    return !changes.empty();
  }
  void apply_and_save(const std::vector<mode_override>& others, const std::string& source) {
    if (apply(others, source) && save) save(overrides.all());
  }

  core& runtime;
  mode_registry& registry;
  const std::string node;
  std::mutex mutex;
  mode_overrides overrides;
  std::set<std::string> implausible;  ///< the modes whose ignored overrides have been logged
  // These are empty once the cluster is gone.
  cluster_log::sink log;
  std::function<void(const std::vector<mode_override>&)> save;
  coppice::wire::exchange* actors;
};

class mode_sync::messenger final : public actor<member_changed, mode_update, send_mode_updates> {
 public:
  messenger(std::shared_ptr<shared_state> state, const std::vector<std::string>& peers)
      : state_(std::move(state)) {
    for (const std::string& name : peers) peers_.try_emplace(name, cell_->home().health, name);
  }

  void started() { send_every(problem_poll_interval, send_mode_updates{}); }

  void on(const member_changed& change) {
    const auto found = peers_.find(change.node);
    if (found == peers_.end() || change.to == opinion::suspect) return;
    peer& p = found->second;
    if (change.to == opinion::up) {
      p.schedule.connect();
      return send_updates();
    }
    p.schedule.disconnect();
    p.problems.clear();
  }

  mode_update_received on(mode_update update) {
    const auto found = peers_.find(update.node);
    if (found == peers_.end()) return {};
    found->second.problems.replace(std::move(update.problems), cell_->now());
    const std::lock_guard lock{state_->mutex};
    state_->apply_and_save(update.overrides, "by an operator, as node " + update.node + " reports");
    return {};
  }

  void on(const send_mode_updates&) {
    for (auto& [name, p] : peers_) p.problems.expire(cell_->now());
    send_updates();
  }

 private:
  struct peer {
    peer(health_board& board, const std::string& name) : problems(board, name) {}
    peer_problems problems;
    mode_update_schedule schedule;
  };

  std::vector<shared_problem> own_problems() const {
    std::vector<shared_problem> all;
    for (health_problem& p : cell_->home().health.shared_problems(cell_->now()))
      all.push_back({std::move(p.path), std::move(p.what)});
    return within_limits(std::move(all));
  }

  void send_updates() {
    const std::vector<shared_problem> problems = own_problems();
    for (auto& [name, p] : peers_) send_if_due(name, p.schedule, problems);
  }

  void send_if_due(const std::string& to, mode_update_schedule& schedule,
                   const std::vector<shared_problem>& problems) {
    using enum mode_update_schedule::outcome;
    std::unique_lock lock{state_->mutex};
    if (!state_->actors) return;
    const auto due = schedule.next(cell_->now(), state_->overrides.version(), problems);
    if (!due) return;
    mode_update update{.node = state_->node, .problems = problems};
    if (due->with_overrides) update.overrides = state_->overrides.all();
    const auto there = state_->actors->address(to + ":/coppice.modes");
    lock.unlock();
    if (!there) return schedule.finish(due->id, failed, cell_->now());
    ask(detail_ref::make<ref<mode_update>>(there->get()), std::move(update), mode_update_timeout)
        .then([this, &schedule, id = due->id](const result<mode_update_received>& reply) {
          schedule.finish(id, reply ? acknowledged : failed, cell_->now());
        });
  }

  const std::shared_ptr<shared_state> state_;
  std::map<std::string, peer> peers_;
};

mode_sync::mode_sync(system& home, const cluster_options& options, coppice::wire::exchange& actors)
    : state_(std::make_shared<shared_state>(core_of(home), options, actors)) {
  state_->apply(options.saved_mode_overrides, "by an operator before this node started");
  std::vector<std::string> peers;
  for (const cluster_options::entry& e : options.nodes)
    if (e.name != options.node) peers.push_back(e.name);
  if (!peers.empty())
    follower_ = home.spawn<messenger>({.id = "coppice.modes", .capacity = 60'000}, state_, peers);
}

mode_sync::~mode_sync() {
  const std::lock_guard lock{state_->mutex};
  state_->log = nullptr;
  state_->save = nullptr;
  state_->actors = nullptr;
}

result<mode_override> mode_sync::set(const std::string& name, mode_setting setting,
                                     std::chrono::system_clock::time_point now,
                                     std::optional<std::uint64_t> stamp) {
  const std::int64_t since_1970 = now.time_since_epoch() / std::chrono::microseconds{1};
  std::unique_lock lock{state_->mutex};
  result<mode_override> command = state_->overrides.prepare(
      name, setting, static_cast<std::uint64_t>(std::max<std::int64_t>(since_1970, 0)));
  if (!command) return command;
  if (stamp) command->stamp = *stamp;
  state_->apply_and_save({*command}, "by an operator");
  if (state_->overrides.find(name) != *command)
    return error{errc::already_present,
                 "a later override supersedes this one for mode " + name +
                     ": check it with `coppice mode`, and repeat the command if necessary"};
  lock.unlock();
  if (follower_) detail_ref::get(follower_)->send(new event_node<send_mode_updates>({}));
  return command;
}

std::vector<mode_override> mode_sync::overrides() const {
  const std::lock_guard lock{state_->mutex};
  return state_->overrides.all();
}

}  // namespace coppice::detail
