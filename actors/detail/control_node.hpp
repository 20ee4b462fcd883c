// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/exit_reason.hpp>

/// The messages with which the runtime starts, stops and watches actors.
namespace coppice::detail {

/// Control events: the runtime's own, in the system list.
enum class control : std::uint8_t {
  start,  ///< make a new incarnation
  stop,  ///< let it finish, run `stopping`
  kill,  ///< destroy it at the next slice boundary
  end,  ///< the address ends permanently
  hold,  ///< it stays stopped: refuse events with `stopped`
  wake,  ///< a deadline of the cell may have passed
  suspend,  ///< handle no events until `resume`
  resume,
  watch,
  unwatch,
  link,
  unlink,
  signal,  ///< an exit signal, explicit or through a link
  report,  ///< to a parent: what became of a child
  park,  ///< as `hold`, with `parked`
  clear,  ///< drop what came for incarnations that are over; the next start drops nothing more
  give_back,  ///< what waits will wait for long: who can ask others has its requests back
  refuse_cycles,  ///< a request has arrived that this actor's own handler may be waiting for
  call,  ///< see posted_call.hpp
  tail,  ///< see actor_tail_private.hpp
  escalate,  ///< an owned child has used up its restarts
  recall,  ///< to a proxy: the group `from` takes back its requests that another node can serve
};

enum class report_kind : std::uint8_t {
  started,
  ignored,
  start_failed,
  ended,
  go_on,  ///< from a supervisor to itself: it had more to do than others can wait for
  constructed,  ///< `started()` is about to run; see `cell::hear_of_constructions`
};

struct control_node : node {
  explicit control_node(control w) noexcept : node{nullptr, &type_record}, what(w) {}
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<control_node*>(x); }
  static constexpr node_type type_record{&discard, nullptr, node_kind::control};

  control what;
  report_kind report = report_kind::go_on;
  /// start: drop the mailbox; stop and kill: the address ends too; signal: it came through a link;
  /// watch and link: the parent's handler has just spawned this child
  bool flag = false;
  std::uint32_t index = 0;  ///< stop: see `mailbox_ms` in `cell::stop`
  std::uint32_t incarnation = 0;
  cell_ptr from;
  exit_reason reason;
};
static_assert(sizeof(control_node) <= block_step, "a restart takes three of them");

/// A `control::stop` with a deadline; supervisors, who send most, keep theirs to themselves.
struct stop_node : control_node {
  explicit stop_node(tick deadline) noexcept : control_node{control::stop}, until(deadline) {
    type = &type_record;
  }
  /// Zero: none.
  static tick deadline_of(const control_node& c) noexcept {
    return c.type == &type_record ? static_cast<const stop_node&>(c).until : 0;
  }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<stop_node*>(x); }
  static constexpr node_type type_record{&discard, nullptr, node_kind::control};

  tick until;
};

/// A `control::wake` with the time at which the clock has sent it. It uses fields that a wake does
/// not need, because a larger node would take two cache lines.
struct timed_wake {
  /// `expired`: for the rest of a wake, how many waits the part before it has completed.
  static control_node* make(tick sent_at, int expired = 0) {
    auto* const wake = new control_node{control::wake};
    wake->flag = true;
    wake->incarnation = static_cast<std::uint32_t>(sent_at);
    wake->index = static_cast<std::uint32_t>(expired);
    return wake;
  }
  /// `now` for a wake without a time.
  static tick sent_at(const control_node& wake, tick now) noexcept {
    const auto age = static_cast<std::int32_t>(static_cast<std::uint32_t>(now) - wake.incarnation);
    return wake.flag && age > 0 ? now - age : now;
  }
  static int expired(const node& rest) noexcept {
    return static_cast<int>(static_cast<const control_node&>(rest).index);
  }
};

}  // namespace coppice::detail
