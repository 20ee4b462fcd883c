// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/queue/detail/partition.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

namespace coppice::detail {

extern template struct wire_record<queue_call>;
extern template struct wire_record<queue_stray>;
extern template struct wire_record<adopt_rows>;
extern template struct wire_record<stream_sync>;
extern template bool decode(reader&, partition_state&) noexcept;
extern template void encode(writer&, const partition_state&);
extern template const schema& schema_of<partition_state>();
extern template void encode(writer&, const partition_backlog&);
extern template const schema& schema_of<partition_backlog>();
extern template void encode(writer&, const queue_report&);
extern template const schema& schema_of<queue_report>();
extern template void encode(writer&, const stream_state&);
extern template const schema& schema_of<stream_state>();

template <>
inline constexpr bool is_partition_state<partition_state> = true;

inline constexpr std::chrono::milliseconds partition_read_timeout{5'000};

/// Handles an operator's request, which may read rows and take several commits.
task<result<queue_report>> answer_queue_call(partition& of, persister& record,
                                             const queue_call& call);

/// One of a queue's partitions. They are the actors of a keyed group, so each is served by one node
/// and fails over to another. `Es`: the events that enqueue a message.
template <class... Es>
class basic_partition_actor : public durable<partition_state, Es..., queue_call, resume_partition,
                                             check_partition, queue_stray, adopt_rows> {
 public:
  using look_around = check_partition;

  explicit basic_partition_actor(const std::shared_ptr<delivery_limiter>& limiter)
      : partition_(*this, record(), durable_turns::state_of(*this), limiter) {}

  result<done> on(const queue_stray& event) { return partition_.enqueue(event); }
  partition_backlog on(const adopt_rows&) { return partition_.look_for_rows(); }
  task<result<queue_report>> on(const queue_call& call) {
    return answer_queue_call(partition_, record(), call);
  }
  void on(const resume_partition&) { partition_.dispatch(); }
  /// Triggers a version check of the record.
  void on(const check_partition&) { record().defer(new deferred_check); }

  task<> started() {
    while (auto question = partition_.next_question()) {
      auto asked = this->actor_base::ask(partition_.store_for_question(), std::move(*question),
                                         partition_read_timeout);
      const auto rows = co_await asked;
      partition_.take_rows(rows.value());
    }
    partition_.open();
    if (partition_.needs_version_checks()) this->send_every(check_interval, check_partition{});
  }
  task<> stopping(const exit_reason&) {
    partition_.close();
    while (partition_.is_busy()) {
      auto short_pause = this->pause(std::chrono::milliseconds{5});
      co_await short_pause;
      record().defer(new deferred_check);  // stops it if another node took over
      auto saved = commit(*this);  // it may be killed before the last delivery ends
      co_await saved;
    }
    partition_.mark_clean_shutdown();
  }

 protected:
  partition partition_;

 private:
  static constexpr std::chrono::milliseconds check_interval{10'000};

  persister& record() noexcept { return durable_turns::persister_of(*this); }
};

/// One of the 32 partitions of a queue of `E`.
template <request_event E>
class partition_actor final : public basic_partition_actor<E, stream_sync> {
 public:
  static constexpr std::uint32_t always = queue_lanes;

  /// Events with the same key go to the same partition, which preserves their order.
  static std::string key_for(keyed_group& group, const E& event, const call_mark* mark) {
    if constexpr (keyed_event<E>) return std::to_string(partition_for(key_of(event)));
    else return group.any_key(mark);
  }
  static std::string key_for(keyed_group& group, const queue_stray&, const call_mark* mark) {
    return group.any_key(mark);
  }

  using basic_partition_actor<E, stream_sync>::basic_partition_actor;
  using basic_partition_actor<E, stream_sync>::on;

  stream_state on(const stream_sync& request) { return this->partition_.sync(request); }
  result<done> on(const E& event) {
    writer to{this->partition_.blank()};
    encode(to, event);
    return this->partition_.enqueue(hash_of(event), to.failure());
  }

 private:
  static std::uint32_t hash_of(const E& event) {
    if constexpr (keyed_event<E>) return order_hash(key_of(event));
    else return partition_schedule::no_key;
  }
};

template <request_event E>
inline constexpr bool is_queue_partition<partition_actor<E>> = true;

}  // namespace coppice::detail
