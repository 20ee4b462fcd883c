// SPDX-License-Identifier: BSD-3-Clause
// The replicas of a stopping node finish their work until they have to go. The one-way messages
// that they have not begun by then go to other nodes; requests return to their groups anyway.
#include <coppice/supervision/groups/replica_router_private.hpp>

#include <coppice/actors/detail/leftover_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/detail/workload_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <memory>
#include <utility>

namespace coppice::detail {

placement_shell::stop_work group::router::prepare_stop() {
  using enum placement_shell::stop_work;
  if (!leaving_ && copies() > 0) return none;
  const tick now = group_.cell_->now();
  bool is_any_busy = false;
  const bool may_have_successor = !elsewhere_.empty() || !placed_.rules().knows_hosts();
  if (may_have_successor && !collecting_) {
    if (!pauses_) pauses_.emplace(now, 0);
    pauses_->on_time(now);
    const bool is_due = now >= context_of(*group_.cell_).must_leave_at;
    if (is_due) collecting_ = std::make_shared<char>();
    for (std::size_t i = 0; i < replicas_.size_with_surplus(); ++i) {
      cell* const replica = replicas_.at(i);
      if (!replica) continue;
      replica->hold_ticks(is_due || pauses_->is_paused());
      if (!is_busy(*replica)) continue;
      is_any_busy = !is_due;
      if (is_due) collect_messages(*replica, i);
    }
  }
  transfers_.advance();
  if (is_any_busy) return actors;
  const bool is_receiving = copies() > 0 && !placed_.rules().own_keys().is_sealed();
  return group_.cell_->depth() > 0 || is_receiving || collecting_.use_count() > 1 ||
                 !transfers_.empty() || (!held_events_.empty() && !placed_.rules().knows_hosts())
             ? messages
             : none;
}

void group::router::collect_messages(cell& replica, std::size_t index) {
  replica.force();
  incarnation_ref::post_to_address(replica, [this, &replica, index, token = collecting_,
                                             to = incarnation_ref{*group_.cell_}]() noexcept {
    auto left = std::make_unique<leftover>();
    left->from = cell_ptr{&replica};
    left->messages = replica.take_messages(
        [](const node& x) { return x.type->kind == node_kind::event && can_travel(x); });
    to.post([this, index, token, taken = std::move(left)] {
      moving_items all;
      for (node*& x = taken->messages; x;) all.push_back({.message = std::exchange(x, x->next)});
      transfers_.add(std::to_string(index + 1), std::move(all));
    });
  });
}

/// `key`: the number of the replica.
std::optional<std::uint32_t> group::router::destination_of(const std::string& key) {
  std::vector<std::uint32_t> nodes;
  for (const remote_group& r : elsewhere_)
    if (!r.is_bypassed) nodes.push_back(1 + r.at.node);
  if (nodes.empty()) return std::nullopt;
  return nodes[number_in(key) % nodes.size()];
}

result<transfer_receipt> group::router::on_transfer(const transfer_page& page) {
  const placement_member* const from = placed_.sender();
  if (!from || !from->has_role || copies() == 0 || collecting_)
    return error_access::with(
        error{errc::moved, "this node takes no messages from that one", group_.path()},
        execution::refused);
  ref_table refs{page.refs};
  for (const transfer_item& x : page.items) {
    moving_codec codec;
    for (const event_type* const each : replicas_.events())
      if (each->wire_name == x.event) codec = codec_of(*each);
    if (const auto item = unpack(x, refs, codec, *group_.cell_); item && item->message)
      if (!try_route(item->message, true))
        discard(item->message, dead_letter_reason::stopped, *group_.cell_);
  }
  return transfer_receipt{};
}

}  // namespace coppice::detail
