// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>

#include <coppice/actors/system.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/rows/row_sweep_private.hpp>
#include <coppice/runtime/durable/rows/store_session_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <deque>
#include <map>

namespace coppice::detail {

struct rows_declared {};
struct row_pass_due {};
struct age_pass_due {
  std::string journal;  ///< its id
};
struct erased_rows_due {};

class row_sweeper final : public actor<interleaved<rows_declared>, interleaved<erased_rows>,
                                       interleaved<erased_rows_due>, interleaved<row_pass_due>,
                                       interleaved<age_pass_due>> {
 public:
  static std::string id_for(std::size_t shard) {
    return shard == 0 ? "coppice.rows" : "coppice.rows." + std::to_string(shard);
  }

  explicit row_sweeper(std::size_t shard) : shard_(shard) {}
  void started() { send_after(capped(shortest_interval), row_pass_due{}); }

  void on(const rows_declared&) {
    for (const std::string& group : registry_.inspectable_groups())
      if (const auto rows = registry_.rows_of(group))
        for (const declared_collection& x : rows->collections) {
          if (x.max_age.count() == 0) continue;
          const auto [journal, is_new] = aging_.try_emplace(x.id);
          journal->second.max_age = x.max_age;
          if (is_new) send_after(capped(shortest_interval), age_pass_due{x.id});
        }
  }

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
        row_sweep sweep = sweep_of(erased_.front(), {}, false);
        erased_.pop_front();
        while (sweep.question()) {
          auto stepping = step(sweep);
          co_await stepping;
        }
      }
    } catch (const bad_result&) {
      erased_.clear();  // the store reports its own failures, and the next pass makes up for them
    }
    --workers_;
  }

  /// Finds what the hints and the appends have missed, so it is rarely needed.
  task<> on(const row_pass_due&) {
    milliseconds delay = longest_interval;
    try {
      auto dropping = drop_unused_indexes();
      co_await dropping;
      auto passing = continue_pass(std::string{collection_root}, all_rows_key(), all_rows_, false);
      co_await passing;
    } catch (const bad_result&) {
      delay = shortest_interval;
    }
    send_after(capped(delay), row_pass_due{});
  }

  task<> on(const age_pass_due& due) {
    aging_journal& journal = aging_.at(due.journal);
    milliseconds delay = std::clamp(journal.max_age / 4, shortest_interval, longest_interval);
    try {
      if (const std::int64_t now = trusted_time(); journal.may_have_expired(now)) {
        auto passing =
            continue_pass(collection_prefix(due.journal), "m:" + due.journal, journal.cursor, true);
        const std::int64_t oldest = co_await passing;
        journal.swept_at = now;
        journal.oldest = std::min(oldest, now);
      }
    } catch (const bad_result&) {
      delay = shortest_interval;
    }
    send_after(capped(delay), age_pass_due{due.journal});
  }

 private:
  static constexpr milliseconds shortest_interval{10'000}, longest_interval{3'600'000};
  static constexpr std::size_t max_hints = 100'000, max_workers = 16;

  /// A pass stores its position, so that restarts continue it and nodes do not repeat it.
  struct stored_cursor {
    std::uint64_t version = 0;  ///< as last seen
  };
  /// Times are in milliseconds since 1970.
  struct aging_journal {
    bool may_have_expired(std::int64_t now) const {
      return now != 0 && (now < swept_at || oldest < now - max_age.count());
    }
    milliseconds max_age{0};
    stored_cursor cursor{};
    std::int64_t swept_at = 0, oldest = 0;  ///< the last pass has left no older entry
  };

  /// Only nodes that know the same journals share this cursor.
  std::string all_rows_key() const {
    std::uint64_t digest = 0;
    for (const auto& [name, types] : registry_.all_types())
      if (types.rows_of == collection_kind::journal) digest += route_hash(name);
    return "m:" + std::to_string(digest);
  }

  store_session connect() const { return store_session::on_shard(*cell_, shard_, longest_wait); }
  milliseconds capped(milliseconds interval) const {
    return std::min(interval, milliseconds{context_.limits.background_interval_ms});
  }

  /// 0 while the clock is not trusted, which it must be before and after it is read.
  std::int64_t trusted_time() const {
    const bool was_trusted = may_expire(cell_->home());
    const std::int64_t now = wall_time(*this).time_since_epoch() / milliseconds{1};
    const bool is_trusted = was_trusted && may_expire(cell_->home());
    return is_trusted || !context_.rules.check_clock_for_entries ? now : 0;
  }

  /// Covers the rows that begin with `prefix`, from the key `from` on.
  row_sweep sweep_of(const std::string& prefix, const std::string& from, bool reads_ages) const {
    const auto limits_of = [this](const row_place& place) {
      const auto declared = registry_.rows_of(place.group);
      const collection_spec* const x = declared ? declared->collection(place.name) : nullptr;
      return x ? row_sweep::limits{x->max_entries, x->max_age.count()} : row_sweep::limits{};
    };
    return row_sweep{{std::max(prefix, from), end_of_prefix(prefix), limits_of, reads_ages,
                      context_.limits.background_rows, context_.rules.sweep_one_generation}};
  }

  /// Returns the duration of its read.
  task<milliseconds> step(row_sweep& sweep) const {
    const store_session session = connect();
    const tick since = cell_->now();
    auto reading = session.read(*sweep.question());
    auto page = co_await reading;
    const milliseconds duration{cell_->now() - since};
    sweep.take(std::move(page.rows), trusted_time());
    std::vector<store::change> deletions = sweep.take_deletions();
    for (store::change& deletion : deletions) {
      auto deleting = session.write(std::move(deletion));
      co_await deleting;
    }
    co_return duration;
  }

  /// Leaves the pass to another node if that has moved the cursor since the last call. Returns
  /// `row_sweep::oldest_kept` if it has covered the whole prefix, and otherwise 0.
  task<std::int64_t> continue_pass(std::string prefix, std::string key, stored_cursor& cursor,
                                   bool reads_ages) {
    constexpr milliseconds shortest_rest{20}, longest_rest{500};
    const store_session session = connect();
    auto opening = session.read({key});
    const auto stored = co_await opening;
    if (const auto seen = std::exchange(cursor.version, stored.version);
        seen != 0 && seen != stored.version)
      co_return 0;
    row_sweep sweep = sweep_of(prefix, stored.value, reads_ages);
    milliseconds rest{0};
    for (bool is_done = false; !is_done;) {
      if (sweep.question()) {
        const bool is_searching = !sweep.is_deleting();
        auto stepping = step(sweep);
        const milliseconds duration = co_await stepping;
        if (is_searching) rest += 4 * duration;  // a search takes a fifth of the store's time
      }
      is_done = !sweep.question();
      // A pass of one batch is too short to be worth sharing.
      if (const auto next = sweep.resume_point(); next && (!is_done || cursor.version != 0)) {
        store::change position{key, cursor.version, is_done ? prefix : *next};
        auto saving = session.write(std::move(position));
        const std::uint64_t written = co_await saving;
        if (written == 0) co_return 0;
        cursor.version = written;
      }
      if (is_done || rest < shortest_rest) continue;
      auto resting = pause(std::min(std::exchange(rest, {}), longest_rest));  // a stop waits for it
      co_await resting;
    }
    co_return stored.value <= prefix ? sweep.oldest_kept() : 0;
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
    const bool is_guarded = context_.rules.drop_only_stale_indexes;
    if (is_guarded && view.status.marks == view.marks) co_return;
    std::string from = index_prefix(group, identity);
    const std::string to = end_of_prefix(from);
    const std::uint32_t page_rows =
        std::min(rows_per_background_write, context_.limits.background_rows);
    for (std::uint64_t version = record.version;;) {
      auto reading = session.read({{}, page_rows, from, to, true});
      auto page = co_await reading;
      if (page.rows.empty()) co_return;
      from = page.rows.back().key;
      store::change deletion{index_status_key(group, identity), version, row_value(index_status{}),
                             false, std::move(page.rows)};
      if (!is_guarded) deletion = catalog_change(std::move(deletion.pieces));
      auto deleting = session.write(std::move(deletion));
      version = co_await deleting;
      if (version == 0) co_return;
    }
  }

  const std::size_t shard_;
  const node_context& context_ = context_of(*cell_);
  const durable_registry& registry_ = durable_registry::of(cell_->home());
  std::deque<std::string> erased_;  ///< the prefixes of generations
  std::size_t workers_ = 0;
  stored_cursor all_rows_;
  std::map<std::string, aging_journal> aging_;  ///< by id
};

void start_row_sweeper(core& home) {
  durable_registry& registry = durable_registry::of(home);
  if (!registry.relay) return;
  const std::size_t shards = registry.sharded ? registry.sharded->size() : 1;
  std::call_once(registry.sweeper_started, [&registry, shards] {
    for (std::size_t i = 0; i < shards; ++i)
      registry.relay_home->spawn<row_sweeper>(
          {.id = row_sweeper::id_for(i), .capacity = lane::max_capacity}, i);
  });
  for (std::size_t i = 0; i < shards; ++i)
    if (const cell_ptr sweeper = spawned(home, row_sweeper::id_for(i)))
      sweeper->send(new event_node<rows_declared>({}));
}

void sweep_soon(core& home, erased_rows which) noexcept {
  const auto& shards = durable_registry::of(home).sharded;
  const std::size_t shard =
      shards ? shards->index_of(actor_record_key(which.group, which.actor)) : 0;
  if (const cell_ptr sweeper = spawned(home, row_sweeper::id_for(shard)))
    sweeper->send(new event_node<erased_rows>(std::move(which)));
}

}  // namespace coppice::detail
