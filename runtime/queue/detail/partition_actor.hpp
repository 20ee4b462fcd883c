// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/detail/partition.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

namespace coppice::detail {

/// One of a queue's 32 partitions. They are the actors of a keyed group, so each is served by one
/// node and fails over to another.
template <request_event E>
class partition_actor final : public durable<partition_state, E, queue_call, resume_partition,
                                             check_partition, queue_stray> {
 public:
  static constexpr std::uint32_t always = queue_lanes;
  using look_around = check_partition;

  /// Events with the same key go to the same partition, which preserves their order.
  static std::string key_for(keyed_group& group, const E& event, const call_mark* mark) {
    if constexpr (keyed_event<E>) return std::to_string(route_hash(key_of(event)) % always);
    else return group.any_key(mark);
  }

  static std::string key_for(keyed_group& group, const queue_stray&, const call_mark* mark) {
    return group.any_key(mark);
  }

  explicit partition_actor(const std::shared_ptr<delivery_limiter>& limiter)
      : partition_(*this, this->keeper_, this->state_, limiter) {}

  result<done> on(const E& event) {
    writer to{partition_.blank()};
    encode(to, event);
    return partition_.enqueue(hash_of(event), to.failure());
  }
  result<done> on(const queue_stray& event) { return partition_.enqueue(event); }
  task<result<queue_report>> on(const queue_call& call) {
    queue_report report;
    for (auto question = partition_.question(call); question;) {
      auto asked = this->ask(this->keeper_.store_address(), *question, reading_time);
      const auto found = co_await asked;
      if (!found) co_return found.error();
      question = partition_.read(call, *found, std::move(*question), report);
      if (!question) break;
      auto saved = this->save_so_far();  // one commit cannot hold all dead letters
      co_await saved;
    }
    while (partition_.drop_some(call, report)) {
      auto saved = this->save_so_far();
      co_await saved;
    }
    partition_.answer(call, report);
    co_return report;
  }
  void on(const resume_partition&) { partition_.dispatch(); }
  /// Triggers a version check of the record.
  void on(const check_partition&) { this->keeper_.defer(new deferred_check); }

  task<> started() {
    while (auto question = partition_.next_question()) {
      auto asked =
          this->actor_base::ask(this->keeper_.store_address(), std::move(*question), reading_time);
      const auto rows = co_await asked;
      partition_.take_rows(rows.value());
    }
    partition_.open();
  }
  task<> stopping(const exit_reason&) {
    partition_.close();
    while (partition_.is_busy()) {
      auto short_pause = this->pause(std::chrono::milliseconds{5});
      co_await short_pause;
      this->keeper_.defer(new deferred_check);  // stops it if another node took over
      auto saved = this->save_so_far();  // it may be killed before the last delivery ends
      co_await saved;
    }
    partition_.mark_clean_shutdown();
  }

 private:
  static constexpr std::chrono::milliseconds reading_time{5'000};

  static std::uint32_t hash_of(const E& event) {
    if constexpr (keyed_event<E>)
      return static_cast<std::uint32_t>(route_hash(key_of(event)) >> 32) | 1;
    else return partition_schedule::no_key;
  }

  partition partition_;
};

template <request_event E>
inline constexpr bool is_queue_partition<partition_actor<E>> = true;

}  // namespace coppice::detail
