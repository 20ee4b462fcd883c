// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/channel_peers_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>

#include <string_view>
#include <tuple>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::string_view channel_peer_advice =
    "the node's memory limit has no room for the channel's events that wait for this peer: check "
    "that node and the network, or raise limits.memory_bytes";

/// The origin of a forwarded `channel_copy`.
struct peer_origin final : node, pool_allocated {
  peer_origin(std::shared_ptr<peer_gaps> to, std::size_t size) noexcept
      : node{nullptr, &record}, gaps(std::move(to)), bytes(size) {
    gaps->waiting_bytes += bytes;
  }
  ~peer_origin() { gaps->waiting_bytes -= bytes; }
  static void drop(node* x) noexcept { delete static_cast<peer_origin*>(x); }
  static void note_loss(const node* x, dead_letter_reason why) noexcept {
    // A denied event is not meant for that node's members.
    if (why != dead_letter_reason::denied) static_cast<const peer_origin*>(x)->gaps->add();
  }

  static constexpr node_type record{
      .destroy = &drop, .event = nullptr, .kind = node_kind::control, .on_dead_letter = &note_loss};
  const std::shared_ptr<peer_gaps> gaps;
  const std::size_t bytes;
};

}  // namespace

std::uint64_t peer_gaps::announce(bool is_idle) noexcept {
  if (const std::uint64_t count = count_; is_idle && count > told_) announced_ = count;
  return announced_;
}

bool peer_gaps::confirm(std::uint64_t count) noexcept {
  for (std::uint64_t told = told_; told < count;)
    if (told_.compare_exchange_weak(told, count)) return true;
  return false;
}

void channel_peers::set(by_node reachable) {
  const auto before = all();  // its addresses are released without the lock
  for (const auto& [name, old] : *before) {
    peer& now = reachable.try_emplace(name, peer{old.incarnation, {}}).first->second;
    if (now.incarnation == old.incarnation) now.gaps = old.gaps;
  }
  for (auto& [name, now] : reachable)
    if (!now.gaps) now.gaps = std::make_shared<peer_gaps>();
  const std::lock_guard lock{mutex_};
  all_ = std::make_shared<const by_node>(std::move(reachable));
}

std::shared_ptr<const channel_peers::by_node> channel_peers::all() const {
  const std::lock_guard lock{mutex_};
  return all_;
}

void channel_peers::forward(const channel_event_type& type, const void* event,
                            std::size_t max_bytes) const {
  const auto peers = all();
  if (peers->empty()) return;
  const std::size_t bytes = type.bytes(event);
  std::size_t waiting = 0;
  for (const auto& [name, to] : *peers) waiting += to.gaps->waiting_bytes;
  for (const auto& [name, to] : *peers) {
    if (!to.feed) {
      to.gaps->add();
      continue;
    }
    const deferral_scope forwarded;
    const bool has_room =
        waiting <= max_bytes || to.gaps->waiting_bytes <= max_bytes / peers->size();
    auto origin = std::make_unique<peer_origin>(to.gaps, bytes);
    const copy_use use = to.gaps->take_mark() ? copy_use::peer_after_gap : copy_use::peer;
    node* const copy = type.copy(event, origin.get(), use);
    std::ignore = origin.release();  // the copy owns it
    if (has_room) {
      to.feed->send(copy);
    } else {
      to.feed->home().dead(dead_letter_reason::overflow, *copy, to.feed.get(), channel_peer_advice);
      destroy(copy);
    }
  }
}

void channel_peers::add_gap() const {
  const auto peers = all();
  for (const auto& [name, to] : *peers) to.gaps->add();
}

}  // namespace coppice::detail
