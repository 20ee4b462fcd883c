// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/modes/mode_registry_private.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace coppice::detail {

bool is_valid_mode_name(std::string_view name) noexcept {
  constexpr std::size_t max_name_bytes = 64;
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  return !name.empty() && name.size() <= max_name_bytes &&
         std::all_of(name.begin(), name.end(), is_allowed);
}

mode_registry& mode_registry::of(core& home) {
  node_context& context = context_of(home);
  mode_registry& registry = context.get_or_create(context.modes);
  const std::lock_guard lock{registry.mutex_};
  registry.home_ = &home;
  return registry;
}

std::shared_ptr<mode_state> mode_registry::declare(const std::string& name,
                                                   const std::string& parent) {
  const std::lock_guard lock{mutex_};
  std::shared_ptr<mode_state>& state = modes_[name];
  if (state && state->is_watched && state->parent != parent)
    throw bad_result{error{errc::invalid,
                           "mode \"" + name + "\" is already declared in " + state->parent +
                               ": choose another id, or pass that mode to the actors here",
                           parent}};
  if (!state) {
    state = std::make_shared<mode_state>();
    state->gauge = &home_->metrics.own(metric_kind::gauge, "coppice_mode",
                                       "1 while a degraded mode is on.", {{"mode", name}});
    state->changed_at = home_->clock.now();
    apply(name, *state, {});
  }
  state->parent = parent;
  return state;
}

void mode_registry::set(const std::string& name, mode_setting setting) {
  const std::lock_guard lock{mutex_};
  if (setting == setting_of(name)) return;
  if (setting == mode_setting::automatic) overrides_.erase(name);
  else overrides_[name] = setting;
  const auto found = modes_.find(name);
  if (found == modes_.end()) return;
  mode_state& state = *found->second;
  apply(name, state,
        state.automatic ? state.automatic_cause : "an operator has ended the override");
}

mode_setting mode_registry::setting_of(const std::string& name) const {
  const auto found = overrides_.find(name);
  return found == overrides_.end() ? mode_setting::automatic : found->second;
}

void mode_registry::apply(const std::string& name, mode_state& state,
                          const std::string& cause_if_automatic) {
  constexpr std::size_t max_unlogged_changes = 16;  // while the watcher is not running
  const mode_setting setting = setting_of(name);
  const bool is_automatic = setting == mode_setting::automatic;
  const bool on = is_automatic ? state.automatic : setting == mode_setting::on;
  state.cause = is_automatic ? cause_if_automatic : "set by an operator";
  if (state.on.exchange(on, std::memory_order_relaxed) == on) return;
  state.gauge->value = on ? 1 : 0;
  state.changed_at = home_->clock.now();
  if (state.unlogged.size() == max_unlogged_changes) state.unlogged.erase(state.unlogged.begin());
  state.unlogged.push_back({name, on, setting, state.cause});
}

std::vector<mode_status> mode_registry::all() const {
  const std::lock_guard lock{mutex_};
  std::vector<mode_status> found;
  found.reserve(modes_.size());
  for (const auto& [name, state] : modes_)
    found.push_back({name, state->on.load(std::memory_order_relaxed), setting_of(name),
                     state->cause,
                     std::chrono::milliseconds{home_->clock.now() - state->changed_at}});
  return found;
}

bool mode_registry::set_watched(mode_state& state, bool watched) {
  const std::lock_guard lock{mutex_};
  state.is_watched = watched;
  return state.automatic;
}

void mode_registry::report(const std::string& name, bool on, std::string cause) {
  const std::lock_guard lock{mutex_};
  mode_state& state = *modes_.at(name);
  state.automatic = on;
  state.automatic_cause = std::move(cause);
  apply(name, state, state.automatic_cause);
}

std::vector<mode_status> mode_registry::take_changes(mode_state& state) {
  const std::lock_guard lock{mutex_};
  return std::exchange(state.unlogged, {});
}

}  // namespace coppice::detail
