// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/memory/memory_record_private.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace coppice::detail {

/// The states of a group with checkpoints: the shell around their `checkpoint_state`s. The group
/// talks to the store, so no actor waits for it, or is busy because of it.
class checkpointed_states final : public packed_states {
 public:
  explicit checkpointed_states(memory_setup from);
  ~checkpointed_states() override;

  void on_changed(memory_place& place) override;
  void on_released(memory_place& place, bool is_kept) override;
  void recover() override;
  void check(const std::string& key) override;
  void check_all() override;
  task<> flush() override;
  void cancel_flush() override;

 protected:
  void provide(memory_place& place) override;
  bool is_stored(const std::string& key) const override;
  void on_back(memory_place& place) override;
  void on_dropped(memory_place& place) override;
  checkpoint_lineage on_packed(memory_place& place, bool has_object) override;
  bool prefers(const std::string& key, packed_state& other) override;
  void on_unpacked(const std::shared_ptr<memory_place>& place, packed_state&& packed) override;

 private:
  /// A checkpoint that has not been written or read for this long is a problem in the status.
  static constexpr tick patience_ms = 5'000;

  struct entry {
    std::shared_ptr<memory_place> place;
    checkpoint_state rules;
    std::string record;  ///< its key in the store
    std::size_t shard = 0;
    std::uint64_t recoveries = 0;
    std::size_t bytes = 0;  ///< of its last record
    std::size_t weight = 0;  ///< its part of the shard's `in_flight`
    tick wakes_at = 0;  ///< its place in `wakes_`
    bool is_queued = false;  ///< in the shard's `ready`
    bool is_dropped = false;  ///< it only finishes its last write
  };
  using entry_ptr = std::shared_ptr<entry>;
  /// Each has its own window, so that a silent one does not delay the others.
  struct shard {
    store::address at;
    std::deque<entry_ptr> ready{};
    std::size_t in_flight = 0;
    std::string scan_from{};  ///< empty: no scan is due
    std::uint64_t scan = 0;  ///< its number
    tick scan_at = 0;  ///< zero: the last scan has not failed
    bool is_scanning = false;
  };
  struct alarm : waiting {
    auto make_awaiter() noexcept { return wait_awaiter{this}; }
    checkpointed_states* owner = nullptr;
  };

  entry_ptr find(const memory_place& place) const;
  entry_ptr add(std::shared_ptr<memory_place> place);
  void advance(const entry_ptr& e);
  void pump(std::size_t index);
  void wake_at(tick at);
  void on_alarm();
  void set_weight(entry& e, std::size_t weight);
  void finish(const entry_ptr& e);
  void fail(const entry_ptr& e, const error& why);
  bool is_flushed() const;
  void report_unsaved() const;

  void take_snapshot(const entry_ptr& e);
  void write(const entry_ptr& e, std::uint64_t id, result<std::string> value);
  void check_version(const entry_ptr& e);
  void send(const entry_ptr& e, store::change change);

  // checkpoint_loads.cpp
  void read(const entry_ptr& e, bool with_catalog = false);
  void on_record(const entry_ptr& e, const store::record& found, bool has_catalog);
  void on_unreadable(const entry_ptr& e, const error& why);
  void scan(std::size_t index);
  void on_scan_failed(shard& on, const error& why);

  durable_registry& registry_;
  const store::shard_set store_;
  const std::string id_;
  const schema_use use_;
  const std::shared_ptr<key_problems> failing_;
  std::unordered_map<std::string, entry_ptr> entries_;
  std::vector<shard> shards_;
  std::multimap<tick, std::weak_ptr<entry>> wakes_;
  alarm alarm_;
  alarm* flushed_ = nullptr;
  std::uint64_t finished_ = 0;  ///< steps
  bool is_flush_cancelled_ = false;
};

}  // namespace coppice::detail
