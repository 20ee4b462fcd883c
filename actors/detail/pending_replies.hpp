// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ask.hpp>

#include <atomic>
#include <coroutine>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace coppice::detail {

class outside_gate;
class persister;

/// The part of a `reply_set` that does not depend on the reply's type. Only its actor uses it.
class pending_replies {
 public:
  struct entry : waiting, pool_allocated {
    virtual ~entry();

    pending_replies* set = nullptr;
    entry *before = nullptr, *behind = nullptr;  ///< in one of the set's lists
    std::size_t index = 0;
    request* unsent = nullptr;  ///< owned
    cell_ptr to;
    std::int64_t timeout_ms = 0;
    bool is_callback = false;
  };
  /// How a durable actor sends its requests.
  struct output_gate_access {
    persister* of = nullptr;
    void (*ask)(persister&, cell*, request*, waiting&, std::int64_t) = nullptr;
  };
  /// A turn's wait until an entry completes.
  class wakeup : public waiting {
   public:
    auto make_awaiter() noexcept { return awaiter{this}; }

   private:
    struct awaiter {
      wakeup* awaited;
      bool await_ready() const noexcept { return awaited->complete; }
      template <class P>
      void await_suspend(std::coroutine_handle<P> h) const noexcept {
        awaited->suspend(h.promise());
      }
      void await_resume() const noexcept {}
    };
  };

  pending_replies(cell& owner, std::size_t max_in_flight, output_gate_access gate);
  pending_replies(const pending_replies&) = delete;
  pending_replies& operator=(const pending_replies&) = delete;
  ~pending_replies();

  /// A set that outlives its turn sends nothing more, and cannot be awaited.
  static void on_turn_end(turn& t) noexcept;

  cell& owner() const noexcept { return owner_; }
  /// Null: the actor is not durable.
  persister* durable_owner() const noexcept { return gate_.of; }
  /// The entries that have not been taken.
  std::size_t size() const noexcept { return size_; }

  /// Both take the ownership of the entry and of `x`.
  void add_request(entry* added, cell* to, request* x, std::int64_t timeout_ms);
  /// Returns `x`, which is to be answered like a request. Null: the entry has failed.
  request* add_callback(entry* added, request* x, std::int64_t timeout_ms);

  /// Both throw `invalid` outside the set's turn.
  wakeup& await_any(std::int64_t timeout_ms);
  wakeup& await_all();
  /// Puts the completed entries into the order of their indexes.
  void sort_completed();
  /// The caller owns the result. Null: no entry is complete.
  entry* take_completed() noexcept;

 private:
  struct entry_list {
    void append(entry& e) noexcept;
    entry& remove(entry& e) noexcept;

    entry *first = nullptr, *last = nullptr;
  };

  void enter(entry& e, entry_list& in) noexcept;
  void send_queued();
  void on_completed(entry& e);
  wakeup& await(bool all, tick until);
  bool is_wait_over() const noexcept;

  cell& owner_;
  const output_gate_access gate_;
  const std::size_t max_in_flight_;
  turn* turn_;  ///< null: it has ended, or the set was made outside a coroutine
  pending_replies* next_of_turn_ = nullptr;
  entry_list queued_, pending_, completed_;
  std::size_t size_ = 0, in_flight_ = 0, next_index_ = 0;
  wakeup wakeup_;
  bool awaits_all_ = false;
};

/// What the copies of one callback of a `reply_set` share. Thread-safe, and it may outlive the
/// actor system.
class callback_target {
 public:
  /// `x`: see `pending_replies::add_callback`.
  callback_target(cell& owner, request* x) noexcept;
  callback_target(const callback_target&) = delete;
  callback_target& operator=(const callback_target&) = delete;
  ~callback_target();

  /// Only the first caller gets the request, and must `send` it.
  request* claim() noexcept { return request_.exchange(nullptr, std::memory_order_acq_rel); }
  void send(request* x) const noexcept;

 private:
  const std::shared_ptr<outside_gate> gate_;
  std::atomic<request*> request_;
};

}  // namespace coppice::detail
