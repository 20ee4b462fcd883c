// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/wire/exchange.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <boost/smart_ptr/intrusive_ptr.hpp>

/// Actors of other nodes, as those of this one see them.
namespace coppice::wire {

using detail::cell;
using detail::cell_ptr;
using detail::tick;

class actor_session;
void intrusive_ptr_add_ref(actor_session* x) noexcept;
void intrusive_ptr_release(actor_session* x) noexcept;
using actor_session_ptr = boost::intrusive_ptr<actor_session>;

/// An event as the table of a remote actor has it.
struct table_entry {
  std::string name;
  std::string shape;
  std::string reply_shape;
  bool allowed = false;
  std::string names{};  ///< hashes of its field names, if that node has a queue of it
};

/// The actor that a proxy represents. Shared by the proxy's cell, permanently, and by writers of
/// refs to it.
struct remote_address {
  counterpart* peer;  ///< null: an actor of this very node, looked up when it is needed
  exchange* space;
  std::string node;
  std::string path;
  bool pinned;  ///< ends with its node's incarnation
  /// What goes there: all of it, for order holds within a lane. It follows from the path alone, so
  /// that two proxies for one actor, and those of its next incarnation, have the same.
  lane on = lane::user;
  std::atomic<std::uint64_t> number{0};  ///< of the address on its node; zero: not known yet
  /// The actor that has the path is being asked for: which number that is only the answer tells.
  std::atomic<bool> asked{false};
  /// Under which handle, of which actor session, its node knows it, and how often it has said so:
  /// that many are given back with it, for more may be in flight, or told to another proxy.
  std::atomic<std::uint64_t> handle{0}, uses{0};

  /// The receiving thread only.
  void told(std::uint32_t actor_session, std::uint32_t number_there) noexcept {
    const std::uint64_t now = std::uint64_t{actor_session} << 32 | number_there;
    const bool same = handle.load(std::memory_order_relaxed) == now;
    uses.store(same ? uses.load(std::memory_order_relaxed) + 1 : 1, std::memory_order_relaxed);
    handle.store(now, std::memory_order_release);
  }
  /// What it represented has ended, and it represents nobody until its node is started again.
  std::atomic<bool> gone{false};

  std::string place() const { return node + ':' + path; }
};

/// The address behind a cell, if it is a proxy's.
const std::shared_ptr<remote_address>* address_of(const cell& x) noexcept;

cell_ptr make_proxy(detail::core& home, std::shared_ptr<remote_address> at);
cell_ptr make_own_proxy(detail::core& home, std::shared_ptr<remote_address> at);

/// What a proxy is told. Travels in its system list.
struct proxy_event : detail::control_node {
  enum class about : std::uint8_t {
    began,
    reborn,  ///< what begins now is with another incarnation than the last one
    ended,
    restarted,
    unreachable,
    room,
    resolved,
    unresolved,
    going,  ///< it has ended; what it has sent may still be in flight, in the other lane
    gone,
    time,
    sweep,
    add_link,
    drop_link,
    signal,  ///< for `from`, through its link
    drop_watcher,
    silent,  ///< the node may be lost, and the session goes on
    message  ///< to an actor session's decoder: something waits
  };

  explicit proxy_event(about a) noexcept : control_node{detail::control::report}, what_about(a) {
    type = &type_record;
  }
  static void* operator new(std::size_t n) { return detail::allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { detail::deallocate(p, n); }
  static void discard(detail::node* x) noexcept { delete static_cast<proxy_event*>(x); }
  static const detail::node_type type_record;

  about what_about;
  actor_session_ptr with;
  std::string text;
  errc code{};
  std::uint64_t number = 0;
  std::vector<table_entry> table;
};
void tell(cell& whom, proxy_event* what) noexcept;

}  // namespace coppice::wire
