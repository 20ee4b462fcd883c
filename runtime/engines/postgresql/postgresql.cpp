// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/schema_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>
#include <coppice/runtime/engines/postgresql/timeline_private.hpp>

#include <algorithm>
#include <deque>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace coppice::store {

namespace pg {
namespace {

constexpr std::size_t max_batch_bytes = std::size_t{16} << 20, max_batch_changes = 500;
/// The server closes a connection that sends a message of 1 GiB.
constexpr std::size_t max_change_bytes = std::size_t{512} << 20;
/// Lower than for changes, because the size of the records is not known in advance.
constexpr std::size_t max_batch_reads = 64;

bool is_plain_update(const change& c) {
  return c.seen != 0 && !c.value.empty() && !c.confirms && c.pieces.empty();
}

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
  result<record> read(const look& l) override;
  result<std::vector<record>> read_together(std::span<const look> all) override;
  result<std::uint64_t> take_number() override;
  result<epoch> current_epoch() override;
  result<std::uint64_t> next_version() override;
  void sweep(std::uint64_t below) override;

 private:
  result<rows> apply(std::span<const change> all);
  result<rows> run_write(query q, confirm needed);
  result<void> check_identity();
  error replaced();

  server_options& options_;
  const cluster_scope cluster_;
  connection server_{stop, options_.timeout};
  std::string id_;
};

result<void> postgresql::open() {
  options_.timeout = std::max(options_.timeout, connection::default_timeout);
  if (auto connected = server_.open(options_); !connected) return connected;
  if (auto ready = ensure_tables(server_); !ready) return ready;
  if (options_.id.empty()) {
    const auto added = server_.transact(
        {{add_store, {cluster_.name, int8(store_mark::format), random_identity()}}});
    if (!added) return added.error();
  }
  const auto found = server_.transact({{find_store, {cluster_.name}}});
  if (!found) return found.error();
  const store_mark mark = mark_in(found->front());
  if (const std::string wrong = check_mark(mark, options_); !wrong.empty()) return failure(wrong);
  if (auto current = check_timeline(server_, options_); !current) return current;
  id_ = mark.id;
  if (auto readable = check_identity(); !readable) return readable.error();
  // A commit whose wait for the standby was cancelled is visible, but would be lost in a failover.
  // This commit waits until the standby has all earlier ones. Meanwhile its backend keeps the
  // cluster's row locked, so further attempts end by `lock_timeout` and leave no backend behind.
  if (auto replicated = take_number(); !replicated) return replicated.error();
  options_.id = id_;
  return {};
}

/// Also fails if the records cannot be read.
result<void> postgresql::check_identity() {
  const array no_keys{element::bytea, 0};
  const auto found =
      server_.transact({{read_records, {no_keys.bytes()}}, {find_store, {cluster_.name}}});
  if (!found) return found.error();
  if (mark_in(found->back()).id != id_) return replaced();
  return {};
}

error postgresql::replaced() {
  return server_.close(failure("the store of cluster '" + cluster_.name +
                               "' was restored or deleted; stop all nodes, then start them"));
}

/// Appends the cluster's name and the expected identity to the parameters of `q`.
result<rows> postgresql::run_write(query q, confirm needed) {
  q.parameters.insert(q.parameters.end(), {cluster_.name, id_});
  auto done = server_.transact({{lock_for_write, {cluster_.lock}}, std::move(q)}, needed);
  if (!done) return done.error();
  // Either all version checks failed, or the identity check did.
  if (done->back().count() == 0)
    if (auto same_store = check_identity(); !same_store) return same_store.error();
  return std::move(done->back());
}

result<rows> postgresql::apply(std::span<const change> all) {
  array keys{element::bytea, all.size()}, seen{element::bigint, all.size()},
      values{element::bytea, all.size()};
  for (const change& c : all) {
    keys.add(cluster_.prefix, c.key);
    seen.add(int8(c.seen));
    values.add(c.value);
  }
  if (std::all_of(all.begin(), all.end(), is_plain_update))
    return run_write({update_all, {keys.bytes(), seen.bytes(), values.bytes()}}, confirm::commit);

  array confirms{element::integer, all.size()};
  std::vector<std::pair<std::size_t, const piece*>> extra;
  for (std::size_t i = 0; i < all.size(); ++i) {
    confirms.add(int4(all[i].confirms));
    for (const piece* p : last_of_each(all[i].pieces)) extra.emplace_back(i + 1, p);
  }
  array parents{element::bigint, extra.size()}, row_keys{element::bytea, extra.size()},
      row_values{element::bytea, extra.size()};
  for (const auto& [parent, row] : extra) {
    parents.add(int8(parent));
    row_keys.add(cluster_.prefix, row->key);
    row_values.add(row->value);
  }
  return run_write({write_all,
                    {keys.bytes(), seen.bytes(), values.bytes(), confirms.bytes(), parents.bytes(),
                     row_keys.bytes(), row_values.bytes()}},
                   std::ranges::all_of(all, &change::confirms) ? confirm::reads : confirm::commit);
}

result<std::vector<written>> postgresql::write(std::span<const change> all) {
  for (const change& c : all)
    if (c.bytes() > max_change_bytes)
      return failure("a commit of " + std::to_string(c.bytes()) +
                         " bytes is too large; the limit is " + std::to_string(max_change_bytes),
                     errc::invalid);
  const auto done = apply(all);
  if (!done) return done.error();
  options_.timeout = connection::default_timeout;
  std::unordered_map<std::string_view, std::uint64_t> versions;
  for (int i = 0; i < done->count(); ++i)
    versions[done->bytes(i, 0).substr(cluster_.prefix.size())] = done->number(i, 1);
  std::vector<written> each(all.size());
  for (std::size_t i = 0; i < all.size(); ++i)
    if (const auto found = versions.find(all[i].key); found != versions.end())
      each[i].version = found->second;
  return each;
}

result<std::vector<record>> postgresql::read_together(std::span<const look> all) {
  // A scan of several rows may return a megabyte.
  constexpr std::size_t max_large_scans = 8;
  std::size_t count = 0;
  for (std::size_t large = 0;
       count < std::min(all.size(), max_batch_reads) && large < max_large_scans; ++count)
    large += all[count].most > 1 ? 1 : 0;
  all = all.first(count);
  array keys{element::bytea, all.size()};
  for (const look& l : all) keys.add(cluster_.prefix, l.key);
  std::vector<query> queries;
  queries.push_back({read_records, {keys.bytes()}});
  std::deque<std::string> parameters;
  const auto keep = [&](std::string bytes) -> const std::string& {
    return parameters.emplace_back(std::move(bytes));
  };
  for (const look& l : all)
    if (l.most > 0)
      queries.push_back({read_rows,
                         {keep(cluster_.prefix + l.from), keep(cluster_.prefix + l.to),
                          keep(int8(l.most)), keep(int4(l.keys_only)), keep(int8(max_row_bytes))}});
  queries.push_back({find_store, {cluster_.name}});
  const auto results = server_.transact(std::move(queries), confirm::reads);
  if (!results) return results.error();
  if (mark_in(results->back()).id != id_) return replaced();

  std::vector<record> records(all.size());
  auto found = results->begin();
  for (int i = 0; i < found->count(); ++i)
    records[found->number(i, 0) - 1] = {found->number(i, 1), std::string{found->bytes(i, 2)}};
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i].most > 0) records[i].rows = cluster_.records_in(*++found);
  return records;
}

result<record> postgresql::read(const look& l) {
  auto found = read_together({&l, 1});
  if (!found) return found.error();
  return std::move(found->front());
}

result<std::uint64_t> postgresql::take_number() {
  const auto done = server_.transact({{check_epoch, {cluster_.name, id_, random_identity()}},
                                      {next_number, {cluster_.name, id_}},
                                      {continue_epoch, {cluster_.name, id_}}},
                                     confirm::commit);
  if (!done) return done.error();
  const rows& next = (*done)[1];
  if (next.count() == 0) return replaced();
  return next.number(0, 0);
}

result<epoch> postgresql::current_epoch() {
  const auto found = server_.transact({{find_epoch, {cluster_.name, id_}}}, confirm::reads);
  if (!found) return found.error();
  const rows& row = found->front();
  if (row.count() == 0) return epoch{};
  return epoch{id_ + std::string{row.bytes(0, 1)}, row.number(0, 0) == 1};
}

result<std::uint64_t> postgresql::next_version() {
  const auto now = server_.transact({{read_clock}});
  if (!now) return now.error();
  return now->front().number(0, 0);
}

void postgresql::sweep(std::uint64_t below) {
  const std::string prefix = cluster_.prefix + std::string{actor_record_prefix};
  // The next sweep makes up for a failure.
  static_cast<void>(server_.transact(
      {{lock_for_write, {cluster_.lock}}, {drop_tombstones, {prefix, int8(below)}}}));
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
