// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/key_sweeper_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/key_sweep_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <deque>
#include <limits>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

struct key_shards_opened {
  using runtime_only = void;
  std::vector<store::address> each;
};
struct key_page_due {
  std::size_t shard = 0;
};
struct key_expiry_announced {
  tick delay = 0;
};
struct announced_key_due {};

class key_sweeper final
    : public actor<key_shards_opened, key_page_due, key_expiry_announced, announced_key_due> {
 public:
  static constexpr const char* actor_id = "coppice.keys";

  void on(const key_shards_opened& opened) {
    engines_ = opened.each;
    while (parts_.size() < engines_.size()) {
      shard_part& part = parts_.emplace_back(cell_->home(), parts_.size());
      const tick delay =
          std::min(key_sweep::shortest_interval_ms, context_.limits.background_interval_ms);
      part.job.due_at(cell_->now() + delay);
      read_after(part, delay);
    }
  }

  void on(const key_page_due& due) {
    shard_part& part = parts_[due.shard];
    part.next_read = 0;
    const std::uint32_t keys = part.job.begin_page(paced_job::writes);
    // It waits out an outage.
    ask(engines_[part.shard], part.sweep.question(conditions(), keys), longest_wait)
        .then([this, &part](const result<store::record>& found) {
          if (found) execute(part, part.sweep.take(found->rows, conditions()));
          else read_after(part, part.sweep.on_failure());
        });
  }

  void on(const key_expiry_announced& key) {
    send_after(milliseconds{key.delay}, announced_key_due{});
  }

  void on(const announced_key_due&) {
    background_work::of(cell_->home()).announced_expiry = std::numeric_limits<std::int64_t>::max();
    for (shard_part& part : parts_)
      if (part.next_read > cell_->now() + key_sweep::most_patience_ms)
        read_after(part, key_sweep::shortest_interval_ms);
  }

 private:
  struct shard_part {
    shard_part(core& home, std::size_t number)
        : shard(number),
          job(home, number, "idempotency_keys"),
          sweep(context_of(home).limits.background_interval_ms,
                static_cast<std::uint32_t>(route_hash(
                    std::to_string(durable_registry::of(home).last_unique_id + number)))) {}

    const std::size_t shard;
    paced_job job;
    key_sweep sweep;
    tick next_read = 0;  ///< 0: a page is in flight
    key_sweep::step step{};
    std::size_t unanswered = 0;  ///< of the step's reads or deletions
    bool has_failed = false;
  };

  key_sweep::conditions conditions() const {
    const std::int64_t wall = wall_time(*this).time_since_epoch() / milliseconds{1};
    return {cell_->now(), wall, may_expire(cell_->home()) || !context_.rules.check_clock_for_keys,
            durable_registry::has_other_writers(cell_->home())};
  }

  void read_after(shard_part& part, tick delay) {
    part.next_read = cell_->now() + delay;
    send_after(std::to_string(part.shard), milliseconds{delay}, key_page_due{part.shard});
  }

  void execute(shard_part& part, key_sweep::step step) {
    part.step = std::move(step);
    part.job.due_at(part.step.due);
    if (part.step.keys == 0) return read_after(part, part.step.wait);
    write_all(part, &key_sweeper::read_records);
  }

  void read_records(shard_part& part) {
    part.unanswered = part.step.records.size();
    if (part.unanswered == 0 || part.has_failed) return end_page(part);
    for (const std::string& listed : part.step.records)
      ask(engines_[part.shard], store::look{expiry_row{listed}.record()}, longest_wait)
          .then([this, &part, &listed](const result<store::record>& found) {
            if (found) part.sweep.sweep_record(listed, *found, part.step.deletions);
            else part.has_failed = true;
            if (--part.unanswered == 0) write_all(part, &key_sweeper::end_page);
          });
  }

  /// If an actor has written its record meanwhile, the next page has that record again.
  void write_all(shard_part& part, void (key_sweeper::*next)(shard_part&)) {
    part.unanswered = part.step.deletions.size();
    if (part.unanswered == 0) return (this->*next)(part);
    const bool is_for_records = next == &key_sweeper::end_page;
    for (store::change& each : std::exchange(part.step.deletions, {})) {
      const bool may_conflict = each.seen != 0;
      ask(engines_[part.shard], std::move(each), longest_wait)
          .then([=, this, &part](const result<store::written>& outcome) {
            if (!outcome && outcome.error().code() == errc::limit && is_for_records)
              part.sweep.skip_page();
            else if (!outcome || (outcome->version == 0 && !may_conflict)) part.has_failed = true;
            if (--part.unanswered == 0) (this->*next)(part);
          });
    }
  }

  void end_page(shard_part& part) {
    if (std::exchange(part.has_failed, false)) return read_after(part, part.sweep.on_failure());
    part.job.due_at(part.step.due_afterwards);
    read_after(part, std::max<tick>(part.step.wait, part.job.end_page(part.step.keys).count()));
  }

  const node_context& context_ = context_of(*cell_);
  std::vector<store::address> engines_;
  std::deque<shard_part> parts_;
};

void start_key_sweeper(coppice::system& home) {
  home.spawn<key_sweeper>({.id = key_sweeper::actor_id, .capacity = lane::max_capacity});
}

void sweep_keys_of(core& home, store::shard_set shards) {
  if (const cell_ptr sweeper = spawned(home, key_sweeper::actor_id))
    sweeper->send(new event_node<key_shards_opened>({std::move(shards.each)}));
}

void expect_key_expiry(core& home, std::int64_t now, std::int64_t expiry) {
  if (expiry - now >= key_sweep::longest_interval_ms) return;
  std::atomic<std::int64_t>& announced = background_work::of(home).announced_expiry;
  if (expiry >= announced) return;
  announced = expiry;
  if (const cell_ptr sweeper = spawned(home, key_sweeper::actor_id))
    sweeper->send(new event_node<key_expiry_announced>({expiry - now}));
}

}  // namespace coppice::detail
