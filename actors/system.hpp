// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <coppice/actors/actor.hpp>
#include <coppice/actors/observer.hpp>

/// An actor system: workers, time and dead letters for the actors made in it.
namespace coppice {

struct system_options {
  /// Worker threads; 0 is one per processor that this process may use, by its affinity and by the
  /// CPU quota of its control group. At most 64 together with the spare ones.
  unsigned workers = 0;
  /// Workers added beside those that are stuck in a handler, at most.
  unsigned spare_workers = 8;
  /// A handler that runs for longer is reported, and a spare worker is put beside it.
  std::chrono::milliseconds stall_limit{100};
  /// Actors that may have a thread to themselves, at most.
  unsigned own_threads = 64;
  /// Receives what the system reports; must outlive it. Null: nobody does.
  observer* watch = nullptr;
  /// Of the events that wait for one actor, where its spec says nothing else. Far above what
  /// services let wait; it keeps a slow receiver of large events from taking all memory.
  std::uint64_t mailbox_bytes = std::uint64_t{1} << 30;
  /// Answers, pauses and room that one actor may wait for at a time. The next one fails with
  /// `limit`.
  std::uint32_t pending_asks = 100'000;
  /// The memory that all mailboxes with the default `capacity` and `overflow` share for bursts of
  /// one-way messages beyond that capacity. 0: there is none. A node lowers this default to a
  /// quarter of its memory limit.
  std::uint64_t mailbox_reserve_bytes = std::uint64_t{256} << 20;
};

struct spawn_options {
  std::string id;
  std::uint32_t capacity = 10'000;
  overflow on_full = overflow::reject;
  bool own_thread = false;
  /// Of the events that wait for it; 0: `system_options::mailbox_bytes`.
  std::uint64_t mailbox_bytes = 0;
};

namespace detail {
struct system_access;
core& core_of(system& s) noexcept;
/// The actor that was spawned under this id and has not ended; empty: there is none.
cell_ptr spawned(system& s, std::string_view id);
cell_ptr spawned(core& home, std::string_view id);
}  // namespace detail

/// Owns CAF's actor system. One that is destroyed stops its actors first, see `stop`. It may be a
/// global, be destroyed by another thread than the one that made it, and live beside others, CAF's
/// own among them.
///
/// A process made by `fork` has none of the threads of its parent: a system of the parent's takes
/// no part in anything there. All that is safe in such a process is `exec`, `_exit`, and to
/// destroy the system, which returns at once and frees nothing. Fork before you make one, or use
/// `posix_spawn`.
///
/// With `using namespace coppice` its name meets libc's function `system`; `actor_runtime` is
/// another name for it that meets nothing.
class system {
 public:
  /// Throws `bad_result` when the process may not have the threads; the text says what to change.
  explicit system(system_options options = {});
  ~system();
  system(const system&) = delete;
  system& operator=(const system&) = delete;

  /// Starts an actor that nobody supervises: when it ends, its address ends. Throws `bad_result`
  /// on a wrong id (1 to 64 characters, no `/`) or capacity (1 to 60'000).
  template <class T, class... As>
  typename T::address spawn(const spawn_options& options, As&&... arguments) {
    using made_by = detail::factory<T, std::decay_t<As>...>;
    made_by factory{{std::forward<As>(arguments)...}};
    const detail::cell_ptr x =
        spawn_cell(detail::actor_type_of<T>,
                   {&detail::factory_type_of<T, std::decay_t<As>...>, &factory}, options);
    return detail_ref::make<typename T::address>(x.get());
  }

  /// Asks an unsupervised actor to stop; its address ends afterwards.
  template <class... Es>
  void stop(const ref<Es...>& x, const exit_reason& why = exit_reason::shutdown()) {
    stop_cell(detail_ref::get(x), why);
  }

  /// Stops the spawned actors, then the threads. Returns the paths of the actors that were still
  /// inside a handler when the deadline passed: then the process can only be left by `_exit`,
  /// because a C++ thread cannot be killed. Further calls do nothing.
  std::vector<std::string> stop(std::chrono::milliseconds deadline);

  /// Exact counts of events that nobody handled, by reason.
  dead_letter_counts dead_letters() const noexcept;
  /// Workers now, the spare ones among them.
  unsigned workers() const noexcept;
  /// The handlers that have been running for longer than the stall limit, and still do; those of
  /// actors with a thread of their own too, which `observer::on_stall` does not tell. Any thread;
  /// not once `stop` has been called.
  std::vector<stall> stalls() const;

 private:
  friend class outside;
  friend struct detail::system_access;
  friend detail::core& detail::core_of(system& s) noexcept;
  friend detail::cell_ptr detail::spawned(system& s, std::string_view id);
  struct implementation;

  explicit system(std::unique_ptr<implementation> impl) noexcept;
  detail::cell_ptr spawn_cell(const detail::actor_type& type, detail::factory_ref made_by,
                              const spawn_options& options);
  void stop_cell(detail::cell* x, const exit_reason& why);
  static void signal_cell(detail::cell* x, const exit_reason& why);

  std::unique_ptr<implementation> impl_;
};

using actor_runtime = system;

}  // namespace coppice
