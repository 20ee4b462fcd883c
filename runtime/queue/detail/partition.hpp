// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/runtime/queue/detail/blame_token.hpp>
#include <coppice/runtime/queue/detail/block_log.hpp>
#include <coppice/runtime/queue/detail/delivery_ledger.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/early_delivery.hpp>
#include <coppice/runtime/queue/detail/outbox_adoption.hpp>
#include <coppice/runtime/queue/detail/partition_monitor.hpp>
#include <coppice/runtime/queue/detail/partition_names.hpp>
#include <coppice/runtime/queue/detail/partition_permits.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>
#include <coppice/runtime/queue/detail/pending_reads.hpp>
#include <coppice/runtime/queue/detail/poison_search.hpp>
#include <coppice/runtime/queue/detail/quota.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>
#include <coppice/runtime/queue/detail/schema_table.hpp>
#include <coppice/runtime/queue/detail/stream_sync.hpp>
#include <coppice/supervision/calls.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

/// One partition of a queue: stores events, delivers them, and commits their outcomes.
namespace coppice::detail {

class failed_messages;
class partition_loader;
struct dead_event;
struct stream_table;

/// The partition's record; its events are in separate rows. Release 6398330 refuses a record with
/// more fields, so new data goes into rows of its own.
struct partition_state {
  std::uint64_t last = 0;  ///< the number of the last event
  std::uint64_t owner = 0;  ///< the process that serves the partition; 0: it shut down cleanly
  bool paused = false;
  /// The schemas of the events, which refer to them by index. Each is a shape, which may be
  /// followed by `#` with its field names, and by `@` with its event's name.
  std::vector<std::string> shapes{};
  std::uint64_t alone = 0;  ///< with `suspects`: see `poison_search`
  std::vector<queue_suspect> suspects{};
  number_set gone{};  ///< events that are finished or await a retry, and whose block still exists
};

/// docs/internals/queues.md describes how a partition works and what it stores.
class partition final : private persister::commit_hook {
 public:
  partition(const actor_base& who, persister& record, partition_state& state,
            std::shared_ptr<delivery_limiter> limiter);
  ~partition();
  partition(const partition&) = delete;
  partition& operator=(const partition&) = delete;

  /// The next read that is needed before `open`; empty: loading is complete.
  std::optional<store::look> next_question();
  const store::address& store_for_question() const;
  void take_rows(const store::record& found);
  // The following functions are called while the partition's record has a turn open.
  void open();

  /// The buffer into which the caller encodes the next event for `enqueue`.
  std::vector<std::byte>& blank() noexcept {
    blank_.clear();
    return blank_;
  }
  /// `key`: its hash, or `partition_schedule::no_key`. `wrong`: why encoding has failed, or null.
  result<done> enqueue(std::uint32_t key, const char* wrong);
  result<done> enqueue(const queue_stray& e);
  stream_state sync(const stream_sync& request);
  void dispatch();
  /// Whether another process may write the record without this node's group learning of it.
  bool needs_version_checks() const;
  /// A sender may have committed outbox rows for this partition.
  partition_backlog look_for_rows();

  /// Stops delivering. The partition can shut down cleanly once nothing is in flight.
  void close();
  bool is_busy() const noexcept;
  void mark_clean_shutdown();

  /// The first read that a call needs, if any. `read` returns each further one.
  std::optional<store::look> question(const queue_call& c);
  std::optional<store::look> read(const queue_call& c, const store::record& found, store::look last,
                                  queue_report& to);
  /// Deletes a batch of dead letters, if the call says so. True: more follow after a commit.
  bool drop_some(const queue_call& c, queue_report& to);
  void answer(const queue_call& c, queue_report& to);

 private:
  struct pending_delivery;
  class commit_end;
  class late_listener;
  class move_check;
  class shard_adoption;
  class shard_watch;
  struct delivery_outcome {
    std::unique_ptr<pending_delivery> delivery;
    errc code;
    bool begun;
    cause_ptr why;
  };
  struct wait : waiting {
    partition* owner = nullptr;
  };

  void before_commit() override;
  bool is_moving() const noexcept;
  void withdraw_deliveries();
  result<done> admit(std::uint32_t key, std::optional<stored_schema> other, std::string_view body);
  /// Whether too many bytes wait for the next commit.
  bool is_congested() const noexcept;
  /// Leaves messages in the mailbox while the partition is congested or renews its quota.
  void update_input() noexcept;
  error refuse(error why);
  std::uint64_t append(std::uint32_t key, std::uint32_t shape, std::string_view body,
                       std::string_view trace, std::uint64_t sender = 0,
                       std::string_view caller = {});
  /// Runs `f` in the open turn, or in one of its own.
  template <class F>
  void in_turn(F f);
  /// Reads from the store after what has been written so far, and calls `then` in a turn.
  void look(store::look what, std::function<void(const store::record&)> then);
  /// The same for any request and any shard. `then` gets the result.
  template <class Request, class F>
  void ask_store(const store::address& at, Request what, F then, bool after_commit);
  /// Where rows of other actors are read: all shards that are not silent.
  const store::address& reachable_store() const;

  // Outbox rows: partition_admission.cpp.
  bool has_room_for_rows() const noexcept;
  void scan_outbox(tick now);
  /// Runs the scan `what`, and passes its page to `take`, which calls `adopt_row`.
  void scan_to_adopt(const store::address& at, store::look what,
                     std::function<void(const store::record&)> take, bool after_commit);
  void adopt(outbox_adoption& from, const store::record& found);
  void adopt_row(const store::piece& row);

  // Replies that come after the attempt timeout: partition_settlement.cpp.
  void listen_for_late_reply(const pending_delivery& p);
  void on_late_reply(late_listener& of);
  /// If an earlier attempt of the message has succeeded, gives its reply to `p`.
  bool take_late_success(pending_delivery& p);

  // Periodic reminders: partition_settlement.cpp.
  /// 0: `p` is not a periodic reminder.
  std::int64_t period_of(const pending_delivery& p) const;
  /// After the last attempt: makes a dead letter, and keeps a periodic reminder going.
  void give_up(pending_delivery& p, errc code, bool begun, std::string why, bool kills_process);
  void sweep_reminders();
  void adopt_swept(const store::record& page);

  // Activities: partition_activities.cpp.
  void note_failed_attempt(const pending_delivery& p);
  void return_reply(const pending_delivery& p);
  /// False: the message has no caller that could take the failure.
  bool return_failure(const pending_delivery& p, errc code, const std::string& why);

  // Waiting messages, their extra retries, and the report of a failing one: partition_waiting.cpp.
  bool is_selected(const queue_call& c, std::uint64_t number,
                   const partition_schedule::event& e) const;
  std::vector<message_location> locate_messages(const queue_call& c) const;
  /// Returns the number of selected messages that have failed.
  std::uint64_t hasten_retries(const queue_call& c);
  /// The key of the row that holds a message of the schedule.
  std::string row_of_message(std::uint64_t number) const;
  /// `row`: the value of `key`, which was `row_of_message` when it was read.
  void drop_message(std::uint64_t number, const std::string& key, const std::string& row,
                    queue_report& to);
  void end_extra_delivery(const pending_delivery& p, errc code, bool begun);
  void pace_extra_retries(tick now);
  void fail_extra_retry(pending_delivery& p, retry_decision how, bool begun, std::string why);
  void report_failing(tick now);
  void withdraw_failing_report() noexcept;

  // Receivers that must not delay each other: partition_delivery.cpp.
  std::optional<std::uint64_t> next_message(tick now);
  delivery_limiter::outcome outcome_for_limiter(retry_decision how) const noexcept;
  void on_stalled(pending_delivery& p);

  // Consecutive messages of one sender to one receiver: partition_delivery.cpp.
  void send_followers(pending_delivery& first);
  /// Null: the run ends with `last`.
  pending_delivery* send_follower(pending_delivery& last);
  /// As `settle_or_postpone`, but the outcomes of a run take effect in order.
  void settle_in_order(delivery_outcome next);
  void abandon_runs();

  // Messages that another build has stored under another key: partition_administration.cpp.
  /// Gives a dead letter that is about to be retried the key that it has in this build.
  void rekey_letter(dead_event& letter);

  // Records of a partitioned broker: partition_admission.cpp.
  void load_streams(std::vector<store::piece>& rows);
  std::uint64_t append_record(const std::string& stream, const moved_record& r);
  void write_streams();
  bool has_position(std::uint64_t number) const;
  /// Replaces the identity of a delivery with its stream and offset, if it has those.
  void mark_position(call_mark& mark, delivery_progress& told);
  void settle_position(std::uint64_t number);
  void rekey_position(std::uint64_t number, std::uint32_t key);

  // The size of a commit: partition_storage.cpp.
  void change_row(store::piece row);
  void count_changed_bytes(std::size_t bytes);
  /// Whether further retry records and dead letters have to wait for the next commit.
  bool is_commit_full() const noexcept;
  /// As `settle`, but a failure or the reply of an activity may wait until the commit has room.
  void settle_or_postpone(std::unique_ptr<pending_delivery> p, errc code, bool begun,
                          cause_ptr why);
  void settle_postponed();
  /// The limit for a broker's message, which a foreign producer may make larger than an event.
  std::size_t max_foreign_bytes() const;

  // The queue's size limit: partition_admission.cpp.
  /// What counts towards the capacity.
  std::size_t size() const noexcept { return schedule_.size() + letters_.size(); }
  bool take_room();
  /// A message or a dead letter has left the partition.
  void free_room();
  void refresh_quota(const store::record& sizes);
  void watch_quota();
  void publish_size();

  // Deliveries that do not wait for a commit: partition_delivery.cpp.
  void watch_commit();
  bool make_early(const pending_delivery& p, delivery_progress& progress) const;

  // Messages that kill their process: partition_settlement.cpp.
  void take_over();
  void clear_suspicion(std::uint64_t life);
  void forget_explained_deaths();
  void watch_predecessor(tick now);
  /// False: the message is a suspect that has to wait, and is resumed later.
  bool admit_suspect(std::uint64_t number);
  void poll_blame_token();
  /// The delivery of `number` has ended. `is_finished`: it is no longer a suspect.
  void end_search(std::uint64_t number, bool is_finished);
  void release() noexcept;

  std::int64_t wall_now() const;
  template <class T>
  void write(std::string key, const T& what);
  void erase(std::string key) { change_row({std::move(key), {}}); }
  void touch() {
    if (record_.in_turn()) record_.will_change();
  }

  void add(block_log::pieces&& all);
  void skip_used_numbers();
  void read_next();
  void have_read(const store::record& found);
  void hold(deferred_output* x);

  /// Starts as many deliveries as the limiter permits.
  void start_deliveries(tick now);
  /// Delivers an event to the consumer, after reading it if necessary.
  void start(std::uint64_t number, bool probe);
  void deliver(std::unique_ptr<pending_delivery> p);
  /// The origin for the spans of the event's deliveries.
  owned_span trace_origin(const event_row& e) const;
  request* decode_delivery(const event_row& e, reader& from) const;
  void send(std::unique_ptr<pending_delivery> p, request* what);
  void answered(pending_delivery& p);
  std::unique_ptr<pending_delivery> remove_in_flight(pending_delivery& p) noexcept;
  void give_back(std::uint64_t number);
  bool is_gate_closed() const noexcept;
  /// Acts on the consumer's reply: finishes the event, schedules a retry, or dead-letters it.
  void settle(pending_delivery& p, errc code, bool begun, const cause_ptr& why);
  void retry_later(pending_delivery& p, retry_decision how, bool begun, std::string why);
  /// Writes the retry record, and ends the delivery.
  void store_retry(pending_delivery& p, retry_decision how, tick delay);
  /// The build of this node or of the consumer cannot read the message, and another one may.
  void await_other_build(pending_delivery& p, std::string why);
  /// No build can deliver the message as it is stored, so it becomes a dead letter.
  void reject(pending_delivery& p, std::string why);
  void overtake_letters(std::uint32_t key, std::uint64_t number);
  /// Turns the event into a dead letter, or an activity into a failure for its caller.
  void make_dead_letter(pending_delivery& p, errc code, bool begun, std::string why);
  void store_letter(std::uint64_t number, const pending_delivery& p, errc code, bool begun,
                    std::string why);
  void acknowledge(std::uint64_t number);
  void finish(const pending_delivery& p);
  void settle_permanently(std::uint64_t number, std::uint64_t receiver = 0);
  /// Returns the key of the letter's row, which the caller has to erase.
  [[nodiscard]] std::string remove_letter(std::uint64_t number);
  /// `content`: null if the letter has not been read.
  void delete_letter(std::uint64_t number, const dead_event* content = nullptr);
  /// If the letter is a one-time reminder, enqueues the message that removes it from its actor.
  void cancel_reminder_in(const dead_event& letter);
  bool requeue_letter(dead_event& letter);
  void wake_at(tick then);
  void on_alarm();
  void update_gauges();
  void update_health();

  const actor_base& actor_;
  cell& here_;
  persister& record_;
  partition_state& state_;
  const std::shared_ptr<delivery_limiter> limiter_;
  const partition_names names_;
  const std::unique_ptr<partition_policy> policy_;

  // The messages.
  partition_schedule schedule_;
  delivery_ledger ledger_{schedule_, state_.last};
  block_log engine_;
  schema_table schemas_{state_.shapes, limiter_->event_schema};
  /// The dead letters by number, with the times of their deaths in seconds since 1970.
  std::map<std::uint64_t, std::uint32_t> letters_;
  const std::unique_ptr<failed_messages> failed_;
  std::unique_ptr<partition_loader> loader_;  ///< until the partition is open

  // Their arrival.
  std::vector<std::byte> blank_;
  std::optional<queue_quota> quota_;  ///< none: no capacity is shared with other processes
  std::vector<outbox_adoption> adoption_;  ///< one for each shard
  std::unique_ptr<shard_adoption> other_shards_;  ///< null: the store has no shards
  const std::unique_ptr<stream_table> streams_;

  // Their delivery.
  partition_permits permits_;
  pending_reads reads_;
  early_delivery early_;
  std::unique_ptr<shard_watch> shard_watch_;  ///< null: the store has no shards
  std::vector<pending_delivery*> in_flight_;  ///< owned by the cell, which waits for their replies
  std::size_t changed_row_bytes_ = 0;  ///< since the last commit that was full
  std::deque<delivery_outcome> postponed_;  ///< they keep their permits
  /// The deliveries whose predecessor in a run has no outcome yet, with their own if they have one.
  std::map<std::uint64_t, std::optional<delivery_outcome>> followers_;
  /// By the message's number. One with an answer has heard a success.
  std::multimap<std::uint64_t, std::unique_ptr<late_listener>> late_listeners_;
  poison_search search_{state_.alone, state_.suspects};
  blame_token token_;

  bool owns_ = false;  ///< the record names this process, and there is no release note
  bool closed_ = false;
  std::minstd_rand random_;
  wait alarm_;
  partition_monitor monitor_;
  struct failing_report {
    std::uint64_t number = 0;  ///< of the message that is reported or being read; 0: there is none
    bool is_outdated = false;  ///< that message has failed again
    tick next_read = 0;
  };
  failing_report report_;
};

}  // namespace coppice::detail
