// SPDX-License-Identifier: BSD-3-Clause
// The shell around `index_rules` and `index_fill`, which also answers the index's queries.
#include <coppice/actors/detail/health.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/epoch_stamp_private.hpp>
#include <coppice/runtime/durable/rows/index_fill_private.hpp>
#include <coppice/runtime/durable/rows/index_query_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/rows/index_states_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>
#include <coppice/runtime/durable/rows/store_session_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <functional>
#include <memory>
#include <random>

namespace coppice::detail {

struct index_check_due {
  std::size_t shard = 0;
  static constexpr auto priority = never_shed;
};

class index_actor final : public actor<interleaved<find_keys>, interleaved<count_keys>,
                                       interleaved<index_check_due>, interleaved<find_states>> {
 public:
  explicit index_actor(declared_index of) : index_(std::move(of)) {
    const index_rules rules{context_of(*cell_).nodes - 1, started_at_};
    for (std::size_t i = 0, count = registry_.shards().size(); i < count; ++i)
      parts_.push_back({i, index_.identity + i, rules});
    for (index_part& part : parts_) part.reason += location(part);
  }
  void started() {
    for (const index_part& part : parts_) check_after(part, milliseconds{0});
  }

  task<result<key_page>> on(const find_keys& query) {
    try {
      std::vector<row_scan> scans(parts_.size(), scan_for(query));
      const store_session session{*cell_, store_session::request_timeout};
      auto reading = read_if_complete(session, scans);
      co_await reading;
      row_scan scan = row_scan::merged(std::move(scans));
      key_page page;
      for (store::piece& row : scan.rows()) page.keys.push_back(std::move(row.value));
      page.next = token_after(scan, page.keys.size());
      co_return page;
    } catch (const bad_result& failure) {
      co_return failure.error();
    }
  }

  task<result<state_page>> on(const find_states& request) {
    try {
      std::vector<row_scan> scans(parts_.size(), scan_for(request.query));
      const store_session session{*cell_, store_session::request_timeout};
      auto scanning = read_if_complete(session, scans);
      co_await scanning;
      row_scan scan = row_scan::merged(std::move(scans));
      auto opening = read_removed_fields(session);
      removed_fields removed = co_await opening;
      index_states states{index_, request.query, scan.rows(), std::move(removed)};
      const std::function take = [&](std::size_t, const std::string& record) {
        if (const auto taken = states.take(record); !taken)
          throw_unreadable(scan.rows()[states.rows_taken()].value, taken.error().why()->what);
      };
      for (auto keys = states.records_to_read(); !keys.empty(); keys = states.records_to_read()) {
        auto reading = session.read_each(keys, take);
        co_await reading;
      }
      states.page().next = token_after(scan, states.rows_taken());
      co_return std::move(states.page());
    } catch (const bad_result& failure) {
      co_return failure.error();
    }
  }

  task<result<key_count>> on(const count_keys& query) {
    constexpr std::uint32_t rows_per_read = 10'000;
    if (query.limit < 1 || query.limit > count_keys::max_limit)
      co_return invalid_request("`limit` must be from 1 to 1000000");
    try {
      const auto range = rows_for_query(index_, {query.equal, query.from, query.to});
      const store_session session{*cell_, store_session::request_timeout};
      key_count total{0, true};
      std::vector<std::string> cursors(parts_.size(), range.first);
      while (total.has_more && total.count < query.limit) {
        std::vector<row_scan> scans;
        scans.reserve(cursors.size());
        for (const std::string& from : cursors)
          scans.emplace_back(from, range.second,
                             std::min(query.limit - total.count, rows_per_read));
        auto reading = read_if_complete(session, scans);
        co_await reading;
        total.has_more = std::ranges::any_of(scans, &row_scan::has_more);
        for (std::size_t i = 0; i < scans.size(); ++i) {
          total.count += static_cast<std::uint32_t>(scans[i].rows().size());
          cursors[i] = scans[i].has_more() ? scans[i].rows().back().key + '\0' : range.second;
        }
      }
      if (total.count > query.limit) total = {query.limit, true};
      co_return total;
    } catch (const bad_result& failure) {
      co_return failure.error();
    }
  }

  task<> on(const index_check_due& due) {
    index_part& part = parts_[due.shard];
    if (std::exchange(part.is_checking, true)) co_return;
    try {
      for (bool has_acted = true; has_acted;) {
        auto stepping = step(part);
        has_acted = co_await stepping;
      }
    } catch (const bad_result& failure) {
      if (failure.error().code() != errc::moved) part.failure = failure.error().message();
    }
    part.is_checking = false;
    const bool is_settled =
        part.reason.empty() && !durable_registry::has_other_writers(cell_->home());
    if (!is_settled)
      check_after(part, is_starting() && !part.reason.empty() ? starting_poll : poll);
  }

 private:
  using action = index_rules::action;
  using phase = index_status::phase;
  static constexpr milliseconds starting_poll{20}, poll{1'000};
  static constexpr tick unhealthy_after_ms = 6'000, progress_log_ms = 5'000;
  static constexpr const char* unchecked = "it has not been checked";

  /// The index on one shard, which is checked and filled independently of the others.
  struct index_part {
    std::size_t shard;
    std::uint64_t trust_id;  ///< for `index_witness`
    index_rules rules;
    bool is_checking = false;
    bool is_stale = false;  ///< its fill has to wait for the marks to stand still
    std::uint64_t version = 0;  ///< of the status
    tick written_at = 0;
    std::string reason = unchecked, failure{}, progress{};  ///< empty while it is complete
  };

  void check_after(const index_part& part, milliseconds delay) {
    send_after("check " + std::to_string(part.shard), delay, index_check_due{part.shard});
  }
  bool is_starting() const { return cell_->now() - started_at_ < index_rules::peer_wait_ms + 500; }
  index_witness::view peers(const index_part& part) const {
    return witness_.view_of(part.trust_id);
  }
  std::string location(const index_part& part) const {
    return parts_.size() == 1 ? "" : " on shard " + std::to_string(part.shard);
  }
  store::look status_question() const {
    return index_view::question(index_.group, index_.identity);
  }

  row_scan scan_for(const find_keys& query) const {
    static_assert(find_keys::max_limit == row_scan::max_limit);
    check_page_limit(query.limit).value();
    auto [from, to] = rows_for_query(index_, query);
    return {std::move(from), std::move(to), query.limit};
  }

  /// The `next` of a page that covers the first `count` rows of the scan.
  std::string token_after(row_scan& scan, std::size_t count) const {
    if (!scan.has_more() && count == scan.rows().size()) return {};
    return page_token(index_, scan.rows()[count - 1].key);
  }

  task<removed_fields> read_removed_fields(const store_session& session) {
    auto reading = session.read({removed_fields_key(index_.group)});
    const auto catalog = co_await reading;
    removed_fields removed;
    read_value(catalog.value, removed);
    co_return removed;
  }

  [[noreturn]] void throw_unreadable(const std::string& key, const std::string& why) {
    const std::string text = "the record of '" + key + "' cannot be read: " + why;
    registry_.note_unreadable(cell_->home(), index_.group, {key, text, cell_->now()});
    throw bad_result{error{errc::invalid, text, cell_->path()}};
  }

  /// On each shard, the same fill must be valid before and after its scan.
  task<> read_if_complete(const store_session& session, std::vector<row_scan>& scans) {
    for (std::vector<std::uint64_t> before = valid_fills_;;) {
      std::vector<row_scan> attempt = scans;
      if (!before.empty()) {
        auto reading = session.complete_on_shards(attempt);
        co_await reading;
      }
      auto checking = require_complete(session);
      co_await checking;
      if (std::exchange(before, valid_fills_) != valid_fills_) continue;
      scans = std::move(attempt);
      co_return;
    }
  }

  /// Right after the start a query waits, because a peer or a short fill is likely to settle it.
  task<> require_complete(const store_session& session) {
    constexpr int max_waiting = 500;  // leaves turns for the checks
    while (is_starting() && !reason_.empty() &&
           std::ranges::none_of(parts_, &index_part::is_stale) && waiting_queries_ < max_waiting) {
      auto waiting = pause(starting_poll);
      ++waiting_queries_;
      co_await waiting;
      --waiting_queries_;
    }
    std::vector<index_witness::view> before;
    before.reserve(parts_.size());
    for (const index_part& part : parts_) before.push_back(peers(part));
    auto reading =
        session.read_shards(std::vector(parts_.size(), std::optional{status_question()}));
    const auto records = co_await reading;
    valid_fills_.clear();
    for (const index_part& part : parts_) {
      const index_view stored{records[part.shard], index_.group, index_.identity};
      const std::string why = stored.why_incomplete(before[part.shard]);
      valid_fills_.push_back(stored.status.write);
      if (why.empty()) continue;
      valid_fills_.clear();
      if (part.reason.empty() && !part.is_checking) check_after(part, milliseconds{0});
      throw bad_result{retry_later("the index '" + index_.id + "' is incomplete" + location(part) +
                                   ": " + why + in_parentheses(stored.status.progress()))};
    }
  }

  /// The first part in which this text is not empty, or else the last part.
  const index_part& first_with(std::string index_part::*text) const {
    return *std::find_if(parts_.begin(), parts_.end() - 1,
                         [text](const index_part& x) { return !(x.*text).empty(); });
  }

  void publish(index_part& part, std::string why) {
    if (why.empty()) part.failure.clear();
    if (!part.failure.empty())
      why += "; the last attempt" + location(part) + " failed: " + part.failure;
    part.reason = std::move(why);
    const std::string& now = first_with(&index_part::reason).reason;
    if (now == reason_) return;
    reason_ = now;
    if (reason_.empty()) log(*this, "the index is complete");
    else log(*this, "the index refuses queries", {{"why", reason_}});
    complete_.value = reason_.empty() ? 1 : 0;
    unhealthy_from_ = reason_.empty()
                          ? health_signal::never
                          : std::min(unhealthy_from_, cell_->now() + unhealthy_after_ms);
    update_health();
  }

  /// Every node shows the progress of a fill, which the status carries.
  void publish_progress(index_part& part, const index_status& status) {
    part.progress = status.progress();
    if (!part.progress.empty()) part.progress += location(part);
    std::string now = first_with(&index_part::progress).progress;
    if (now == progress_) return;
    progress_ = std::move(now);
    update_health();
    if (progress_.empty() || cell_->now() < log_progress_at_) return;
    log_progress_at_ = cell_->now() + progress_log_ms;
    log(*this, "the index is being filled", {{"progress", progress_}});
  }

  /// The text of a signal is constant, so a new one replaces it.
  void update_health() {
    auto next = std::make_unique<health_signal>(
        cell_->home().health,
        health_signal::description{cell_->path(),
                                   "is an incomplete index" + in_parentheses(progress_)});
    next->raise(unhealthy_from_);
    incomplete_ = std::move(next);
  }
  static std::string in_parentheses(const std::string& text) {
    return text.empty() ? text : " (" + text + ')';
  }

  /// False: there is nothing more to do now.
  task<bool> step(index_part& part) {
    // The peers that use the index cannot pass their trust on, and a reset would interrupt them.
    if (context_of(*cell_).gives_way) co_return false;
    const store_session session = store_session::on_shard(*cell_, part.shard, longest_wait);
    const index_witness::view seen = peers(part);
    const tick asked_at = cell_->now();
    auto reading = session.read(status_question());
    const auto record = co_await reading;
    const index_view stored{record, index_.group, index_.identity};
    const bool is_shared = durable_registry::has_other_writers(cell_->home());
    part.version = record.version;
    part.is_stale = is_shared && stored.marks != stored.status.marks;
    publish(part, stored.why_incomplete(seen));
    publish_progress(part, stored.status);

    const action next = part.rules.next(stored, seen, is_shared, asked_at, cell_->now());
    if (next == action::wait) co_return false;
    if (next == action::fill) {
      auto filling = fill(session, part, stored, is_shared);
      co_await filling;
    } else if (next == action::reset) {
      auto resetting = reset_unless_stamped(session, part, stored);
      co_await resetting;
    }
    witness_.trust(part.trust_id);
    co_return true;
  }

  task<epoch_stamps> read_stamps(const store_session& session) {
    auto reading = session.read(epoch_stamps::question());
    const auto found = co_await reading;
    co_return epoch_stamps{found};
  }

  task<> reset_unless_stamped(const store_session& session, index_part& part,
                              const index_view& stored) {
    if (stored.is_filled()) {
      auto reading = read_stamps(session);
      const epoch_stamps stamps = co_await reading;
      if (stamps.is_current(stored.status.stamp)) co_return;
      const std::string why = epoch_stamps::why_not_current(stored.status.stamp);
      log(*this, "the index is compared with the records" + location(part) + " after a full stop",
          {{"why", why}});
    }
    auto writing = write_status(session, part, stored.after_reset());
    co_await writing;
  }

  /// Throws `moved` if another node has written it.
  task<> write_status(const store_session& session, index_part& part, index_status status,
                      std::vector<store::piece> rows = {}) {
    status.write = registry_.unique_id();
    const std::string key = index_status_key(index_.group, index_.identity),
                      value = row_value(status);
    auto writing = session.write({key, part.version, value, false, std::move(rows)});
    part.version = co_await writing;
    part.written_at = cell_->now();
    if (part.version != 0) co_return;
    auto reading = session.read({key});  // the store's client may have sent the change twice
    const auto found = co_await reading;
    if (found.value != value) throw bad_result{error{errc::moved}};
    part.version = found.version;
  }

  task<> fill(const store_session& session, index_part& part, const index_view& stored,
              bool is_shared) {
    index_status status{
        .now = phase::filling, .marks = stored.marks, .settled_marks = stored.status.settled_marks};
    auto claiming = write_status(session, part, status);
    co_await claiming;
    log_progress_at_ = cell_->now() + index_rules::heartbeat_ms;
    auto stamping = read_stamps(session);
    const epoch_stamps stamps = co_await stamping;
    auto opening = read_removed_fields(session);
    removed_fields removed = co_await opening;
    const node_context& node = context_of(*cell_);
    index_fill work{index_, std::move(removed), node.rules.recheck_filled_rows};
    paced_job job{cell_->home(), part.shard};
    try {
      while (!work.is_done()) {
        auto advancing = advance(session, part, work, job, status);
        co_await advancing;
      }
    } catch (const bad_result& failure) {
      if (failure.error().code() == errc::invalid)
        registry_.note_unreadable(cell_->home(), index_.group,
                                  {work.last_actor(), failure.error().why()->what, cell_->now()});
      throw;
    }
    status.now = phase::complete;
    status.stamp = stored.may_stamp(is_shared) ? stamps.current : 0;
    auto finishing = write_status(session, part, status);
    co_await finishing;
  }

  task<> advance(const store_session& session, index_part& part, index_fill& work, paced_job& job,
                 index_status status) {
    const tick since = cell_->now();
    job.due_at(cell_->now() - milliseconds{store::pacing::far_behind}.count());  // queries wait
    work.limit_pages(job.begin_page(work.is_repairing() ? paced_job::writes : paced_job::reads));
    auto question = work.question();
    std::size_t rows_read = 0;
    if (question) {
      auto reading = session.read(std::move(*question));
      const auto page = co_await reading;
      work.take(page.rows);
      rows_read = page.rows.size();
    }
    status.step = work.step_number();
    status.rows_read = work.rows_read_in_step();
    std::vector<store::piece> rows = work.take_writes();
    while (!rows.empty() || cell_->now() - part.written_at >= index_rules::heartbeat_ms) {
      const auto first =
          rows.end() - static_cast<std::ptrdiff_t>(std::min(rows.size(), job.rows_per_change()));
      std::vector<store::piece> some(std::move_iterator{first}, std::move_iterator{rows.end()});
      rows.erase(first, rows.end());
      auto writing = write_status(session, part, status, std::move(some));
      co_await writing;
      publish_progress(part, status);
    }
    if (!question) {
      // An actor that alternates between two values could otherwise stay in step with the repairs.
      const tick longest = std::min(4 * (cell_->now() - since + 1), index_rules::heartbeat_ms);
      auto waiting = pause(milliseconds{static_cast<tick>(random_()) % longest});
      co_await waiting;
    }
    std::vector<std::string> keys = work.begin_checks();
    if (auto scan = work.scan_for_checks()) {
      auto reading = session.read(std::move(*scan));
      const auto page = co_await reading;
      keys = work.check_scanned(page.rows);
    }
    const std::function check = [&work](std::size_t i, const std::string& x) { work.check(i, x); };
    auto checking = session.read_each(keys, check);
    co_await checking;
    if (const milliseconds rest = job.end_page(rows_read); rest.count() > 0) {
      auto resting = pause(rest);
      co_await resting;
    }
  }

  const declared_index index_;
  durable_registry& registry_ = durable_registry::of(cell_->home());
  index_witness& witness_ = context_of(*cell_).index_peers;
  const tick started_at_ = cell_->now();
  std::vector<index_part> parts_;  ///< by shard
  std::minstd_rand random_;
  int waiting_queries_ = 0;
  /// The `write` of each shard's status at the last query; empty: the index was incomplete.
  std::vector<std::uint64_t> valid_fills_;
  tick log_progress_at_ = 0, unhealthy_from_ = health_signal::never;
  std::string reason_ = unchecked, progress_;  ///< of the first part that has any
  std::unique_ptr<health_signal> incomplete_;
  metric_series& complete_ =
      cell_->home().metrics.own(metric_kind::gauge, "coppice_index_complete",
                                "Whether the index answers queries.", {{"index", index_.id}});
};

index_address add_index(children& to, const index_options& options, const ref<>& group,
                        index_spec spec) {
  cell& parent = *detail_ref::get(to.self());
  durable_registry& registry = durable_registry::of(parent.home());
  const auto before = registry.rows_at(group).value();
  const auto require = [&](bool holds, const char* rule) {
    if (!holds)
      throw bad_result{
          error{errc::invalid, "the index '" + options.id + "' " + rule, parent.path()}};
  };
  require(detail_ref::get(group)->parent() == &parent,
          "must be added by the builder that adds its group, before any of its actors runs");
  require(before->state->hash == spec.own->hash, "names another actor class than its group has");
  require(!before->collection(options.id), "needs another id than the group's journals and tables");
  require(options.since_version <= spec.version, "has a `since_version` above the state's version");

  // A record that lacks an appended field is indexed by its default value.
  std::string definition =
      before->group + '/' + options.id + '/' +
      std::to_string(options.since_version == 0 ? spec.version : options.since_version);
  for (const index_field& field : spec.fields)
    definition.append(1, '/').append(field.name.empty() ? std::to_string(field.position)
                                                        : std::string{field.name}) +=
        static_cast<char>(field.is);
  const std::uint64_t identity = route_hash(definition + spec.default_values);
  const declared_index added{std::move(spec), before->group, before->group + '/' + options.id,
                             identity, index_prefix(before->group, identity)};

  // A stop would wait for the fill, which any node can resume.
  const ref<find_keys, count_keys> at =
      to.add<index_actor>({.id = options.id, .shutdown = brutal_kill}, added);
  std::vector<declared_index> all = before->indexes;
  all.push_back(added);
  registry.declare_rows(std::shared_ptr<const group_rows>{new group_rows{
      before->group, before->state, before->writer, before->collections, std::move(all)}});
  registry.declare_index(added.id, at);
  start_row_sweeper(parent.home());
  return {at, added.fields, added.state_json};
}

}  // namespace coppice::detail
