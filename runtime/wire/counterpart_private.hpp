// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/wire/actor_session_private.hpp>
#include <coppice/runtime/wire/proxy_table_private.hpp>

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::wire {

/// A peer, as actors see it: the proxies for its actors, and the session, if there is one.
class counterpart {
 public:
  counterpart(exchange& space, detail::core& home, const exchange_options& options,
              std::string name);

  /// The proxy for a remote actor. `number` zero: whichever actor has the path. Empty: there are
  /// too many proxies. `by`: the node that named it; refs from third nodes may fill half of the
  /// table. `is_kept`: an actor may keep the ref, so a pinned one must never lead to a successor.
  cell_ptr proxy_for(std::string_view path, std::uint64_t number, bool pinned,
                     const counterpart* by = nullptr, bool is_kept = false);
  /// Returns the number to look up, or zero for the path's current address. If the address has no
  /// number yet, only its node's reply may now set it.
  std::uint64_t begin_asking(remote_address& at, bool wants_successor);
  /// The existing proxies, such as one by path and one by ref.
  std::vector<cell_ptr> known_proxies(std::string_view path, std::uint64_t number) const;
  /// Makes the path-bound proxies of `node:/path` check whether their addresses have ended.
  void doubt(std::string_view place) const;
  /// Notifies `who` when the send buffer has space. It must try once more after this call, because
  /// space may have been freed meanwhile.
  void wait_for_room(cell_ptr who);
  /// Notifies `who` at the next call of `time`.
  void wait_for_time(cell_ptr who);
  void tell_those_who_wait_for_room();
  void time(tick now);
  /// Releases unreferenced proxies; idle ones are asked to release themselves.
  void sweep();
  void tell_all(proxy_event::about what, const actor_session_ptr& with, std::string_view text);
  void renew(proxy_event::about what, const actor_session_ptr& with, std::string_view text);
  static void tell_each(const std::vector<cell_ptr>& whom, proxy_event::about what,
                        const actor_session_ptr& with, std::string_view text);
  /// Removes an unreferenced proxy from the table. False: it is still referenced.
  bool let_go(cell& of);
  /// A proxy whose address has ended.
  void forget(const cell& of);

  struct state {
    actor_session_ptr with;
    bool unreachable = false;
    std::string why;
  };
  state now() const;
  void violation(std::string_view what);
  /// Reports that a message to the peer was lost for a reason that its sender does not learn.
  void remark(std::string_view what);
  /// The other proxy for the same actor, by path or by ref, if anything waits in it.
  cell_ptr other_that_waits(const cell& proxy) const;
  /// Whether any message to the peer may be waiting in a proxy.
  bool anything_waits() const;

  exchange& space;
  detail::core& home;
  const exchange_options& options;
  const std::string name;

  struct {
    std::atomic<std::uint64_t> events_sent{0}, events_received{0}, asks_sent{0}, asks_received{0},
        denied{0}, malformed{0};
  } counts;

  mutable std::mutex guard;
  state state_;
  std::uint32_t actor_sessions = 0;
  proxy_table proxies;
  std::vector<cell_ptr> waiting_for_room, waiting_for_time;
  std::uint32_t rounds = 0;  ///< of `time`
  std::size_t added = 0;  ///< proxies since the last sweep
  bool crowded = false;  ///< a new proxy did not fit
};

}  // namespace coppice::wire
