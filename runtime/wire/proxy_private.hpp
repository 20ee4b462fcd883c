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

/// Local proxies for actors of other nodes.
namespace coppice::wire {

using detail::cell;
using detail::cell_ptr;
using detail::tick;

class actor_session;
void intrusive_ptr_add_ref(actor_session* x) noexcept;
void intrusive_ptr_release(actor_session* x) noexcept;
using actor_session_ptr = boost::intrusive_ptr<actor_session>;

/// An entry in a remote actor's table of events.
struct table_entry {
  std::string name;
  std::string shape;
  std::string reply_shape;
  bool allowed = false;
  std::string names{}, reply_names{};  ///< see `stored_schema`
};

/// The actor that a proxy represents. Shared by the proxy's cell, permanently, and by writers of
/// refs to it.
struct remote_address {
  counterpart* peer;  ///< null: a local actor, looked up on demand
  exchange* space;
  std::string node;
  std::string path;
  bool pinned;  ///< ends with its node's incarnation
  /// The lane for all messages to the actor, because order holds only within a lane. It depends
  /// only on the path, so all proxies for an actor and its later incarnations use the same one.
  lane on = lane::user;
  std::atomic<std::uint64_t> number{0};  ///< of the address on its node; zero: not known yet
  /// A lookup by path is in flight; only its reply determines the number.
  std::atomic<bool> asked{false};
  /// The actor's handle, the actor session that it belongs to, and how often the peer has sent it.
  /// That count is released with the handle, because more may be in flight or held by another
  /// proxy.
  std::atomic<std::uint64_t> handle{0}, uses{0};

  /// The receiving thread only.
  void told(std::uint32_t actor_session, std::uint32_t number_there) noexcept {
    const std::uint64_t now = std::uint64_t{actor_session} << 32 | number_there;
    const bool same = handle.load(std::memory_order_relaxed) == now;
    uses.store(same ? uses.load(std::memory_order_relaxed) + 1 : 1, std::memory_order_relaxed);
    handle.store(now, std::memory_order_release);
  }
  /// Its target has ended, and it has found no other.
  std::atomic<bool> gone{false};
  /// Not `pinned`, but a pinned ref in an event has led to this proxy. It therefore looks for no
  /// other target until the target's node restarts.
  std::atomic<bool> serves_pinned_ref{false};

  std::string place() const { return node + ':' + path; }
};

/// The address behind a cell, if it is a proxy's.
const std::shared_ptr<remote_address>* address_of(const cell& x) noexcept;

cell_ptr make_proxy(detail::core& home, std::shared_ptr<remote_address> at);
cell_ptr make_own_proxy(detail::core& home, std::shared_ptr<remote_address> at);

/// A control message for a proxy, delivered through its system list.
struct proxy_event : detail::control_node {
  enum class about : std::uint8_t {
    began,
    reborn,  ///< the new session is with a different incarnation
    ended,
    restarted,
    unreachable,
    room,
    resolved,
    unresolved,
    going,  ///< it has ended; what it has sent may still be in flight, in the other lane
    gone,
    doubted,  ///< an address with its path has ended, or has refused a request as `gone`
    time,
    sweep,
    add_link,
    drop_link,
    signal,  ///< for `from`, through its link
    drop_watcher,
    silent,  ///< the node may be lost, but the session continues
    message  ///< to an actor session's decoder: the backlog is not empty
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
