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
  actor_session(counterpart& with, std::shared_ptr<outlet> to, std::uint32_t number);

  // Any thread.
  outlet::outcome send(lane on, std::span<const std::byte> message) noexcept;
  /// What must not be lost for lack of room.
  outlet::outcome send_owed(lane on, std::span<const std::byte> message) noexcept;
  /// What must come behind all that has been sent by now: the peer takes it when it has it by both.
  void send_owed_by_both(std::span<const std::byte> message) noexcept;
  void flush() noexcept { outlet_->flush(); }
  /// Flushes at the end of the slice, or now when none runs.
  void flush_soon() noexcept;
  void write(detail::writer& to, cell* x) override;
  cell_ptr read(detail::reader& from) override;

  /// A number for an ask that is about to be written.
  std::uint32_t next_correlation() noexcept;
  /// Takes `x`, of which all has been read that is needed: from now on another thread may answer
  /// it. False: too many are awaited, or the session has ended; `x` stays the caller's.
  bool await(std::uint32_t correlation, detail::request* x) noexcept;
  /// Gives it back: it could not be sent.
  detail::request* withdraw(std::uint32_t correlation) noexcept;
  std::uint32_t await_resolved(cell_ptr who);
  void withdraw_resolve(std::uint32_t correlation) noexcept;
  /// How this node's actor is named to the peer; zero: too many are. `allowed`: which events of its
  /// table the peer may send from now on.
  std::uint32_t export_handle(cell* x, const std::vector<bool>* allowed = nullptr);
  /// The watch of this node's actor by the one behind the proxy `watcher`; nothing: there is none.
  std::optional<watch_table::watch> watching(const cell& watcher, std::uint64_t watched,
                                             bool no_more);
  cell_ptr give_up_watch(const cell& watcher, std::uint64_t watched, bool pinned);
  /// What `proxy` represents is watched by an actor of this node, which calls its incarnation so:
  /// from now on the peer may tell of its ends, and once that it is gone.
  void expect_ends(const cell& watcher, std::uint32_t incarnation, const cell& proxy);
  void expect_no_ends(const cell& watcher, const cell& proxy) noexcept;

  std::uint32_t number() const noexcept { return number_; }
  bool closed() const noexcept { return closed_.load(std::memory_order_acquire); }

  // The receiving thread only.
  void message(lane on, std::span<const std::byte> bytes);
  void close(std::string_view why);
  /// The peer may be lost: requests that can be sent elsewhere go back to who gave them.
  void give_back(std::string_view why);
  void unconfirmed(std::span<const std::byte> bytes);
  void time(tick now);
  std::size_t pending() const;
  /// On a worker: some of what waits behind a long message. False: nothing is left.
  bool decode_some();

 private:
  /// Where the answers to requests go that have come over one lane: back over the same.
  struct answers final : detail::answer_sink {
    answers(actor_session& c, lane l) : of(c), on(l) {}
    void answered(detail::request* x) noexcept override {
      const actor_session_ptr self{&of, false};  // the request's own
      of.answer(on, x);
    }
    actor_session& of;
    const lane on;
  };
  /// Where credits go that stand in mailboxes behind notices of the peer's: those are handled.
  struct handled_notices final : detail::answer_sink {
    explicit handled_notices(actor_session& c) : of(c) {}
    void answered(detail::request* x) noexcept override;
    actor_session& of;
  };
  /// An actor that the peer asks for by its path.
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
  /// To be told that what it asks for has ended, when what that has sent before is in flight.
  struct late_end {
    std::uint32_t correlation;
    tick until;
  };
  friend void intrusive_ptr_add_ref(actor_session* x) noexcept {
    x->references_.fetch_add(1, std::memory_order_relaxed);
  }
  friend void intrusive_ptr_release(actor_session* x) noexcept {
    if (x->references_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete x;
  }
  ~actor_session();

  /// The actor here that the peer calls so; empty: none.
  cell_ptr exported(std::uint32_t handle) const;
  void decode(lane on, std::span<const std::byte> bytes);
  bool handle(message_kind what, lane on, detail::reader& from);
  bool on_event(detail::reader& from);
  bool on_request(lane on, detail::reader& from);
  bool pass_on(lane on, detail::reader& from, std::span<const std::byte> start, detail::node* x);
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
  cell_ptr found_for(std::string_view node, std::string_view path, std::uint64_t number,
                     bool pinned, std::uint32_t handle);
  void look_up();
  void looked_up(const wanted& x, const cell_ptr& found, bool sure);
  /// Leaves in `recent_` the actor and the event that an incoming message is for, as far as they
  /// are known. False: it has to be refused.
  bool target(std::uint32_t to, std::uint32_t index, errc& code, const char*& why);
  void await_answer(lane on, detail::request& x) noexcept;
  void answer(lane on, detail::request* x) noexcept;
  outlet::outcome reply(lane on, detail::request& x);
  void announce(lane on, std::uint32_t correlation, const cell_ptr& who);
  void say_ended(std::uint32_t correlation);
  void say_gone(std::uint32_t correlation);
  void say_unresolved(lane on, std::uint32_t correlation, errc code, std::string_view why);
  void refuse(lane on, std::uint32_t correlation, errc code, const cause_ptr& why,
              detail::request_stage stage = detail::request_stage::waiting);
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
  std::atomic<std::uint32_t> credits_{0};  ///< of the peer's, that wait for room here
  std::array<answers, 2> answers_{answers{*this, lane::user}, answers{*this, lane::bulk}};
  std::atomic<std::uint32_t> notices_{0};  ///< of the peer's, that wait in mailboxes here
  handled_notices handled_notices_{*this};

  backlog backlog_;
  cell_ptr decoder_;  ///< takes from it on a worker; null until something long comes
  /// Whom the last message was for, because most come in runs. The receiving thread only: the one
  /// that reads, or the worker that takes from the backlog.
  struct {
    std::uint32_t handle = 0;  ///< zero: the message was refused
    std::uint32_t index = 0;
    cell_ptr who;
    const event_type* event = nullptr;
  } recent_;

  mutable std::mutex guard_;
  std::uint32_t last_correlation_ = 0;
  std::unordered_map<std::uint32_t, detail::request*> pending_;
  std::unordered_map<std::uint32_t, sought> resolving_;
  std::deque<wanted> wanted_;
  std::size_t looked_for_ = 0;  ///< taken from it, not answered yet
  bool looking_ = false;  ///< somebody takes from it
  std::vector<late_end> late_ends_;
  tick looked_at_ = -1;  ///< whether anything waits
  handle_table handles_;
  watch_table watches_;
  /// The other way: by the numbers of a watcher of this node and of a proxy, its incarnation.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint32_t> watched_there_;
};

}  // namespace coppice::wire
