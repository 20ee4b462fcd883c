// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/writer.hpp>
#include <coppice/runtime/durable/detail/dedup_table.hpp>
#include <coppice/runtime/durable/detail/output_gate.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace coppice::detail {

class unknown_fields;

/// What the incarnations of one durable actor hand on to each other.
struct durable_place {
  /// Puts the events of `sent` and `unsent` back at the head of the mailbox. Only the sends of
  /// `sent` stay.
  void replay(cell& here) noexcept;
  /// See `factory_type::return_events`.
  void return_events(cell& here, bool final) noexcept;

  std::string key;
  std::string record;  ///< its key in the store
  store::address at;
  consumer_scope scope = consumer_scope::one_key;

  // Of the last incarnation, if that has crashed.
  held_list sent;  ///< with a commit in flight: whether it was written, the record's version says
  std::uint64_t sent_on = 0;  ///< the version that this commit was made from
  std::uint64_t commit = 0;  ///< its number, in a record that several nodes write
  held_list unsent;
  bool careful = false;  ///< a record was too large: each turn is measured
  bool reported = false;  ///< the log says that the record is unreadable
  std::uint64_t replayed_up_to = 0;  ///< in `cell::handled`: earlier events may be replays
};

/// The state as bytes and back.
struct state_codec {
  void* state;
  void (*encode)(const void* state, writer& to);
  bool (*decode)(void* state, reader& from);
  const schema& own;
  bool keeps_confirmed;  ///< somebody asks for the state that the store has
};

/// Lets nothing out that an actor says before the state that it said it on is on the disk. One
/// commit is in flight at a time; the actor goes on meanwhile, and what it has changed by then is
/// in the next one. A turn is written whole or not at all.
///
/// After a crash, whatever its reason, nothing that was not written has happened: those events are
/// handled again. So a commit that fails is a crash, too, and needs no rule of its own.
///
/// Where the group runs on several nodes another one may have written the record meanwhile. A
/// commit from an old version is refused, and the actor begins anew on what is there. What a turn
/// says that has changed nothing is confirmed by the store in the same way, so that nobody is told
/// what is no longer so.
class keeper {
 public:
  /// Somebody who writes more than the record.
  class company {
   public:
    /// A commit is made. What is added and held now goes with it.
    virtual void before_commit() = 0;

   protected:
    ~company() = default;
  };

  /// Throws `bad_result` if the actor is none of a keyed group.
  keeper(cell& here, state_codec state);
  ~keeper();
  keeper(const keeper&) = delete;
  keeper& operator=(const keeper&) = delete;

  const std::string& key() const noexcept { return place_->key; }
  const std::string& record() const noexcept { return place_->record; }

  const store::address& at() const noexcept { return place_->at; }
  /// What the store is asked when the actor starts.
  store::look question() const { return {place_->record}; }
  /// Its answer: fills the state, and replays what the last incarnation had not committed. False:
  /// the record is unreadable, and each event has to go to `refuse_unreadable`.
  bool load(const store::record& found);
  bool is_readable() const noexcept { return !unreadable_; }
  dispatch_result refuse_unreadable(node* x);

  /// True: the ask has been executed before, and this has seen to its answer.
  bool knows(request* x);
  /// The mark of the current turn's request; null: it has none.
  const call_mark* mark() const noexcept { return mark_; }
  /// A handler of the runtime may refuse a one-way event, whose sender cannot be told.
  void count_refused_send(const node& x, const error& why) noexcept;
  /// Leaves further events in the mailbox.
  void pause_input(bool on) noexcept;
  /// A turn begins. `waits`: it may wait for others half-way.
  void begin(bool waits) noexcept;
  bool in_turn() const noexcept { return open_; }
  /// The turn has done something that waits for the disk.
  bool is_worth_keeping() const noexcept { return changed_ || lent_ || asked_ || !turn_.empty(); }
  /// Before the turn changes the state.
  void touch();
  /// The same, and the handler gets a reference that it may use until the turn ends.
  void lend() {
    touch();
    lent_ = true;
  }
  /// The same as `touch`, and the record is to be deleted with it.
  void erase();
  /// After a save or an erase: changes through a lent reference are found by comparison.
  void watch_state();
  /// Of the turn in hand.
  void hold(held* x) noexcept { turn_.add(x); }
  void keep_company(company* x) noexcept { company_ = x; }
  /// Written with the turn in hand, which has to change the state; without one with the next
  /// commit.
  void add(store::piece x) { (open_ ? turn_pieces_ : pieces_).push_back(std::move(x)); }
  /// Written with the next commit, whatever the turn in hand does.
  void add_beside(store::piece x) { pieces_.push_back(std::move(x)); }
  /// Leaves with that commit, or when all is on the disk.
  void hold_beside(held* x) noexcept { unsent_.add(x); }
  /// The turn is over; `x` may be null.
  void end(held* x);
  /// As `cell::ask`; what is asked leaves when all turns before this one are on the disk.
  void ask(cell* to, request* x, waiting& w, std::int64_t ms);

  /// See `durable::save_so_far`.
  task<> save();
  /// Until all is on the disk.
  task<> settled();

  /// What is in memory is what the store has.
  bool is_confirmed() const noexcept { return !dirty_ && !writes_ && !(open_ && changed_); }
  /// Fills the state, which was just reset, with what the store has.
  void read_confirmed();

 private:
  struct wait : waiting {
    keeper* owner = nullptr;
  };
  struct pause : waiting {
    auto make_awaiter() noexcept { return awaiter{this}; }
    struct awaiter {
      pause* awaited;
      bool await_ready() const noexcept { return awaited->complete; }
      template <class P>
      void await_suspend(std::coroutine_handle<P> h) const noexcept {
        awaited->suspend(h.promise());
      }
      void await_resume() const noexcept {}
    };
  };

  bool return_to_sender(request* x, std::string why);
  bool knows_delivery(request* x, const call_mark& which);
  bool knows_call(request* x, const call_mark& which);
  void answer_from_record(request* x, std::vector<std::byte> outcome);
  bool may_be_replay() const noexcept { return here_.handled() <= place_->replayed_up_to; }
  void detect_changes();
  void block_input(bool on) noexcept;
  std::string decode_record(std::string_view value);
  bool encode_known(std::vector<std::byte>& into) const;
  std::optional<std::string> encoded();
  /// Writes what waits, if no commit is in flight.
  void go_on();
  /// The store has answered the commit in flight.
  void answered();
  void fail(exit_reason::kind how, const error& why);
  /// The state has outgrown its record: its last events are handled again, one by one.
  void too_large();
  void refuse(held* x);
  bool idle() const noexcept;
  task<> until_idle();

  cell& here_;
  const state_codec state_;
  const std::shared_ptr<durable_place> place_;
  const bool shared_;  ///< other nodes may write the record
  std::uint64_t version_ = 0;  ///< of the record as this incarnation knows it
  calls calls_;
  tick called_at_ = 0;  ///< when somebody last asked with a number
  bool keeps_answers_ = false;  ///< the record does
  cause_ptr unreadable_;  ///< why the record is; null: it is readable
  /// Of the state, and of `before_`. Null: this build knows all fields.
  std::shared_ptr<const unknown_fields> unknown_, unknown_before_;
  bool input_paused_ = false;  ///< by `pause_input`
  bool input_blocked_ = false;  ///< too many turns wait for the store, or the disk is full

  const call_mark* mark_ = nullptr;
  std::vector<std::byte> watched_;  ///< the state at `watch_state`; empty: it is not watched
  bool lent_ = false;  ///< the handler has called `change`
  bool has_asked_ = false;  ///< the handler has asked another actor
  held_list turn_;  ///< of the turn in hand
  bool open_ = false, waits_ = false, changed_ = false;
  bool asked_ = false;  ///< something that is held
  bool again_ = false;  ///< it had been handled before, without a change
  bool saved_ = false;  ///< something of it is in the record already
  bool confirmed_ = false;  ///< it has asked somebody, and for that the record was confirmed
  bool gone_ = true;  ///< there is no state
  held_list unsent_;  ///< of turns that are over
  bool dirty_ = false;  ///< they have changed the state
  company* company_ = nullptr;
  std::vector<store::piece> turn_pieces_, pieces_, sent_pieces_;  ///< beside the record
  void keep_pieces();
  std::vector<std::byte> bytes_;  ///< for `encoded`
  std::vector<std::byte> before_;  ///< the state before the turn that is changing it, if that waits
  bool half_ = false;  ///< `before_` is what can be written
  held_list sent_;  ///< with the commit that is in flight
  std::uint64_t commit_number_ = 0;  ///< of that; 0: it writes nothing, or nobody else does
  bool on_its_way_ = false;
  bool loaded_ = false;
  bool broken_ = false;  ///< it is about to end
  bool pausing_ = false;  ///< the disk is full: `commit_` waits for time to pass
  std::uint32_t turns_ = 0;  ///< in `unsent_`
  bool writes_ = false;  ///< that one changes the record
  bool drops_ = false;  ///< it deletes it
  std::string on_disk_, next_on_disk_;  ///< the record's value, if `keeps_confirmed`
  bool tidies_ = false;  ///< nobody has asked for long: no answer is kept any more
  wait commit_;
  pause* until_settled_ = nullptr;
};

/// The place of the actor that is being constructed.
struct place_of_new {
  explicit place_of_new(std::shared_ptr<durable_place> x) noexcept;
  ~place_of_new();
  place_of_new(const place_of_new&) = delete;
  place_of_new& operator=(const place_of_new&) = delete;

  static const std::shared_ptr<durable_place>& current() noexcept;
};

}  // namespace coppice::detail
