// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>

#include <coppice/actors/system.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/deletion_pages_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/rows/row_sweep_private.hpp>
#include <coppice/runtime/durable/rows/store_session_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <deque>
#include <list>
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
          const auto [journal, is_new] = aging_.try_emplace(x.id, cell_->home(), shard_);
          journal->second.max_age = x.max_age;
          if (is_new) send_after(capped(shortest_interval), age_pass_due{x.id});
        }
  }

  void on(const erased_rows& x) {
    for (const collection_head& head : x.heads) {
      if (erased_.size() == max_hints) return;
      erased_.push_back({generation_prefix(collection_prefix(x.group + '/' + head.name), x.actor,
                                           head.generation),
                         cell_->now() + capped(time_for_erasure).count()});
      if (erasure_.has_work()) continue;
      erasure_.due_at(erased_.front().due);
      send_after(milliseconds{0}, erased_rows_due{});
    }
  }

  task<> on(const erased_rows_due&) {
    try {
      while (!erased_.empty()) {
        erasure_.due_at(erased_.front().due);
        auto sweeping = sweep_oldest_erased();
        co_await sweeping;
        erased_at_once_ = std::min(2 * erased_at_once_, max_erased_at_once);
      }
      erasure_.nothing_due();
    } catch (const bad_result& failure) {
      // Rows that cannot be read must not hold up the others. The pass over all rows retries them.
      const errc code = failure.error().code();
      const bool may_recur = code == errc::invalid || code == errc::failed;
      if (may_recur && std::exchange(erased_at_once_, 1) == 1) erased_.pop_front();
      send_after(capped(shortest_interval), erased_rows_due{});  // the store reports its failures
    }
  }

  /// Finds what the hints and the appends have missed, so it is rarely needed.
  task<> on(const row_pass_due&) {
    milliseconds delay = longest_interval;
    begin_pass(all_rows_, delay);
    try {
      auto dropping = drop_unused_indexes();
      co_await dropping;
      auto passing = continue_pass(std::string{collection_root}, all_rows_key(), all_rows_, false);
      co_await passing;
      all_rows_.job.nothing_due();
    } catch (const bad_result&) {
      delay = shortest_interval;
    }
    send_after(capped(delay), row_pass_due{});
  }

  task<> on(const age_pass_due& due) {
    aging_journal& journal = aging_.at(due.journal);
    // A pass that may delete nothing would only keep other nodes from running theirs.
    if (oldest_deletable(cell_->home()) >= wall_ms() - journal.max_age.count()) {
      send_after(capped(shortest_interval), age_pass_due{due.journal});
      co_return;
    }
    milliseconds delay = std::clamp(journal.max_age / 4, shortest_interval, longest_interval);
    begin_pass(journal.pass, delay);
    try {
      const std::int64_t now = trusted_time();
      if (journal.may_have_expired(now)) {
        auto passing =
            continue_pass(collection_prefix(due.journal), "m:" + due.journal, journal.pass, true);
        const std::int64_t oldest = co_await passing;
        journal.swept_at = now;
        journal.oldest = std::min(oldest, now);
      }
      if (now != 0) journal.pass.job.nothing_due();
    } catch (const bad_result&) {
      delay = shortest_interval;
    }
    send_after(capped(delay), age_pass_due{due.journal});
  }

 private:
  static constexpr milliseconds shortest_interval{10'000}, longest_interval{3'600'000};
  static constexpr milliseconds time_for_erasure{60'000};
  static constexpr tick heartbeat_ms = 1'000;
  static constexpr std::size_t max_hints = 100'000, max_erased_at_once = 2'000;
  /// Most erased generations have few rows, and the first reads of many share a page.
  static constexpr std::uint32_t first_rows_of_erased = 8;

  /// A pass stores its position, so that restarts continue it and nodes do not repeat it.
  struct periodic_pass {
    paced_job job;
    std::uint64_t version = 0;  ///< of the stored position, as last seen
  };
  struct erased_generation {
    std::string prefix;
    tick due = 0;
  };
  /// Times are in milliseconds since 1970.
  struct aging_journal {
    aging_journal(core& home, std::size_t shard) : pass{{home, shard, "journal_entries"}} {}
    bool may_have_expired(std::int64_t now) const {
      return now != 0 && (now < swept_at || oldest < now - max_age.count());
    }
    milliseconds max_age{0};
    periodic_pass pass;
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

  std::int64_t wall_ms() const { return wall_time(*this).time_since_epoch() / milliseconds{1}; }

  /// 0 while the clock is not trusted, which it must be before and after it is read.
  std::int64_t trusted_time() const {
    const bool was_trusted = may_expire(cell_->home());
    const std::int64_t now = wall_ms();
    const bool is_trusted = was_trusted && may_expire(cell_->home());
    return is_trusted || !context_.rules.check_clock_for_entries ? now : 0;
  }

  /// Covers the rows that begin with `prefix`, from the key `from` on.
  row_sweep sweep_of(const std::string& prefix, const std::string& from, bool reads_ages,
                     std::uint32_t first_rows) const {
    const auto limits_of = [this](const row_place& place) {
      const auto declared = registry_.rows_of(place.group);
      const collection_spec* const x = declared ? declared->collection(place.name) : nullptr;
      return x ? row_sweep::limits{x->max_entries, x->max_age.count()} : row_sweep::limits{};
    };
    return row_sweep{{std::max(prefix, from), end_of_prefix(prefix), limits_of, reads_ages,
                      first_rows, context_.rules.sweep_one_generation,
                      oldest_deletable(cell_->home())}};
  }

  /// A pass is overdue when it has not ended within its interval, counted from its first attempt.
  void begin_pass(periodic_pass& pass, milliseconds interval) const {
    if (!pass.job.has_work()) pass.job.due_at(cell_->now() + capped(interval).count());
  }

  task<> end_page(paced_job& job, std::size_t rows) {
    const milliseconds rest = job.end_page(rows);
    if (rest.count() == 0) co_return;
    auto resting = pause(rest);
    co_await resting;
  }

  task<> sweep_oldest_erased() {
    const std::size_t count = std::min(erased_.size(), erased_at_once_);
    std::list<row_sweep> sweeps;
    for (std::size_t i = 0; i < count; ++i)
      sweeps.push_back(sweep_of(erased_[i].prefix, {}, false, first_rows_of_erased));
    deletion_pages deletions{erasure_.rows_per_change()};
    while (!sweeps.empty() || !deletions.empty()) {
      auto stepping = step(erasure_, sweeps, deletions, !sweeps.empty());
      co_await stepping;
      while (!sweeps.empty() && !sweeps.front().question()) sweeps.pop_front();
      if (!sweeps.empty()) erasure_.due_at(erased_[count - sweeps.size()].due);
    }
    erased_.erase(erased_.begin(), erased_.begin() + static_cast<std::ptrdiff_t>(count));
  }

  /// One page and its pause. With `may_read`, the sweeps read until their deletions fill a page.
  task<> step(paced_job& job, std::list<row_sweep>& sweeps, deletion_pages& deletions,
              bool may_read) {
    const bool reads = may_read && deletions.wants_more(job.page_rows(paced_job::writes));
    auto working = reads ? read_page(job, sweeps, deletions) : delete_page(job, deletions);
    const std::size_t rows = co_await working;
    auto resting = end_page(job, rows);
    co_await resting;
  }

  task<std::size_t> delete_page(paced_job& job, deletion_pages& deletions) const {
    const store_session session = connect();
    std::vector<store::change> page = deletions.take(job.begin_page(paced_job::writes));
    std::size_t rows = 0;
    for (const store::change& deletion : page) rows += deletion.pieces.size();
    auto deleting = session.write_all(std::move(page));
    co_await deleting;
    co_return rows;
  }

  /// Serves as many of the first sweeps as fit into the page.
  task<std::size_t> read_page(paced_job& job, std::list<row_sweep>& sweeps,
                              deletion_pages& deletions) const {
    const store_session session = connect();
    const std::uint32_t page_rows = job.begin_page(paced_job::reads);
    std::uint32_t rows_asked = 0;
    std::vector<row_sweep*> asking;
    std::vector<store::look> questions;
    for (auto sweep = sweeps.begin(); sweep != sweeps.end() && rows_asked < page_rows; ++sweep) {
      sweep->limit_pages(page_rows - rows_asked);
      auto question = sweep->question();
      if (!question) continue;
      rows_asked += question->most;
      asking.push_back(&*sweep);
      questions.push_back(std::move(*question));
    }
    auto reading = session.read_all(std::move(questions));
    auto replies = co_await reading;
    const std::int64_t now = trusted_time();
    std::size_t rows = 0;
    for (std::size_t i = 0; i < replies.size(); ++i) {
      rows += replies[i].rows.size();
      asking[i]->take(std::move(replies[i].rows), now);
      deletions.add(asking[i]->take_deletions());
    }
    // Many scans fill a page even if they find few rows, and only full pages grow.
    co_return asking.size() > 1 ? rows_asked : rows;
  }

  /// Leaves the pass to another node if that has moved the cursor since the last call. Returns
  /// `row_sweep::oldest_kept` if it has covered the whole prefix, and otherwise 0.
  task<std::int64_t> continue_pass(std::string prefix, std::string key, periodic_pass& pass,
                                   bool reads_ages) {
    const store_session session = connect();
    auto opening = session.read({key});
    const auto stored = co_await opening;
    if (const auto seen = std::exchange(pass.version, stored.version);
        seen != 0 && seen != stored.version)
      co_return 0;
    std::list<row_sweep> sweeps;
    const row_sweep& sweep = sweeps.emplace_back(
        sweep_of(prefix, stored.value, reads_ages, context_.limits.background_rows));
    deletion_pages deletions{pass.job.rows_per_change()};
    std::string position = std::max(prefix, stored.value);
    tick saved_at = cell_->now();
    for (bool is_done = false; !is_done;) {
      if (sweep.question() || !deletions.empty()) {
        // The cursor can only move past a batch whose deletions are all written.
        const bool may_read = deletions.empty() || !sweep.resume_point();
        auto stepping = step(pass.job, sweeps, deletions, may_read);
        co_await stepping;
      }
      const auto next = deletions.empty() ? sweep.resume_point() : std::nullopt;
      is_done = next && !sweep.question();
      if (next) position = is_done ? prefix : *next;
      // A short pass is not worth sharing. A long batch saves the same position again, so that
      // other nodes see that the pass is running.
      if (next ? is_done && pass.version == 0 : cell_->now() - saved_at < heartbeat_ms) continue;
      store::change cursor{key, pass.version, position};
      auto saving = session.write(std::move(cursor));
      const std::uint64_t written = co_await saving;
      if (written == 0) co_return 0;
      pass.version = written;
      saved_at = cell_->now();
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
    for (std::uint64_t version = record.version;;) {
      const auto page_rows = static_cast<std::uint32_t>(std::min<std::size_t>(
          all_rows_.job.begin_page(paced_job::writes), all_rows_.job.rows_per_change()));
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
      auto resting = end_page(all_rows_.job, page_rows);
      co_await resting;
    }
  }

  const std::size_t shard_;
  const node_context& context_ = context_of(*cell_);
  const durable_registry& registry_ = durable_registry::of(cell_->home());
  std::deque<erased_generation> erased_;
  /// Begins again at 1 after a failure, to find the generation that has caused it.
  std::size_t erased_at_once_ = max_erased_at_once;
  paced_job erasure_{cell_->home(), shard_, "erased_rows"};
  periodic_pass all_rows_{{cell_->home(), shard_, "unused_rows"}};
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
