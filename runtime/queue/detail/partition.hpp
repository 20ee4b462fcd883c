// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/runtime/queue/detail/block_log.hpp>
#include <coppice/runtime/queue/detail/delivery_ledger.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>
#include <coppice/runtime/queue/detail/quota.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>
#include <coppice/supervision/calls.hpp>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

/// One lane of a queue: writes events down, hands them out, and writes down what became of them.
namespace coppice::detail {

class partition_loader;

/// An event that was in hand by itself when its process died.
struct queue_suspect {
  std::uint64_t number = 0;
  std::vector<std::uint64_t> deaths{};  ///< the processes
};

/// What the lane's record holds; its events are pieces beside it. Release 6398330 refuses a record
/// with more fields, so new data goes into rows of its own.
struct partition_state {
  std::uint64_t last = 0;  ///< the number of the last event
  std::uint64_t owner = 0;  ///< the process that serves the lane; 0: it has said goodbye
  bool paused = false;
  /// Of its events: each tells which one is its own. An entry that begins with `#` has the field
  /// names of the one before it.
  std::vector<std::string> shapes{};
  std::uint64_t alone = 0;  ///< in hand by itself
  std::vector<queue_suspect> suspects{};
  number_set gone{};  ///< events that are over, or aside, and whose block is still there
};

/// How a lane works, and what it keeps where, is in docs/internals/queues.md.
class partition final : private persister::commit_hook {
 public:
  partition(const actor_base& who, persister& record, partition_state& state,
            std::shared_ptr<delivery_limiter> post);
  ~partition();
  partition(const partition&) = delete;
  partition& operator=(const partition&) = delete;

  /// What the store is to be asked next before the lane is open; nothing: it is.
  std::optional<store::look> next_question();
  void take_rows(const store::record& found);
  // What follows is called while the lane's record has a turn open.
  void open();

  /// Where the next event's fields are written to, for `put`.
  std::vector<std::byte>& blank() noexcept {
    blank_.clear();
    return blank_;
  }
  /// `key`: its hash, or `partition_schedule::no_key`. `wrong`: why encoding has failed, or null.
  result<done> put(std::uint32_t key, const char* wrong);
  result<done> put(const queue_stray& e);
  void hand_out();

  /// Hands out no more. Once nothing is in hand the lane can say goodbye.
  void close();
  bool is_busy() const noexcept;
  void say_goodbye();

  /// What has to be read for a call, if anything; `read` says what else.
  std::optional<store::look> question(const queue_call& c);
  std::optional<store::look> read(const queue_call& c, const store::record& found, store::look last,
                                  queue_report& to);
  /// Deletes a batch of dead letters, if the call says so. True: more follow after a commit.
  bool drop_some(const queue_call& c, queue_report& to);
  void answer(const queue_call& c, queue_report& to);

 private:
  struct dead_event {  // stored: fields may only be appended
    queue_letter what;
    std::string event{};
  };
  struct parcel;
  struct wait : waiting {
    partition* owner = nullptr;
  };
  /// What this build makes of an entry in `partition_state::shapes`.
  struct shape_verdict {
    std::string conflict;  ///< why it cannot be read; empty: it can
    bool newer = false;  ///< it has more fields
  };
  using letter_map = std::map<std::uint64_t, std::uint32_t>;

  void before_commit() override;
  /// Of an event's fields, in `partition_state::shapes`.
  std::uint32_t shape_number(stored_schema of);
  stored_schema schema_at(std::size_t number) const;
  result<done> admit(std::uint32_t key, std::optional<stored_schema> other, std::string_view body);
  error refuse(error why);
  std::uint64_t append(std::uint32_t key, std::uint32_t shape, std::string_view body);
  /// Runs `f` in the open turn, or in one of its own.
  template <class F>
  void in_turn(F f);
  /// Reads from the store after what has been written so far, and calls `then` in a turn.
  void look(store::look what, std::function<void(const store::record&)> then);

  // The queue's size limit: queue_limit.cpp.
  bool take_room();
  store::look sizes_question() const;
  void refresh_quota(const store::record& sizes);
  void watch_quota();
  void publish_size();

  // Messages that kill their process: queue_suspects.cpp.
  void take_over();
  void acquit(std::uint64_t life);
  void watch_predecessor();
  void release() noexcept;

  std::int64_t wall_now() const;
  std::string key_of(char kind, std::uint64_t number) const;
  std::string letter_key(std::uint64_t number, std::uint32_t died) const;
  template <class T>
  void write(std::string key, const T& what);
  void erase(std::string key) { record_.add_row({std::move(key), {}}); }
  void touch() {
    if (record_.in_turn()) record_.will_change();
  }

  void add(block_log::pieces&& all);
  void read_next();
  void have_read(const store::record& found);
  void hold(deferred_output* x);

  /// Gives an event to the consumer, when it has been read.
  void start(std::uint64_t number, bool probe);
  void deliver(std::unique_ptr<parcel> p);
  void send(std::unique_ptr<parcel> p, request* what);
  void answered(parcel& p);
  std::unique_ptr<parcel> land(parcel& p) noexcept;
  void give_back(const parcel& p);
  bool is_gate_closed() const noexcept;
  /// By what the consumer has answered: done, again after a pause, or a dead letter.
  void settle(parcel& p, errc code, bool begun, const cause_ptr& why);
  void retry_later(parcel& p, retry_decision how, bool begun, std::string why);
  /// It is a dead letter from now on.
  void bury(parcel& p, errc code, bool begun, std::string why);
  void confirm(std::uint64_t number);
  void finish(const parcel& p);
  /// Letters that are too old are deleted, and counted.
  void tidy();
  void settle_for_good(std::uint64_t number);
  void remove_letter(letter_map::iterator at);
  void delete_letter(letter_map::iterator at, const char* why);
  bool put_in_again(dead_event& letter);
  void wake_at(tick then);
  void on_alarm();
  void note();
  void count(bool open);

  const actor_base& who_;
  cell& here_;
  persister& record_;
  partition_state& state_;
  const std::shared_ptr<delivery_limiter> post_;
  const std::string name_, base_;  ///< of the lane; what its pieces' keys begin with
  const std::uint32_t lane_;
  delivery_limiter::seat seat_;

  partition_schedule book_;
  delivery_ledger ledger_{book_, state_.last};
  block_log engine_;
  std::unique_ptr<partition_loader> loader_;  ///< until the partition is open
  std::vector<std::byte> blank_;
  std::map<std::uint64_t, std::unique_ptr<parcel>> wanted_;  ///< in hand, to be read
  letter_map letters_;  ///< and when they died, in seconds
  std::uint32_t shape_ = 0;  ///< of what is put
  std::vector<shape_verdict> verdicts_;  ///< by shape
  std::vector<parcel*> in_flight_;  ///< owned by the cell, which waits for their replies

  std::optional<queue_quota> quota_;  ///< none: all partitions are in this process
  std::uint64_t published_ = 0;  ///< the size that the store has
  tick full_until_ = 0;  ///< when a full queue reads the sizes again; 0: it is not full
  bool reading_sizes_ = false, has_read_sizes_ = false;

  std::uint64_t predecessor_ = 0;  ///< the last owner, while it is presumed dead
  tick check_predecessor_at_ = 0, opened_at_ = 0;
  bool owns_ = false;  ///< the record names this process, and there is no release note
  std::uint32_t careful_ = 0;  ///< so many more are handed out one by one
  std::uint64_t handled_ = 0, handled_before_ = 0;  ///< when the last ten seconds began
  std::uint64_t lately_ = 0;
  tick lately_since_ = 0;
  bool closed_ = false, counted_ = false;  ///< in `delivery_limiter::open_lanes`
  tick tidy_at_ = 0;
  std::minstd_rand chance_;
  wait alarm_;
  bool reading_ = false;
  std::uint64_t reads_event_ = 0;  ///< one that was aside; 0: the engine's
  std::array<std::atomic<double>, 5> shown_{};  ///< waiting, aside, in hand, dead, paused
};

}  // namespace coppice::detail
