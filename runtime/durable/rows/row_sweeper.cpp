// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>

#include <coppice/actors/system.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/rows/store_session_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <deque>

namespace coppice::detail {

struct row_pass_due {};
struct erased_rows_due {};

class row_sweeper final : public actor<interleaved<erased_rows>, interleaved<erased_rows_due>,
                                       interleaved<row_pass_due>> {
 public:
  static constexpr const char* id = "coppice.rows";

  void started() { send_after(shortest_interval, row_pass_due{}); }

  void on(const erased_rows& x) {
    for (const collection_head& head : x.heads) {
      if (erased_.size() == max_hints) return;
      erased_.push_back(generation_prefix(collection_prefix(x.group + '/' + head.name), x.actor,
                                          head.generation));
      if (workers_ == max_workers) continue;
      ++workers_;
      send_after(milliseconds{0}, erased_rows_due{});
    }
  }

  task<> on(const erased_rows_due&) {
    try {
      while (!erased_.empty()) {
        const std::string prefix = std::move(erased_.front());
        erased_.pop_front();
        auto sweeping = sweep_first_generation(prefix, end_of_prefix(prefix));
        co_await sweeping;
      }
    } catch (const bad_result&) {
      erased_.clear();  // the store reports its own failures, and the next pass makes up for them
    }
    --workers_;
  }

  task<> on(const row_pass_due&) {
    milliseconds delay = pass_interval();
    try {
      auto dropping = drop_unused_indexes();
      co_await dropping;
      auto passing = continue_pass();
      co_await passing;
    } catch (const bad_result&) {
      delay = shortest_interval;
    }
    send_after(delay, row_pass_due{});
  }

 private:
  static constexpr milliseconds shortest_interval{10'000}, longest_interval{3'600'000};
  static constexpr std::size_t max_hints = 100'000, max_workers = 16;

  /// Holds the cursor of the pass, so that restarts continue it. Only nodes that know the same
  /// journals share it.
  std::string progress_key() const {
    std::uint64_t digest = 0;
    for (const auto& [name, types] : registry_.all_types())
      if (types.rows_of == collection_kind::journal) digest += route_hash(name);
    return "m:" + std::to_string(digest);
  }

  store_session connect() const { return {*cell_, longest_wait}; }

  milliseconds pass_interval() const {
    milliseconds interval = longest_interval;
    for (const std::string& group : registry_.inspectable_groups())
      if (const auto rows = registry_.rows_of(group))
        for (const declared_collection& x : rows->collections)
          if (x.max_age.count() > 0) interval = std::min(interval, x.max_age / 4);
    return std::max(interval, shortest_interval);
  }

  /// 0 while the clock is not trusted, which it must be before and after it is read.
  std::int64_t trusted_time() const {
    const bool was_trusted = may_expire(cell_->home());
    const std::int64_t now = wall_time(*this).time_since_epoch() / milliseconds{1};
    return was_trusted && may_expire(cell_->home()) ? now : 0;
  }

  /// Returns where to continue; empty: the range has no rows.
  task<std::string> sweep_first_generation(std::string from, std::string to) {
    const store_session session = connect();
    auto finding = session.read({{}, 1, from, to});
    auto page = co_await finding;
    if (page.rows.empty()) co_return std::string{};
    const auto place = row_place::of(page.rows.front().key);
    if (!place) co_return page.rows.front().key + '\0';
    to = end_of_prefix(place->prefix);

    auto opening = session.read({actor_record_key(place->group, place->actor)});
    const auto record = co_await opening;
    const auto head = head_in_record(record.value, place->name);
    if (!head) co_return to;
    const auto declared = registry_.rows_of(place->group);
    const collection_spec* const limits = declared ? declared->collection(place->name) : nullptr;
    const std::function expired = [&] {
      return count_expired(page.rows, place->generation, *head, limits, trusted_time());
    };
    for (bool has_more = expired() > 0; has_more;) {
      auto reading = session.read(
          {{}, rows_per_background_write, from, to, head->generation != place->generation});
      page = co_await reading;
      const std::size_t count = expired();
      if (count == 0) break;
      has_more = count == page.rows.size();
      page.rows.resize(count);
      from = page.rows.back().key;
      for (store::piece& row : page.rows) row.value.clear();
      auto deleting = session.write({place->prefix, 0, {}, false, std::move(page.rows)});
      co_await deleting;
    }
    co_return to;
  }

  /// Leaves the pass to another node if that has moved the cursor since the last call.
  task<> continue_pass() {
    constexpr int steps_per_write = 256;
    const store_session session = connect();
    auto opening = session.read({progress_key()});
    const auto progress = co_await opening;
    if (const auto seen = std::exchange(version_, progress.version);
        seen != 0 && seen != progress.version)
      co_return;
    const std::string root{collection_root};
    for (std::string cursor = std::max(progress.value, root); !cursor.empty();) {
      const tick since = cell_->now();
      int steps = 0;
      for (; steps < steps_per_write && !cursor.empty(); ++steps) {
        auto sweeping = sweep_first_generation(cursor, end_of_prefix(root));
        cursor = co_await sweeping;
      }
      if (steps < steps_per_write && version_ == 0) co_return;  // too short to be worth sharing
      auto saving = session.write({progress_key(), version_, std::max(cursor, root)});
      const std::uint64_t written = co_await saving;
      if (written == 0) co_return;
      version_ = written;
      // The pass takes about a fifth of the store's time. A node that stops waits for this.
      auto resting = pause(std::min(milliseconds{4 * (cell_->now() - since)}, milliseconds{500}));
      co_await resting;
    }
  }

  task<> drop_unused_indexes() {
    const store_session session = connect();
    const std::string root{index_root};
    for (std::string cursor = root;;) {
      auto finding = session.read({{}, 1, cursor, end_of_prefix(root), true});
      const auto found = co_await finding;
      if (found.rows.empty()) co_return;
      const auto [group, identity] = index_of_row(found.rows.front().key);
      cursor =
          std::max(end_of_prefix(index_prefix(group, identity)), found.rows.front().key + '\0');
      const auto declared = registry_.rows_of(group);
      if (!declared ||
          std::ranges::count(declared->indexes, identity, &declared_index::identity) > 0)
        continue;
      auto dropping = drop_if_stale(session, group, identity);
      co_await dropping;
    }
  }

  /// A build that has the index would have to fill it again anyway, and a fill stops this.
  task<> drop_if_stale(const store_session& session, std::string group, std::uint64_t identity) {
    auto opening = session.read(index_view::question(group, identity));
    const auto record = co_await opening;
    const index_view view{record, group, identity};
    if (view.status.marks == view.marks) co_return;
    std::string from = index_prefix(group, identity);
    const std::string to = end_of_prefix(from);
    for (std::uint64_t version = record.version;;) {
      auto reading = session.read({{}, rows_per_background_write, from, to, true});
      auto page = co_await reading;
      if (page.rows.empty()) co_return;
      from = page.rows.back().key;
      auto deleting = session.write({index_status_key(group, identity), version,
                                     row_value(index_status{}), false, std::move(page.rows)});
      version = co_await deleting;
      if (version == 0) co_return;
    }
  }

  const durable_registry& registry_ = durable_registry::of(cell_->home());
  std::deque<std::string> erased_;  ///< the prefixes of generations
  std::size_t workers_ = 0;
  std::uint64_t version_ = 0;  ///< of the cursor, as last seen
};

void start_row_sweeper(core& home) {
  durable_registry& registry = durable_registry::of(home);
  if (!registry.relay) return;
  std::call_once(registry.sweeper_started, [&registry] {
    registry.relay_home->spawn<row_sweeper>(
        {.id = row_sweeper::id, .capacity = lane::max_capacity});
  });
}

void sweep_soon(core& home, erased_rows which) noexcept {
  if (const cell_ptr sweeper = spawned(home, row_sweeper::id))
    sweeper->send(new event_node<erased_rows>(std::move(which)));
}

}  // namespace coppice::detail
