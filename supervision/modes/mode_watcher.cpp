// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/modes/mode_watcher_private.hpp>

#include <coppice/actors/log.hpp>

#include <chrono>
#include <optional>
#include <utility>

namespace coppice {

result<void> validate(const mode_spec& spec) {
  using std::chrono::milliseconds;
  if (!detail::is_valid_mode_name(spec.id))
    return error{errc::invalid,
                 "a mode's id must have 1 to 64 letters, digits, '-', '_' or '.', as in "
                 "{.id = \"basic\"}"};
  const auto invalid = [&spec](const std::string& what) {
    return error{errc::invalid, "mode \"" + spec.id + "\": " + what};
  };
  for (const auto& [option, time] :
       {std::pair{"after", spec.after}, std::pair{"recover_after", spec.recover_after}})
    if (time < milliseconds{0} || time > std::chrono::hours{24})
      return invalid('`' + std::string{option} + "` is " + std::to_string(time.count()) +
                     " ms: choose 0 ms to 86400000 ms (24 h)");
  for (const ref<>& dependency : spec.when) {
    if (!dependency)
      return invalid("a ref in `when` is empty: add the actor before the mode, and pass its ref");
    if (detail_ref::get(dependency)->type().proxy)
      return invalid(dependency.path() +
                     " is on another node, where its health is not visible: put a guard in front "
                     "of it, and pass the guard's ref");
  }
  return {};
}

namespace detail {

namespace {

constexpr std::chrono::milliseconds health_poll_interval{100};

}  // namespace

mode_watcher::mode_watcher(const mode_spec& spec, std::shared_ptr<mode_state> state)
    : name_(spec.id),
      recover_after_(spec.recover_after),
      state_(std::move(state)),
      registry_(mode_registry::of(cell_->home())),
      rules_(spec.after.count(), spec.recover_after.count(), registry_.set_watched(*state_, true)) {
  for (const ref<>& dependency : spec.when) paths_.push_back(dependency.path());
}

mode_watcher::~mode_watcher() { registry_.set_watched(*state_, false); }

void mode_watcher::started() { send_every(health_poll_interval, poll_health{}); }

void mode_watcher::on(const poll_health&) {
  using enum mode_rules::health;
  const tick now = cell_->now();
  std::vector<std::string> problems;
  std::vector<mode_rules::health> health;
  for (const std::string& dependency : paths_) {
    const std::optional<health_problem> found = cell_->home().health.problem_at(dependency, now);
    problems.push_back(found ? found->path + ' ' + found->what : std::string{});
    health.push_back(!found ? healthy : found->confirmed ? unhealthy : untested);
  }
  if (rules_.observe(now, health))
    registry_.report(name_, rules_.is_on(),
                     rules_.is_on() ? problems[rules_.cause()]
                                    : "nothing was unhealthy for " +
                                          std::to_string(recover_after_.count()) + " ms");
  for (const mode_status& change : registry_.take_changes(*state_))
    log(*this, change.on ? log_level::warning : log_level::info,
        change.on ? "the mode is on" : "the mode is off",
        {{"mode", name_}, {"cause", change.cause}});
}

}  // namespace detail
}  // namespace coppice
