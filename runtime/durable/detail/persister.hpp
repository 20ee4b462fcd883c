// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/catalog_entry.hpp>
#include <coppice/runtime/durable/detail/commit_state.hpp>
#include <coppice/runtime/durable/detail/dedup_table.hpp>
#include <coppice/runtime/durable/detail/derived_keys.hpp>
#include <coppice/runtime/durable/detail/keyed_request.hpp>
#include <coppice/runtime/durable/detail/output_gate.hpp>
#include <coppice/runtime/durable/detail/pending_rows.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/detail/stored_turns.hpp>
#include <coppice/runtime/durable/detail/write_marks.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace coppice::detail {

class durable_registry;
class commit_gaps;
class key_lookahead;
class node_context;
class outbox_buffer;
class reply_table;
struct receiver;
class persister;
struct actor_rows;
struct group_rows;

/// What one incarnation of a durable actor leaves to the next.
struct durable_place {
  /// Puts the events of `sent` and `unsent` back at the head of the mailbox. Only the sends of
  /// `sent` stay.
  void replay(cell& here) noexcept;
  /// See `factory_type::return_events`.
  void return_events(cell& here, bool final) noexcept;
  /// Drops `sent`, whose commit may have been written. Its requests fail with `timeout`.
  void abandon_sent(cell& here) noexcept;
  /// See `factory_type::has_uncommitted_events`.
  bool has_uncommitted_events() const noexcept;

  std::string key;
  std::string record;  ///< its key in the store
  store::address at;
  std::uint8_t shard = 0;  ///< the number of `at`
  consumer_scope scope = consumer_scope::one_key;
  std::shared_ptr<const group_rows> rows;  ///< null for a partition

  const persister* running = nullptr;  ///< of the current incarnation

  // Left by the previous incarnation, if it crashed.
  output_list sent;  ///< waited for a commit in flight; the record shows whether that succeeded
  commit_log log;  ///< that commit is its pending one
  tick sent_at = 0;
  /// The version that it expected, and whether it deletes the record. Only for a test that turns
  /// `identify_commits` off.
  std::uint64_t sent_on = 0;
  bool deleted = false;
  output_list unsent;
  /// A commit of several turns was refused, so each replayed event gets a commit of its own.
  bool isolates_turns = false;
  std::uint8_t conflicts = 0;  ///< version conflicts since requests were last returned
  /// The replayed requests go back to their senders, which may know a newer owner of the key.
  bool returns_replay = false;
  bool reported = false;  ///< the log says that the record is unreadable
  // In `cell::handled`:
  std::uint64_t replayed_up_to = 0;  ///< earlier events may be replays
  std::uint64_t drain_at = 0;  ///< the last event of the latest replay; 0: it has been handled
};

/// Commits a durable actor's state, and holds its replies and sends until the state that they
/// depend on is committed. It carries out the decisions of `commit_state`. A turn is committed
/// whole or not at all.
///
/// After a crash, the events of uncommitted turns are handled again. A commit that fails, or that
/// finds the record written by another process, therefore just ends the incarnation.
class persister {
 public:
  /// Adds rows to commits.
  class commit_hook {
   public:
    /// Rows and output that are added now go with the commit that is about to start.
    virtual void before_commit() = 0;

   protected:
    ~commit_hook() = default;
  };

  /// Returns the schema of a request's reply, or null if that is never stored.
  using reply_schemas = const schema* (*)(const event_type& request);

  /// Throws `bad_result` if the actor is not in a keyed group. `is_partition`: the record belongs
  /// to a partition of a queue or an inbox. The catalog does not list its schema, and its commits
  /// have no deadline.
  persister(cell& here, state_codec state, reply_schemas replies, bool is_partition);
  ~persister();
  persister(const persister&) = delete;
  persister& operator=(const persister&) = delete;

  const std::string& key() const noexcept { return place_->key; }
  const std::string& record() const noexcept { return place_->record; }
  /// The engine of the record's shard, which has only the rows of its own actors.
  const store::address& store_address() const noexcept { return place_->at; }
  std::string_view group_id() const noexcept { return here_.parent()->id(); }
  cell& here() const noexcept { return here_; }

  // ---- loading ----------------------------------------------------------------------------------
  /// Reads the record, fills the state, and replays what the last incarnation had not committed.
  /// It waits out a store outage.
  task<> load();
  /// False: each event has to go to `refuse_unreadable`.
  bool is_readable() const noexcept { return !unreadable_; }
  dispatch_result refuse_unreadable(node* x);
  /// Checks the record's version. If it has changed, the actor restarts and keeps its messages.
  dispatch_result on_record_changed();

  // ---- turns ------------------------------------------------------------------------------------
  /// True if the request must not reach its handler: it is a duplicate, or has to be sent again.
  /// The persister then owns it.
  bool intercept(request* x);
  /// The mark of the current turn's request; null: it has none.
  const call_mark* mark() const noexcept { return mark_; }
  keyed_request& keyed() noexcept { return keyed_; }
  /// A handler of the runtime may refuse a one-way event, whose sender cannot be told.
  void count_refused_send(const node& x, const error& why) noexcept;
  /// Leaves further events in the mailbox.
  void pause_input(bool on) noexcept;
  /// What a turn handles.
  enum class trigger : std::uint8_t { event, start, other };
  /// A commit may start in the middle of a coroutine's turn. `mark`: of the turn's request.
  /// `may_fail`: the handler can return an error, so the turn keeps what `undo_turn` needs.
  void begin(bool is_coroutine, trigger by = trigger::other, const call_mark* mark = nullptr,
             bool may_fail = false) noexcept {
    ++turn_number_;
    mark_ = mark;
    turn_began_at_ = here_.now();
    turn_ = {is_coroutine ? turn_state::phase::suspendable : turn_state::phase::synchronous, by};
    turn_.may_fail = may_fail;
  }
  trigger turn_trigger() const noexcept { return turn_.by; }
  bool in_turn() const noexcept { return turn_.now != turn_state::phase::closed; }
  bool may_suspend() const noexcept { return turn_.now == turn_state::phase::suspendable; }
  /// Throws outside a turn.
  void check_in_turn() const;
  /// Whether the turn has effects that wait for a commit.
  bool has_effects() const noexcept {
    return turn_.changed || turn_.lent || turn_.adds_rows ||
           turn_.asks == turn_state::requests::deferred || !turn_output_.empty();
  }
  /// Whether the turn has changed or stored anything.
  bool has_written() const noexcept {
    return turn_.lent || turn_.changed || turn_.adds_rows || turn_.saved;
  }
  bool has_sent() const noexcept { return !turn_output_.empty(); }
  /// Before the turn adds rows that have to be committed even if the state stays the same.
  void will_add_rows();
  /// Before the turn changes the state.
  void will_change();
  /// The same, and the handler gets a reference that it may use until the turn ends.
  void lend() {
    will_change();
    turn_.lent = true;
  }
  /// The same as `will_change`, and the record is to be deleted.
  void erase();
  /// After a save or an erase: changes through a lent reference are found by comparison.
  void watch_state();
  /// Output of the current turn.
  void defer(deferred_output* x) noexcept { turn_output_.add(x); }
  /// Written with the current turn, which has to change the state; outside a turn, with the next
  /// commit.
  void add_row(store::piece x);
  /// Ends the turn; `x` is its reply or its event, and may be null.
  void end(deferred_output* x);
  /// The handler has returned an error: drops what the turn has done since it began or was last
  /// saved, apart from its requests. Does nothing unless the turn began with `may_fail`.
  void undo_turn();

  /// When the turn ends it is rolled back, and its request fails with `why`. The first call counts.
  /// Throws `bad_result` in a turn that handles no event.
  void refuse_turn(error why);
  bool is_turn_refused() const noexcept { return refusal_.has_value(); }
  /// If the turn is refused, rolls it back at once and never returns.
  task<> end_if_refused();
  /// Logs, once for each group, that `send` to a durable receiver can lose the message.
  void hint_at_deliver(const cell& to);

  // ---- requests: persister_requests.cpp ---------------------------------------------------------
  /// What follows a request's reply.
  struct continuation {
    std::uint64_t turn = 0;  ///< the number of the turn that has asked
    std::shared_ptr<const bool> is_undone{};  ///< whether that was rolled back; null: it cannot be
    keyed_request keyed{};
    request_key key{};  ///< of the request
    std::move_only_function<void()> body{};
  };
  /// The turn has an idempotency key, which replaces its message's id in `next_key`.
  void derive_keys_from(std::string identity, std::int64_t ttl) noexcept;
  /// No repeat of the turn's request will run its handler.
  void on_reply_stored() noexcept { origin_.is_key = false; }
  /// The key for the turn's next request; its text is empty if there is none. `key`: that of the
  /// event's actor. `content`: a hash of the event.
  derived_keys::issued next_key(const cell* to, const event_type& event, std::string_view key,
                                std::uint64_t content);
  /// The handler has awaited that request, and has got an error.
  void on_request_failed(derived_keys::issued failed);
  /// As `cell::ask`; the request leaves when all earlier turns are committed.
  void ask(cell* to, request* x, waiting& w, std::int64_t ms);
  /// The continuation of a request that the running code has made, without its body.
  continuation continuation_of(request_key key);
  /// Runs `next` as a turn of its own, or within the one that is suspended.
  void continue_with(continuation next);

  // ---- the outbox: persister_outbox.cpp ---------------------------------------------------------
  /// The actor's group.
  std::shared_ptr<const receiver> own_group() const;
  /// In milliseconds since 1970.
  std::int64_t wall_now() const noexcept;
  outbox_buffer& outbox();
  /// See `outbox_buffer::next_counter`.
  std::uint64_t unique_number();
  /// See `pending_rows::find`.
  std::vector<const store::piece*> uncommitted_rows(const pending_rows::query& wanted);

  // ---- the replies for idempotency keys: persister_replies.cpp ----------------------------------
  reply_table& stored_replies();
  /// Takes the answer to `reply_table::survey`.
  void on_survey(std::span<const store::piece> rows);
  /// Null if there is nothing to look up. Also null while there is no record, whose version would
  /// reveal the rows of another process.
  key_lookahead* lookahead();

  // ---- the inbox: stored_turns.cpp --------------------------------------------------------------
  stored_turns& stored() noexcept { return stored_; }
  /// The current turn's message; null: it did not come from an inbox.
  const stored_message* stored_in_turn() const noexcept { return stored_.current(); }

  // ---- journals, tables and indexes: persister_rows.cpp -----------------------------------------
  actor_rows& rows();
  /// Never returns if another process has written the record: the event is handled again.
  task<> check_version();
  /// Refuses the turn because this build cannot read a row.
  void refuse_for_build(const error& why);

  // ---- commits ----------------------------------------------------------------------------------
  void set_commit_hook(commit_hook* x) noexcept { hook_ = x; }
  /// For an inbox, whose replies arrive in batches: see `gather_or_advance`.
  void always_gather() noexcept { always_gathers_ = true; }
  // These two join the next commit, regardless of the current turn's outcome.
  void add_row_to_commit(store::piece x);
  void defer_to_commit(deferred_output* x) noexcept { unsent_.add(x); }
  /// Adds the schema's catalog row to the next commit, unless this process has committed it before.
  void will_store(std::string_view id, const schema_use& use);
  /// The same for a message that another build has encoded.
  void will_store_message(std::string_view id, stored_schema of);
  /// Makes `save` throw for the rest of this turn.
  void forbid_save() noexcept { turn_.may_save = false; }
  /// See `commit`.
  task<> save();
  /// Waits until everything is committed, before the actor stops.
  task<> flush();
  /// Whether the state in memory equals the committed one.
  bool is_committed() const noexcept {
    return commits_.is_committed() && !(in_turn() && turn_.changed);
  }
  /// Fills the state, which was just reset, with the committed one.
  void load_committed();

 private:
  struct turn_state {
    enum class phase : std::uint8_t { closed, synchronous, suspendable };
    enum class requests : std::uint8_t {
      none,
      sent,
      deferred  ///< one has waited for a commit or a version check
    };
    phase now = phase::closed;
    trigger by = trigger::other;
    requests asks = requests::none;
    bool changed = false;  ///< since the turn began or was last saved
    bool lent = false;  ///< the handler has called `change`
    bool adds_rows = false;  ///< since the turn began or was last saved
    bool saved = false;  ///< the handler has called `commit`
    bool may_save = true;
    bool may_fail = false;  ///< `undo_turn` can still be called
    bool has_snapshot = false;  ///< `state_before_turn_` is that of its start or last save
    bool is_undone = false;
  };
  /// Where the keys of a turn's requests come from.
  struct turn_origin {
    std::string identity{};  ///< see `derived_keys`; empty: it is not known yet
    std::int64_t ttl = 0;
    bool is_key = false;  ///< `identity` is an idempotency key
    bool is_continuation = false;  ///< so the suspended turn's message is not its own
    std::uint64_t local_id = 0;  ///< of a message that has no other id
    std::unique_ptr<derived_keys> keys{};  ///< null before the first request
  };
  /// The turns whose changes one commit writes.
  struct turn_batch {
    void add(const turn_batch& later) noexcept;

    std::uint32_t count = 0;
    turn_state last{};
    deferred_output* last_output = nullptr;  ///< its reply or event; null: none, or it is suspended
    tick deadline = 0;  ///< after which the commit is not to be sent
    std::size_t row_bytes = 0;
  };
  /// Which state a commit writes. Half a turn is never written.
  enum class source : std::uint8_t { current, before_turn };
  struct commit_wait : waiting {
    persister* owner = nullptr;
  };
  struct idle_wait : waiting {
    auto make_awaiter() noexcept { return awaiter{this}; }
    struct awaiter {
      idle_wait* awaited;
      bool await_ready() const noexcept { return awaited->complete; }
      template <class P>
      void await_suspend(std::coroutine_handle<P> h) const noexcept {
        awaited->suspend(h.promise());
      }
      void await_resume() const noexcept {}
    };
  };

  friend struct durable_place;

  // persister_load.cpp
  /// Returns a further read, if it needs that result instead.
  std::optional<store::look> take_record(const store::record& found);
  result<void> decode_record(const stored_record& record, const store::record& found);
  /// `log`: of the record; null if it cannot be parsed.
  void resolve_last_commit(const commit_log* log, std::uint64_t version);
  /// Whether the record is no longer needed.
  bool is_deletable() const noexcept;
  /// Whether the next commit writes a state.
  bool writes_state() const noexcept {
    return source_ == source::current ? !erased_ : !state_before_turn_.empty();
  }
  /// Empty text: the record is to be deleted. Fails if the state exceeds a limit.
  result<std::string> encoded();

  // persister_turns.cpp
  bool intercept_delivery(request* x, const call_mark& which);
  bool may_continue_run(const call_mark& which);
  bool intercept_request(request* x, const call_mark& which);
  bool return_to_sender(request* x, std::string why);
  void answer_from_record(request* x, std::vector<std::byte> outcome);
  void remember_outcome(const deferred_output* reply);
  void detect_changes();
  void take_snapshot();
  /// Hands the turn's changes, output and rows to the next commit. `x`: as for `end`.
  void stage_turn(deferred_output* x);
  tick commit_deadline(const deferred_output* x) const noexcept;
  void pace_replay() noexcept;
  void check_may_write() const;
  /// `event`: the event of `turn`, or null.
  void roll_back(node* event, const turn_state& turn, const error& why);
  /// The commit of `sent_turns_` can never be written.
  void refuse_commit(const error& why);

  // persister_requests.cpp
  std::string identity_of_message();
  derived_keys* keys_of_turn();
  void save_request_counts();
  /// `x`: as for `end`.
  void forget_request_counts(const deferred_output* x);
  void run_postponed();

  // persister_outbox.cpp
  void stage_outbox();
  void add_outbox_to_commit();
  std::uint64_t counter_floor();

  // persister_replies.cpp
  store::look first_read();
  void stage_replies();
  void add_replies_to_commit();
  /// As `encoded`, after the replies that the record cannot hold have moved to rows.
  result<std::string> encoded_with_replies();
  void reread_record();
  void on_record_reread();

  // persister_rows.cpp
  void load_rows();
  void erase_rows();
  void undo_rows();
  void stage_rows();

  // persister.cpp
  /// Starts a commit or releases output, if either is due.
  void advance();
  void add_catalog_row(const catalog_entry& entry);
  void gather_or_advance();
  void start_commit(bool writes);
  void on_store_reply();
  void end_commit(std::uint64_t version);
  void take_commit_back();
  bool yields_to_other_owner();
  void update_sharing() noexcept;
  bool identifies_commits() const noexcept;
  void update_input() noexcept;
  void fail(exit_reason::kind how, const error& why);
  bool is_idle() const noexcept { return commits_.is_idle(!unsent_.empty()); }
  task<> until_idle();

  cell& here_;
  node_context& context_;
  durable_registry& registry_;
  const state_codec state_;
  const reply_schemas replies_;
  const std::shared_ptr<durable_place> place_;
  const bool is_partition_;
  bool shared_;  ///< other processes may write the record
  commit_state commits_;
  cause_ptr unreadable_;  ///< why the record is unreadable; null if it is readable
  bool input_paused_ = false, hinted_ = false, always_gathers_ = false;
  bool has_read_catalog_ = false;
  bool sent_at_start_ = false;  ///< `started` has sent a message

  // The record.
  dedup_table dedup_;
  tick last_request_at_ = 0;  ///< of a request with an id
  bool record_has_replies_ = false;
  /// Whether the record, and the one in flight, have `recent_replies`.
  bool is_record_listed_ = false, is_sent_record_listed_ = false;
  bool is_rereading_ = false;  ///< the store has rejected the version of the commit in flight
  std::size_t record_bytes_ = 0;  ///< when it was last read or encoded
  bool erased_ = true;  ///< there is no state
  preserved_fields preserved_;
  std::string committed_, in_flight_value_;  ///< the record's value, if stale reads are allowed
  std::vector<std::byte> buffer_;

  // The current turn.
  turn_state turn_;
  const call_mark* mark_ = nullptr;
  keyed_request keyed_;
  turn_origin origin_;
  std::uint64_t turn_number_ = 0;
  std::shared_ptr<bool> is_undone_;  ///< for its continuations since its last save; may be null
  std::list<continuation> postponed_;  ///< until it ends
  bool replays_read_ = false;  ///< its request was executed before, and changed nothing
  output_list turn_output_;
  std::vector<std::byte> watched_;  ///< the state at `watch_state`; empty: it is not watched
  source source_ = source::current;
  std::vector<std::byte> state_before_turn_;  ///< empty: erased
  preserved_fields preserved_before_turn_;
  std::optional<error> refusal_;
  stored_turns stored_;
  std::unique_ptr<outbox_buffer> outbox_;  ///< null until it is needed
  std::unique_ptr<reply_table> stored_replies_;  ///< likewise
  std::unique_ptr<key_lookahead> lookahead_;  ///< likewise
  std::unique_ptr<actor_rows> own_rows_;  ///< likewise
  tick turn_began_at_ = 0;
  tick run_began_at_ = 0;  ///< of the last delivery that followed no other

  // The next commit, and the one in flight.
  commit_hook* hook_ = nullptr;
  output_list unsent_, sent_;
  pending_rows rows_;  ///< also those of the current turn
  std::uint64_t last_catalog_row_ =
      0;  ///< its identity; spares a burst the work of adding it again
  turn_batch turns_, sent_turns_;
  tick sent_at_ = 0;  ///< of the first attempt
  write_marks marks_;
  std::unique_ptr<commit_gaps> gaps_;  ///< null unless the key may have another owner
  commit_wait commit_;
  idle_wait* until_idle_ = nullptr;
};

/// An address's share of its place. Only the library instantiates the pointer's members.
class shared_place {
 public:
  explicit shared_place(std::shared_ptr<durable_place> x) noexcept;
  shared_place(shared_place&& other) noexcept;
  shared_place& operator=(shared_place&&) = delete;
  ~shared_place();

  durable_place& get() const noexcept;

 private:
  friend struct place_of_new;
  std::shared_ptr<durable_place> place_;
};

/// The place of the actor that is being constructed.
struct place_of_new {
  explicit place_of_new(const shared_place& x) noexcept;
  ~place_of_new();
  place_of_new(const place_of_new&) = delete;
  place_of_new& operator=(const place_of_new&) = delete;

  static const std::shared_ptr<durable_place>& current() noexcept;
};

}  // namespace coppice::detail
