// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/host_resolver_private.hpp>
#include <coppice/runtime/engines/postgresql/read_batch_private.hpp>
#include <coppice/runtime/engines/postgresql/schema_private.hpp>
#include <coppice/runtime/engines/postgresql/store_location_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>
#include <coppice/runtime/engines/postgresql/timeline_private.hpp>
#include <coppice/runtime/engines/postgresql/usage_statements_private.hpp>
#include <coppice/runtime/engines/postgresql/write_batch_private.hpp>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace coppice::store {

namespace pg {
namespace {

constexpr std::size_t max_batch_bytes = std::size_t{16} << 20, max_batch_changes = 500;
/// The server closes a connection that sends a message of 1 GiB.
constexpr std::size_t max_change_bytes = std::size_t{512} << 20;
constexpr std::size_t max_batch_reads = 256;

/// How long a write waits for a locked row, while all other requests of the node wait behind it.
/// The usual wait outlasts another node's commit. Once that has expired, the batcher searches for
/// the locked changes and retries them, and each of those attempts must fail quickly.
class row_lock_wait {
 public:
  std::string milliseconds() const { return int8(is_recent(clock::now()) ? 1 : 100); }
  /// Returns true once, when waits have kept expiring for so long that an operator should know.
  bool expired() {
    const auto now = clock::now();
    if (!is_recent(now)) warn_at_ = now + 2 * memory;
    last_ = now;
    if (now < warn_at_) return false;
    warn_at_ = clock::time_point::max();
    return true;
  }

 private:
  using clock = std::chrono::steady_clock;
  /// Exceeds the batcher's longest pause between attempts.
  static constexpr std::chrono::seconds memory{1};

  bool is_recent(clock::time_point now) const { return last_ && now - *last_ < memory; }

  std::optional<clock::time_point> last_;
  clock::time_point warn_at_{};
};

/// The records of one cluster, over one connection. Every request checks the store's identity,
/// because a connection can outlive a restore.
class postgresql final : public database {
 public:
  explicit postgresql(server_options& to) : options_(to), cluster_(to.cluster) { stop = to.stop; }

  result<void> open();

  const std::string& id() const noexcept override { return id_; }
  result<std::vector<written>> write(std::span<const change> all) override;
  std::size_t max_changes_per_write(std::span<const change> all) const override {
    return without_repeats(all.first(std::min(all.size(), max_batch_changes)), max_batch_bytes);
  }
  bool has_costly_commits() const noexcept override { return server_.needs_standby(); }
  result<record> read(const look& l) override;
  result<std::vector<record>> read_together(std::span<const look> all) override;
  result<batch_outcome> write_and_read(std::span<const change> changes,
                                       std::span<const look> looks) override;
  result<std::uint64_t> take_number() override;
  result<std::uint64_t> next_version() override;
  bool sweep(std::uint64_t below, std::uint32_t most) override;

 private:
  result<store_mark> find_or_create();
  result<void> check_identity();
  query identity_query() const { return {find_store_as_reader, {cluster_.lock, cluster_.name}}; }
  error replaced();
  error failed_write(error why);

  server_options& options_;
  const cluster_scope cluster_;
  connection server_{stop, options_.timeout};
  std::string id_;
  row_lock_wait row_wait_;
  /// Grows while the scans are small. The server also executes those that do not fit into its
/// reply.
  std::size_t reads_per_batch_ = read_batch::max_scan_bytes / max_row_bytes;
};

result<void> postgresql::open() {
  options_.timeout = std::max(options_.timeout, connection::default_timeout);
  if (!options_.resolver) options_.resolver = std::make_shared<host_resolver>();
  if (auto connected = server_.open(options_); !connected) return connected;
  const auto mark = find_or_create();
  if (!mark) return mark.error();
  if (const std::string wrong = check_mark(*mark, options_); !wrong.empty()) return failure(wrong);
  if (auto current = check_timeline(server_, options_); !current) return current;
  if (auto upgraded = upgrade_tables(server_); !upgraded) return upgraded;
  id_ = mark->id;
  if (!server_.is_pooled())
    if (auto announced = server_.transact({{announce_session, {cluster_.lock}}}); !announced)
      return announced.error();
  if (auto readable = check_identity(); !readable) return readable.error();
  // A commit whose wait for the standby was cancelled is visible, but would be lost in a failover.
  // This commit waits until the standby has all earlier ones. Meanwhile its backend keeps the
  // cluster's row locked, so further attempts end by `lock_timeout` and leave no backend behind.
  if (auto replicated = take_number(); !replicated) return replicated.error();
  options_.id = id_;
  return {};
}

/// A node that knows its store creates nothing, because a dump may be about to be restored here.
result<store_mark> postgresql::find_or_create() {
  const auto here = locate_store(server_, cluster_.name);
  if (!here) return here.error();
  if (!here->mark.id.empty()) return here->mark;
  const auto warning = check_other_schemas(server_, *here);
  if (!warning) return warning.error();
  if (!options_.id.empty())
    return failure(here->describe_absence() + "; " + check_mark(here->mark, options_));
  if (auto ready = ensure_tables(server_); !ready) return ready.error();
  const auto added =
      server_.transact({{add_store, {cluster_.name, int8(store_mark::format), random_identity()}},
                        {find_store, {cluster_.name}}});
  if (!added) return added.error();
  if (added->front().count() > 0 && options_.warn) options_.warn(*warning);
  return mark_in(added->back());
}

/// Also fails if the records cannot be read.
result<void> postgresql::check_identity() {
  const array no_keys{element::bytea, 0};
  const auto found = server_.transact({{read_records, {no_keys.bytes()}}, identity_query()});
  if (!found) return found.error();
  if (mark_in(found->back()).id != id_) return replaced();
  return {};
}

error postgresql::replaced() {
  return server_.close(failure("the store of cluster '" + cluster_.name +
                               "' was restored or deleted; stop all nodes, then start them"));
}

error postgresql::failed_write(error why) {
  if (why.code() == errc::later && row_wait_.expired() && options_.warn)
    options_.warn(std::string{failure_prefix} +
                  "another transaction keeps rows of coppice_records locked, so their keys wait; "
                  "look in pg_stat_activity for a transaction that stays open");
  return why;
}

result<batch_outcome> postgresql::write_and_read(std::span<const change> changes,
                                                 std::span<const look> looks) {
  for (const change& c : changes)
    if (c.bytes() > max_change_bytes)
      return failure("a commit of " + std::to_string(c.bytes()) +
                         " bytes is too large; the limit is " + std::to_string(max_change_bytes),
                     errc::invalid);
  const write_batch writes{cluster_, changes};
  const read_batch reads{cluster_, looks.first(std::min(looks.size(), reads_per_batch_))};
  std::vector<query> read_queries;
  reads.add_queries(read_queries);
  if (!looks.empty() || changes.empty()) read_queries.push_back(identity_query());
  const std::size_t first_read = changes.empty() ? 0 : 2;
  const bool only_reads = std::ranges::all_of(changes, &change::confirms);
  const std::string row_wait = row_wait_.milliseconds();
  const auto results = [&] {
    if (changes.empty()) return server_.transact(std::move(read_queries), confirm::reads);
    return server_.transact({{lock_for_write, {cluster_.lock, row_wait}}, writes.as_query(id_)},
                            only_reads ? confirm::reads : confirm::commit, std::move(read_queries));
  }();
  if (!results) return failed_write(results.error());

  batch_outcome done;
  if (results->size() > first_read) {
    if (mark_in(results->back()).id != id_) return replaced();
    done.records = reads.records(std::span{*results}.subspan(first_read));
    if (done.records.size() < reads.size()) reads_per_batch_ = done.records.size();
    else if (reads.size() == reads_per_batch_)
      reads_per_batch_ = std::min(2 * reads_per_batch_, max_batch_reads);
  }
  if (changes.empty()) return done;
  // Without a row, either all version checks failed, or the check of the identity did.
  const rows& passed = (*results)[first_read - 1];
  if (passed.count() == 0 && results->size() == first_read)
    if (auto same_store = check_identity(); !same_store) return same_store.error();
  options_.timeout = connection::default_timeout;
  done.changes = writes.outcomes(passed);
  return done;
}

result<std::vector<written>> postgresql::write(std::span<const change> all) {
  auto done = write_and_read(all, {});
  if (!done) return done.error();
  return std::move(done->changes);
}

result<std::vector<record>> postgresql::read_together(std::span<const look> all) {
  auto done = write_and_read({}, all);
  if (!done) return done.error();
  return std::move(done->records);
}

result<record> postgresql::read(const look& l) {
  auto found = read_together({&l, 1});
  if (!found) return found.error();
  return std::move(found->front());
}

result<std::uint64_t> postgresql::take_number() {
  const auto done = server_.transact({{next_number, {cluster_.name, id_}}}, confirm::commit);
  if (!done) return done.error();
  const rows& next = done->front();
  if (next.count() == 0) return replaced();
  return next.number(0, 0);
}

result<std::uint64_t> postgresql::next_version() {
  const auto now = server_.transact({{read_clock}});
  if (!now) return now.error();
  return now->front().number(0, 0);
}

bool postgresql::sweep(std::uint64_t below, std::uint32_t) {
  const std::string prefix = cluster_.prefix + std::string{actor_record_prefix};
  // The next sweep makes up for a failure.
  static_cast<void>(server_.transact({{lock_for_write, {cluster_.lock, row_wait_.milliseconds()}},
                                      {drop_tombstones, {prefix, int8(below)}}}));
  return false;
}

}  // namespace
}  // namespace pg

result<std::unique_ptr<database>> open_postgresql(server_options& to) {
  auto made = std::make_unique<pg::postgresql>(to);
  const auto opened = made->open();
  if (opened) return std::unique_ptr<database>{std::move(made)};
  if (opened.error().code() == errc::limit) return opened.error();
  return error{errc::unreachable, opened.error().why()->what};
}

}  // namespace coppice::store
