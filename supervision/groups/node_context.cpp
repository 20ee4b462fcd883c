// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

bool node_context::has_role(const std::string& role) const {
  return role.empty() || !roles || std::find(roles->begin(), roles->end(), role) != roles->end();
}

void node_context::note_child(const actor_type& type) {
  if (last_child_.load(std::memory_order_relaxed) == &type) return;
  const std::lock_guard lock{mutex_};
  last_child_.store(&type, std::memory_order_relaxed);
  for (const event_type* const event : type.events) {
    const auto is_same = [event](const event_type* known) { return is_same_event(known, *event); };
    if (event->wire && std::ranges::none_of(named_events_, is_same)) named_events_.push_back(event);
  }
}

std::vector<const event_type*> node_context::named_events() {
  const std::lock_guard lock{mutex_};
  return named_events_;
}

node_context& create_context(core& home) {
  auto made = std::make_unique<node_context>();
  core::extension* first = nullptr;
  if (home.upper_layers.compare_exchange_strong(first, made.get())) return *made.release();
  return static_cast<node_context&>(*first);
}

}  // namespace coppice::detail
