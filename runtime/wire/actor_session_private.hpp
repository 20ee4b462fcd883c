// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/reader.hpp>
#include <coppice/actors/codec/writer.hpp>
#include <coppice/runtime/wire/backlog_private.hpp>
#include <coppice/runtime/wire/handle_table_private.hpp>
#include <coppice/runtime/wire/messages_private.hpp>
#include <coppice/runtime/wire/proxy_private.hpp>
#include <coppice/runtime/wire/watch_table_private.hpp>

#include <array>
#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace coppice::wire {

/// One session with one peer, as actors see it. Lives until its last request is answered.
class actor_session final : public detail::ref_port {
 public:
  /// How many refs in events this thread has had to decode as empty.
  static thread_local constinit std::uint64_t unresolved_refs;

  actor_session(counterpart& with, std::shared_ptr<outlet> to, std::uint32_t number);

  // Any thread.
  outlet::outcome send(lane on, std::span<const std::byte> message) noexcept;
  /// For messages that must not be dropped when the buffer is full.
  outlet::outcome send_owed(lane on, std::span<const std::byte> message) noexcept;
  /// For messages that must follow everything sent so far: the peer processes one when it has
  /// arrived on both lanes.
  void send_owed_by_both(std::span<const std::byte> message) noexcept;
  void flush() noexcept { outlet_->flush(); }
  /// Flushes at the end of the slice, or immediately outside a slice.
  void flush_soon() noexcept;
  void write(detail::writer& to, cell* x) override;
  cell_ptr read(detail::reader& from) override;
  /// Writes the wait chain of a request that is sent at `now`.
  void put_chain(detail::writer& to, const detail::request& x, tick now);

  /// Allocates an id for an ask that is about to be written.
  std::uint32_t next_correlation() noexcept;
  /// Takes ownership of `x`. The caller must have finished reading it, because another thread may
  /// now answer it. False: too many are pending, or the session has ended; the caller keeps `x`.
  bool await(std::uint32_t correlation, detail::request* x) noexcept;
  /// Returns a request that could not be sent to the caller.
  detail::request* withdraw(std::uint32_t correlation) noexcept;
  std::uint32_t await_resolved(cell_ptr who);
  void withdraw_resolve(std::uint32_t correlation) noexcept;
  /// The handle by which the peer names this local actor; zero: there are too many handles.
  /// `allowed`: which events of its table the peer may send from now on.
  std::uint32_t export_handle(cell* x, const std::vector<bool>* allowed = nullptr);
  /// The watch on this local actor by the actor behind the proxy `watcher`; empty: there is none.
  std::optional<watch_table::watch> watching(const cell& watcher, std::uint64_t watched,
                                             bool no_more);
  cell_ptr give_up_watch(const cell& watcher, std::uint64_t watched, bool pinned);
  /// Records that a local actor, with the given incarnation, watches the target of `proxy`. The
  /// peer may then send end notices for it, and one notice that it is gone.
  void expect_ends(const cell& watcher, std::uint32_t incarnation, const cell& proxy);
  void expect_no_ends(const cell& watcher, const cell& proxy) noexcept;

  /// Like `give_back`, but only for the requests of one group, which bypasses the peer.
  void recall(const cell& group, std::string_view why);
  std::size_t pending() const;

  std::uint32_t number() const noexcept { return number_; }
  bool closed() const noexcept { return closed_.load(std::memory_order_acquire); }

  // The receiving thread only.
  void message(lane on, std::span<const std::byte> bytes);
  void close(std::string_view why);
  /// The peer may be lost: requests that can be retried elsewhere return to their senders.
  void give_back(std::string_view why);
  void unconfirmed(std::span<const std::byte> bytes);
  void time(tick now);
  /// Decodes part of the backlog on a worker. False: the backlog is empty.
  bool decode_some();

 private:
  enum class ref_use : std::uint8_t {
    program,  ///< in an event or a reply, so an actor may keep it
    runtime  ///< in a wait chain, a watch or a link
  };
  /// Sends replies back on the lane on which their requests arrived.
  struct answers final : detail::answer_sink {
    answers(actor_session& c, lane l) : of(c), on(l) {}
    void answered(detail::request* x) noexcept override {
      const actor_session_ptr self{&of, false};  // the request's own
      of.answer(on, x);
    }
    actor_session& of;
    const lane on;
  };
  /// Receives the credits queued in mailboxes behind the peer's notices, which shows that those
  /// notices have been handled.
  struct handled_notices final : detail::answer_sink {
    explicit handled_notices(actor_session& c) : of(c) {}
    void answered(detail::request* x) noexcept override;
    actor_session& of;
  };
  /// The peer's lookup of an actor by path.
  struct wanted {
    lane on;
    std::uint32_t correlation;
    std::uint64_t number;
    std::string path;
  };
  struct sought {
    cell_ptr who;
    bool told_gone = false;  ///< over one of the lanes
  };
  /// A lookup whose target has ended; it is answered once the target's earlier messages are in
  /// flight.
  struct late_end {
    std::uint32_t correlation;
    tick until;
  };
  class late_reply;
  struct recalled_request {
    std::weak_ptr<late_reply> attempt;
    std::vector<std::byte> reply;  ///< the whole message; empty: it has not arrived
    bool is_awaited = false;  ///< the request is in `pending_` again
  };
  friend void intrusive_ptr_add_ref(actor_session* x) noexcept {
    x->references_.fetch_add(1, std::memory_order_relaxed);
  }
  friend void intrusive_ptr_release(actor_session* x) noexcept {
    if (x->references_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete x;
  }
  ~actor_session();

  /// The local actor with this handle; empty: none.
  cell_ptr exported(std::uint32_t handle) const;
  // actor_session_returns.cpp
  static void give_up(std::vector<std::pair<std::uint32_t, detail::request*>> all,
                      const cause_ptr& because);
  template <class F>
  void give_back_if(F is_returned, std::string_view why);
  void keep_late_reply(std::uint32_t correlation, std::span<const std::byte> fields);
  detail::request* withdraw_for_failure(std::uint32_t correlation);
  void deliver_late_replies();

  void decode(lane on, std::span<const std::byte> bytes);
  bool handle(message_kind what, lane on, detail::reader& from);
  bool on_traced(lane on, detail::reader& from);
  bool on_event(detail::reader& from);
  bool on_request(lane on, detail::reader& from, bool is_one_way);
  bool pass_on(lane on, detail::reader& from, std::span<const std::byte> start, detail::node* x);
  bool refuse_wrapped(detail::node* x);
  detail::attempt::listener progress_reporter(lane on, const detail::request& x, tick timeout);
  bool on_progress(detail::reader& from);
  bool on_reply(detail::reader& from);
  bool on_failure(detail::reader& from);
  bool on_credit(lane on, detail::reader& from);
  bool on_resolve(lane on, detail::reader& from);
  bool on_resolved(detail::reader& from);
  bool on_unresolved(detail::reader& from);
  bool on_release(lane on, detail::reader& from);
  bool on_relation(message_kind what, detail::reader& from);
  bool on_signal(detail::reader& from);
  bool on_ended(detail::reader& from);
  /// `appended`: the number of further fields in the ref's array, which the caller writes or reads.
  void put_ref(detail::writer& to, cell& x, std::size_t appended);
  cell_ptr get_ref(detail::reader& from, std::size_t& appended, ref_use use);
  cell_ptr get_ref(detail::reader& from, ref_use use);
  bool get_chain(detail::reader& from, tick until, detail::chain_link*& chain, bool& is_held);
  cell_ptr found_for(std::string_view node, std::string_view path, std::uint64_t number,
                     bool pinned, std::uint32_t handle, ref_use use);
  void look_up();
  void looked_up(const wanted& x, const cell_ptr& found, bool sure);
  /// Stores the target actor and event type of an incoming message in `recent_`, as far as they are
  /// known. False: the message must be refused.
  bool target(std::uint32_t to, std::uint32_t index, errc& code, const char*& why);
  void await_answer(lane on, detail::request& x) noexcept;
  void answer(lane on, detail::request* x) noexcept;
  outlet::outcome reply(lane on, detail::request& x);
  void announce(lane on, std::uint32_t correlation, const cell_ptr& who);
  void report_ended_addresses();
  void say_ended(std::uint32_t correlation);
  void say_gone(std::uint32_t correlation);
  void say_unresolved(lane on, std::uint32_t correlation, errc code, std::string_view why);
  void refuse(lane on, std::uint32_t correlation, errc code, const cause_ptr& why,
              detail::request_stage stage = detail::request_stage::waiting,
              detail::request_stage delegated_stage = detail::request_stage::begun,
              bool is_transferred = false);
  static void note_arrival(detail::request& x, bool has_arrived) noexcept;
  const char* obstacle(const cell& whom, std::string_view permission);
  void begin_watch(const cell_ptr& watcher, const cell_ptr& watched, std::uint32_t incarnation,
                   bool pinned);
  void refuse_watch(const remote_address& watcher, const cell& watched, std::uint32_t incarnation,
                    const char* why);
  void change_link(const cell_ptr& other, const cell_ptr& here, bool begins);
  bool may(std::string_view path, std::string_view what) const;
  bool may_notify(const cell& whom, std::uint32_t times = 1);
  detail::request* counted();

  counterpart& with_;
  const std::shared_ptr<outlet> outlet_;
  const std::uint32_t number_;
  std::atomic<std::uint32_t> references_{0};
  std::atomic<bool> closed_{false};
  std::atomic<std::uint32_t> credits_{0};  ///< the peer's senders that wait for mailbox space
  std::array<answers, 2> answers_{answers{*this, lane::user}, answers{*this, lane::bulk}};
  std::atomic<std::uint32_t> notices_{0};  ///< the peer's notices in local mailboxes
  handled_notices handled_notices_{*this};

  backlog backlog_;
  cell_ptr decoder_;  ///< drains the backlog on a worker; null until needed
  /// The target of the last message, cached because most messages come in runs. Used only by the
  /// receiving thread: the one that reads, or the worker that drains the backlog.
  struct {
    std::uint32_t handle = 0;  ///< zero: the message was refused
    std::uint32_t index = 0;
    cell_ptr who;
    const event_type* event = nullptr;
  } recent_;

  mutable std::mutex mutex_;
  std::uint32_t last_correlation_ = 0;
  std::unordered_map<std::uint32_t, detail::request*> pending_;
  std::size_t one_way_pending_ = 0;  ///< of those; `limits.pending_asks` does not count them
  std::unordered_map<std::uint32_t, recalled_request> recalled_;
  std::unordered_map<std::uint32_t, sought> resolving_;
  std::deque<wanted> wanted_;
  std::size_t looked_for_ = 0;  ///< lookups taken from `wanted_`, not answered yet
  bool looking_ = false;  ///< a thread is taking from `wanted_`
  std::vector<late_end> late_ends_;
  tick looked_at_ = -1;  ///< the last check for waiting messages
  handle_table handles_;
  watch_table watches_;
  /// The other direction: maps the numbers of a local watcher and a proxy to the watcher's
  /// incarnation.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint32_t> watched_there_;
};

}  // namespace coppice::wire
