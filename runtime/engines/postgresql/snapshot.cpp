// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/schema_private.hpp>
#include <coppice/runtime/engines/postgresql/shard_statements_private.hpp>
#include <coppice/runtime/engines/postgresql/store_location_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>
#include <coppice/runtime/store/shards/label_private.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

namespace coppice::store {

namespace pg {
namespace {

constexpr std::size_t max_page_bytes = std::size_t{4} << 20, max_page_rows = 8'192;
constexpr std::chrono::seconds setup_timeout{15};
constexpr std::chrono::minutes page_timeout{5};
/// For a statement that visits all records of the cluster.
constexpr std::chrono::hours scan_timeout{1};

/// A connection for one transaction of many round trips, each with its own time limit.
class long_transaction {
 public:
  explicit long_transaction(const server_options& to) : server_(to.stop, timeout_) {}
  /// A pooler discards its backend if the client disconnects inside a transaction.
  ~long_transaction() {
    timeout_ = connection::default_timeout;
    server_.abandon_transaction();
  }

  connection& server() noexcept { return server_; }
  /// Returns the result of the last query. After an error all further calls fail.
  result<rows> run(std::chrono::milliseconds timeout, const std::vector<query>& queries) {
    timeout_ = timeout;
    auto results = server_.execute(queries);
    if (!results) return server_.close(results.error());
    return std::move(results->back());
  }

 private:
  std::chrono::milliseconds timeout_ = setup_timeout;
  connection server_;
};

/// Pages through the records in key order, in one REPEATABLE READ transaction.
class backup_reader final : public snapshot_reader {
 public:
  explicit backup_reader(const server_options& to) : cluster_(to.cluster), transaction_(to) {}

  result<void> connect(const server_options& to);
  /// Follows `connect`, and fixes the snapshot.
  result<void> begin(const server_options& to);
  /// Follows `begin`. Fails unless the snapshot is that of a current primary.
  result<void> check_primary();
  long_transaction& transaction() noexcept { return transaction_; }

  const std::string& id() const noexcept override { return id_; }
  std::uint64_t last_number() const noexcept override { return last_number_; }
  result<std::uint64_t> estimate_size() override;
  result<std::vector<piece>> next() override;

 private:
  error no_store() const {
    return failure("the database has no store of cluster '" + cluster_.name + '\'',
                   errc::not_found);
  }

  const cluster_scope cluster_;
  long_transaction transaction_;
  std::string id_;
  std::uint64_t last_number_ = 0;
  std::string next_key_ = cluster_.prefix;
  std::size_t page_rows_ = max_page_rows;
};

result<void> backup_reader::connect(const server_options& to) {
  connection& server = transaction_.server();
  if (auto connected = server.open(to, purpose::read); !connected) return connected;
  const auto here = locate_store(server, cluster_.name);
  if (!here) return here.error();
  if (!here->mark.id.empty()) return {};
  if (const auto checked = check_other_schemas(server, *here); !checked) return checked.error();
  return no_store();
}

result<void> backup_reader::begin(const server_options& to) {
  const auto found =
      transaction_.run(setup_timeout, {{begin_snapshot},
                                       {wait_longer_for_locks},
                                       {pin_tables},
                                       {apply_settings, {for_transaction, no_time_limit}},
                                       {allow_long_transaction},
                                       {find_store, {cluster_.name}}});
  if (!found) return found.error();
  if (found->count() == 0) return no_store();
  const store_mark mark = mark_in(*found);
  id_ = mark.id;
  last_number_ = found->number(0, 2);
  const bool is_shard = shard_label::in(to.id).has_value();
  const std::string wrong = check_mark(mark, is_shard ? to : server_options{});
  if (!wrong.empty()) return failure(wrong, is_shard ? errc::unreachable : errc::invalid);
  return {};
}

/// A pooler may have given the transaction to another server than the one that was probed.
result<void> backup_reader::check_primary() {
  const auto role = transaction_.run(setup_timeout, {{read_role}});
  if (!role) return role.error();
  if (role->number(0, 0) != 0)
    return failure("the server is a read-only standby, and not the primary");
  return transaction_.server().await_standby();
}

result<std::uint64_t> backup_reader::estimate_size() {
  const auto counted =
      transaction_.run(scan_timeout, {{count_records, {cluster_.prefix, cluster_.end}}});
  if (!counted) return counted.error();
  return counted->number(0, 0);
}

result<std::vector<piece>> backup_reader::next() {
  const auto found = transaction_.run(
      page_timeout,
      {{read_rows, {next_key_, cluster_.end, int8(page_rows_), int4(0), int8(max_page_bytes)}}});
  if (!found) return found.error();
  std::vector<piece> page = cluster_.records_in(*found);
  if (page.empty()) return page;
  next_key_ = cluster_.prefix + page.back().key + '\0';
  // The server visits all requested rows, even if only a few large ones fit into the page.
  page_rows_ = std::min(2 * page.size(), max_page_rows);
  return page;
}

/// Takes the lock that all writers share, on a second connection. The reader's own transaction
/// would fix its snapshot before it has the lock, and could not release it.
class lock_hold final : public snapshot_hold {
 public:
  explicit lock_hold(const server_options& to)
      : options_(to), reader_(std::make_unique<backup_reader>(to)), lock_(to) {}

  result<void> prepare() {
    if (auto connected = reader_->connect(options_); !connected) return connected;
    return lock_.server().open(options_, purpose::read);
  }

  result<void> begin() override {
    const auto locked = lock_.run(
        setup_timeout, {{begin_read_committed},
                        {apply_settings, {for_transaction, no_time_limit}},
                        {limit_hold, {int8(max_wait.count()), int8(max_duration.count())}},
                        {lock_for_restore, {cluster_scope{options_.cluster}.lock}},
                        {read_server_start}});
    if (!locked) return locked.error();
    server_start_ = locked->number(0, 0);
    if (auto fixed = reader_->begin(options_); !fixed) return lock_.server().close(fixed.error());
    return {};
  }

  result<std::unique_ptr<snapshot_reader>> end() override {
    if (const auto released = lock_.run(setup_timeout, {{commit_transaction}}); !released)
      return error{errc::timeout,
                   "the hold on the writers has ended too early: " + released.error().why()->what};
    const auto start = reader_->transaction().run(setup_timeout, {{read_server_start}});
    if (!start) return start.error();
    if (start->number(0, 0) != server_start_) return failure("the primary has changed");
    if (auto confirmed = reader_->check_primary(); !confirmed) return confirmed.error();
    return std::unique_ptr<snapshot_reader>{std::move(reader_)};
  }

 private:
  const server_options& options_;
  std::unique_ptr<backup_reader> reader_;
  long_transaction lock_;
  std::uint64_t server_start_ = 0;
};

/// Replaces the records in one transaction, which blocks only this cluster's writers.
class restore_writer final : public snapshot_writer {
 public:
  restore_writer(const server_options& to, const store_mark& mark)
      : cluster_(to.cluster), id_(mark.id), format_(int8(mark.written_as)), transaction_(to) {}

  /// A shard replaces only the store with the identity `to.id`.
  result<void> open(const server_options& to);

  result<void> add(std::span<const piece> records) override;
  result<void> commit(std::uint64_t last_number) override;

 private:
  result<void> check_target();
  result<void> insert(std::span<const piece> page);

  const cluster_scope cluster_;
  const std::string id_, format_;
  long_transaction transaction_;
  std::uint64_t version_ = 0, added_ = 0;
};

result<void> restore_writer::open(const server_options& to) {
  if (auto connected = transaction_.server().open(to); !connected) return connected;
  if (auto usable = check_target(); !usable) return usable;
  // Writing the cluster's row first makes a node that starts now wait for the new identity.
  const bool is_shard = format_ == int8(store_mark::shard_format);
  const std::string no_number = int8(0);
  const query claim = is_shard ? query{relabel_store, {cluster_.name, format_, to.id, id_}}
                               : query{replace_store, {cluster_.name, format_, id_, no_number}};
  const auto locked =
      transaction_.run(page_timeout, {{begin_read_committed},
                                      {apply_settings, {for_transaction, no_time_limit}},
                                      {allow_long_transaction},
                                      {wait_longer_for_locks},
                                      {lock_for_restore, {cluster_.lock}},
                                      claim});
  if (!locked) return locked.error();
  if (is_shard && locked->count() == 0) return changed_concurrently();
  const auto deleted =
      transaction_.run(scan_timeout, {{delete_records, {cluster_.prefix, cluster_.end}}});
  if (!deleted) return deleted.error();
  version_ = deleted->number(0, 0);
  return {};
}

result<void> restore_writer::check_target() {
  connection& server = transaction_.server();
  if (auto ready = ensure_tables(server); !ready) return ready;
  const auto here = locate_store(server, cluster_.name);
  if (!here) return here.error();
  const store_mark& mark = here->mark;
  if (const std::string unknown = check_store_format(mark); !unknown.empty())
    return failure(unknown, errc::invalid);
  // A commit that waits for the standby cannot be undone, so try a harmless one first.
  const auto committed = server.transact({{next_number, {cluster_.name, mark.id}}});
  if (!committed) return committed.error();
  return {};
}

result<void> restore_writer::add(std::span<const piece> records) {
  while (!records.empty()) {
    const std::size_t limit = std::min(records.size(), max_page_rows);
    std::size_t count = 0;
    for (std::size_t bytes = 0; count < limit && bytes < max_page_bytes; ++count)
      bytes += records[count].key.size() + records[count].value.size();
    if (auto done = insert(records.first(count)); !done) return done;
    records = records.subspan(count);
  }
  return {};
}

result<void> restore_writer::insert(std::span<const piece> page) {
  array keys{element::bytea, page.size()}, values{element::bytea, page.size()};
  for (const piece& p : page) {
    keys.add(cluster_.prefix, p.key);
    values.add(p.value);
  }
  const auto done = transaction_.run(
      page_timeout, {{insert_records, {keys.bytes(), int8(version_), values.bytes()}}});
  if (!done) return done.error();
  added_ += page.size();
  return {};
}

result<void> restore_writer::commit(std::uint64_t last_number) {
  const auto counted = transaction_.run(
      scan_timeout, {{replace_store, {cluster_.name, format_, id_, int8(last_number)}},
                     {count_records, {cluster_.prefix, cluster_.end}}});
  if (!counted) return counted.error();
  if (const std::uint64_t stored = counted->number(0, 0); stored != added_)
    return transaction_.server().close(failure(
        "found " + std::to_string(stored) + " records after restoring " + std::to_string(added_) +
            ", and rolled the restore back; stop all nodes and restore again",
        errc::failed));
  const auto committed = transaction_.run(page_timeout, {{commit_transaction}});
  const auto done = committed ? transaction_.server().await_standby() : committed.error();
  if (done) return {};
  return error{done.error().code(),
               done.error().why()->what +
                   ". The restore is not confirmed: the store has either all old or all restored "
                   "records. Restore again before you start a node"};
}

}  // namespace
}  // namespace pg

result<std::unique_ptr<snapshot_reader>> read_postgresql_snapshot(server_options& to) {
  auto reader = std::make_unique<pg::backup_reader>(to);
  if (auto connected = reader->connect(to); !connected) return connected.error();
  if (auto begun = reader->begin(to); !begun) return begun.error();
  if (auto confirmed = reader->check_primary(); !confirmed) return confirmed.error();
  return std::unique_ptr<snapshot_reader>{std::move(reader)};
}

result<std::unique_ptr<snapshot_writer>> write_postgresql_snapshot(server_options& to) {
  auto writer = std::make_unique<pg::restore_writer>(to, store_mark{.id = pg::random_identity()});
  if (auto opened = writer->open(to); !opened) return opened.error();
  return std::unique_ptr<snapshot_writer>{std::move(writer)};
}

result<std::unique_ptr<snapshot_hold>> prepare_postgresql_hold(server_options& to) {
  auto hold = std::make_unique<pg::lock_hold>(to);
  if (auto prepared = hold->prepare(); !prepared) return prepared.error();
  return std::unique_ptr<snapshot_hold>{std::move(hold)};
}

result<std::unique_ptr<snapshot_writer>> write_postgresql_shard(server_options& to,
                                                                const std::string& next) {
  auto writer =
      std::make_unique<pg::restore_writer>(to, store_mark{store_mark::shard_format, next});
  if (auto opened = writer->open(to); !opened) return opened.error();
  return std::unique_ptr<snapshot_writer>{std::move(writer)};
}

}  // namespace coppice::store
