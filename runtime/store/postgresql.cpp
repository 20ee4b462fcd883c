// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/servers_private.hpp>

#include <libpq-fe.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <optional>
#include <random>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace coppice::store {

namespace {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

/// Of the changes that are one transaction.
constexpr std::size_t most_bytes_together = std::size_t{16} << 20, most_together_here = 500;
/// Of the records that are read together, whose size is not known before.
constexpr std::size_t most_looks_together = 64;
constexpr auto server_connect_time = 3s;
/// Until a server that is connected but does not answer is asked anew, over another connection. A
/// commit that waits for a lost standby goes on to wait there, and has that connection: so the
/// times double.
constexpr std::chrono::milliseconds first_timeout = 5s, longest_timeout = 10min;
constexpr auto between_glances = 200ms;
/// A plan made for a table of five records reads all of it, and it may have many more by now.
constexpr std::size_t most_asks_per_plan = 100;

// What PostgreSQL calls its types.
constexpr Oid bytea = 17, int8 = 20, int4 = 23, byteas = 1001, int8s = 1016, int4s = 1007;

struct statement {
  const char* name;
  const char* text;
};

constexpr const char* make_tables = R"(
  SELECT pg_advisory_xact_lock(7163376926);
  CREATE TABLE IF NOT EXISTS coppice_records
    (key bytea PRIMARY KEY, version int8 NOT NULL, value bytea NOT NULL);
  CREATE TABLE IF NOT EXISTS coppice_stores
    (cluster text PRIMARY KEY, format int8 NOT NULL, id bytea NOT NULL, number int8 NOT NULL))";

/// Older releases made it. With an index over what changes each time PostgreSQL cannot keep a
/// record in its place, and writes all indexes anew. Its lock holds up all who read, so this waits
/// neither long for a backup nor for the standby.
constexpr const char* drop_old_index =
    "SET LOCAL lock_timeout = '100ms'; SET LOCAL synchronous_commit = local;"
    "DROP INDEX IF EXISTS coppice_erased";

constexpr statement add_store{"add_store", R"(
  INSERT INTO coppice_stores VALUES (convert_from($1::bytea, 'UTF8'), $2::int8, $3::bytea, 0)
  ON CONFLICT DO NOTHING)"};

constexpr statement find_store{"find_store", R"(
  SELECT format, id FROM coppice_stores WHERE cluster = convert_from($1::bytea, 'UTF8'))"};

// Versions are the server's clock, in microseconds since 1970, or one more than before.

/// All of a batch in one statement, which is one transaction; says which keys were written or are
/// as asked. Keys are in order, so that two nodes that write the same ones wait for each other, and
/// never both.
constexpr statement write_all{"write_all", R"(
  WITH
  clock AS MATERIALIZED (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::int8 AS now),
  asked AS MATERIALIZED (
    SELECT * FROM unnest($1::bytea[], $2::int8[], $3::bytea[], $4::int4[]) WITH ORDINALITY
      AS a(key, seen, value, confirms, n), clock ORDER BY key),
  made AS (
    INSERT INTO coppice_records AS r SELECT key, now, value FROM asked
    WHERE seen = 0 AND confirms = 0 AND value <> ''
    ON CONFLICT (key) DO NOTHING RETURNING r.key, r.version),
  changed AS (
    UPDATE coppice_records r SET version = greatest(r.version + 1, a.now), value = a.value
    FROM asked a WHERE r.key = a.key AND r.version = a.seen AND confirms = 0 AND a.value <> ''
    RETURNING r.key, r.version),
  dropped AS (
    DELETE FROM coppice_records r USING asked a
    WHERE r.key = a.key AND r.version = a.seen AND confirms = 0 AND a.value = ''
    RETURNING r.key, greatest(r.version + 1, a.now) AS version),
  was_none AS (
    SELECT key, now AS version FROM asked a WHERE seen = 0 AND confirms = 0 AND value = ''
      AND NOT EXISTS (SELECT FROM coppice_records r WHERE r.key = a.key)),
  done AS (
    SELECT * FROM made UNION ALL SELECT * FROM changed UNION ALL SELECT * FROM dropped
    UNION ALL SELECT * FROM was_none),
  beside AS MATERIALIZED (
    SELECT p.key, p.value, d.version
    FROM unnest($5::int8[], $6::bytea[], $7::bytea[]) AS p(of, key, value)
      JOIN asked a ON a.n = p.of JOIN done d ON d.key = a.key ORDER BY p.key),
  put AS (
    INSERT INTO coppice_records SELECT key, version, value FROM beside WHERE value <> ''
    ON CONFLICT (key) DO UPDATE SET version = excluded.version, value = excluded.value),
  cut AS (DELETE FROM coppice_records r USING beside b WHERE r.key = b.key AND b.value = '')
  SELECT key, version FROM done UNION ALL
  SELECT a.key, 1 FROM asked a LEFT JOIN coppice_records r ON r.key = a.key
  WHERE a.confirms <> 0 AND coalesce(r.version, 0) = a.seen)"};

/// The same, in less time, for a batch that only changes records that are there, as most do.
constexpr statement update_all{"update_all", R"(
  UPDATE coppice_records r SET value = a.value, version =
    greatest(r.version + 1, (extract(epoch FROM clock_timestamp()) * 1000000)::int8)
  FROM (SELECT * FROM unnest($1::bytea[], $2::int8[], $3::bytea[]) AS u(key, seen, value)
    ORDER BY key) a
  WHERE r.key = a.key AND r.version = a.seen RETURNING r.key, r.version)"};

constexpr statement read_records{"read_records", R"(
  SELECT a.n, r.version, r.value FROM unnest($1::bytea[]) WITH ORDINALITY AS a(key, n)
    JOIN coppice_records r ON r.key = a.key)"};

constexpr statement read_rows{"read_rows", R"(
  SELECT key, value FROM (
    SELECT key, CASE $4::int4 WHEN 0 THEN value ELSE '' END AS value,
      sum(length(key) + CASE $4::int4 WHEN 0 THEN length(value) ELSE 0 END)
        OVER (ORDER BY key) AS bytes,
      row_number() OVER (ORDER BY key) AS n
    FROM (SELECT * FROM coppice_records WHERE key >= $1::bytea AND key < $2::bytea
      ORDER BY key LIMIT $3::int8) l) s
  WHERE bytes <= $5::int8 OR n = 1 ORDER BY key)"};

constexpr statement count_up{"count_up", R"(
  UPDATE coppice_stores
  SET number = greatest(number + 1, (extract(epoch FROM clock_timestamp()) * 1000000)::int8)
  WHERE cluster = convert_from($1::bytea, 'UTF8') RETURNING number)"};

/// Scans all of a small table, and about 200 random pages of a large one. $1 is the key prefix of
/// this cluster's durable actors.
constexpr statement drop_tombstones{"drop_tombstones", R"(
  DELETE FROM coppice_records r USING (
    SELECT key, version FROM coppice_records TABLESAMPLE SYSTEM
      (least(100, 200 * 8192 * 100.0 / greatest(pg_relation_size('coppice_records'), 1)))
    WHERE substr(key, 1, length($1::bytea)) = $1::bytea AND substr(value, 1, 1) = '\x03'
      AND version < (extract(epoch FROM now()) * 1000000)::int8 - 86400000000) old
  WHERE r.key = old.key AND r.version = old.version)"};

/// A parameter or an array of them, in the binary form.
class parameter {
 public:
  explicit parameter(Oid type) noexcept : type_(type) {}
  Oid type() const noexcept { return type_; }

  template <class Number>
  void number(Number x) {
    for (int shift = 8 * (sizeof x - 1); shift >= 0; shift -= 8)
      text_ += static_cast<char>(static_cast<std::uint64_t>(x) >> shift & 255);
  }
  void text(std::string_view x) { text_ += x; }
  const std::string& finished() const noexcept { return text_; }

 private:
  Oid type_;
  std::string text_;
};

class parameter_list : public parameter {
 public:
  parameter_list(Oid type, Oid of, std::size_t size) : parameter(type) {
    number(std::int32_t{1});  // dimensions
    number(std::int32_t{0});  // no nulls
    number(static_cast<std::int32_t>(of));
    number(static_cast<std::int32_t>(size));
    number(std::int32_t{1});  // the first one's place
  }
  void add(std::initializer_list<std::string_view> parts) {
    std::size_t size = 0;
    for (const std::string_view p : parts) size += p.size();
    number(static_cast<std::int32_t>(size));
    for (const std::string_view p : parts) text(p);
  }
  void add(std::int64_t x) {
    number(std::int32_t{8});
    number(x);
  }
  void add(std::int32_t x) {
    number(std::int32_t{4});
    number(x);
  }
};

using answer = std::unique_ptr<PGresult, void (*)(PGresult*)>;

std::string_view field(const answer& from, int row, int column) {
  return {PQgetvalue(from.get(), row, column),
          static_cast<std::size_t>(PQgetlength(from.get(), row, column))};
}
std::uint64_t number_in(const answer& from, int row, int column) {
  std::uint64_t n = 0;
  for (const char c : field(from, row, column)) n = n << 8 | static_cast<unsigned char>(c);
  return n;
}

/// What a server says has line breaks, and repeats itself for each of its addresses.
std::string one_line(const char* from) {
  std::string text = from;
  while (text.ends_with('\n')) text.pop_back();
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

/// The records of one cluster in a PostgreSQL database, over one connection.
class postgresql : public database {
 public:
  explicit postgresql(server_options& to) : options_(to), folder_(to.cluster + '/') {}
  ~postgresql() override { PQfinish(to_); }

  result<void> connect();

  const std::string& id() const noexcept override { return options_.id; }
  result<std::vector<written>> write(std::span<const change> all) override;
  std::size_t most_together(std::span<const change> all) const override {
    return without_repeats(all.first(std::min(all.size(), most_together_here)),
                           most_bytes_together);
  }
  result<record> read(const look& l) override;
  result<std::vector<record>> read_together(std::span<const look> all) override;
  result<std::uint64_t> take_number() override;
  void sweep() override;

 private:
  result<void> open_store();
  result<answer> ask(const statement& what, std::initializer_list<const parameter*> with);
  result<answer> run(const char* commands);
  result<answer> await();
  static void hear_notice(void* self, const PGresult* what);
  error away(const std::string& what) const { return {errc::unreachable, "PostgreSQL: " + what}; }

  server_options& options_;
  const std::string folder_;
  PGconn* to_ = nullptr;
  std::size_t asked_ = 0;
  bool cut_short_ = false;  ///< a commit's wait for the standby
  bool connected_ = false;
};

// ---- connecting ---------------------------------------------------------------------------------

result<void> postgresql::connect() {
  std::string password;
  if (options_.password.from != secret::source::none) {
    auto known = resolve(options_.password);
    if (!known) return away(known.error().why()->what);
    password = std::move(*known);
  }
  // What stands before `dbname`, the URL, gives way to it; what stands behind goes before it.
  std::vector<const char*> names, values;
  const auto say = [&](const char* name, const std::string& value) {
    if (value.empty()) return;
    names.push_back(name);
    values.push_back(value.c_str());
  };
  const std::string read_write = "read-write", program = "coppice", verified = "verify-full";
  const std::string seconds = std::to_string(server_connect_time / 1s);
  const std::string silence = std::to_string(first_timeout / 1ms);
  say("target_session_attrs", read_write);
  say("application_name", program);
  say("connect_timeout", seconds);
  say("tcp_user_timeout", silence);
  say("keepalives_idle", seconds);
  say("keepalives_interval", seconds);
  if (!options_.ca.empty()) say("sslmode", verified);
  say("dbname", options_.url);
  say("password", password);
  say("sslrootcert", options_.ca);
  say("sslcert", options_.certificate);
  say("sslkey", options_.key);
  names.push_back(nullptr);
  values.push_back(nullptr);
  to_ = PQconnectdbParams(names.data(), values.data(), 1);
  if (PQstatus(to_) != CONNECTION_OK) return away(one_line(PQerrorMessage(to_)));
  PQsetNoticeReceiver(to_, &postgresql::hear_notice, this);
  // Whatever it thinks of the size of tables: a batch is looked up key by key. That is never
  // worth compiling, nor planning each time.
  if (auto set = run("SET synchronous_commit = on; SET client_min_messages = warning;"
                     "SET enable_seqscan = off;"
                     "SET enable_hashjoin = off; SET enable_mergejoin = off;"
                     "SET jit = off; SET plan_cache_mode = force_generic_plan");
      !set)
    return set.error();
  return open_store();
}

result<void> postgresql::open_store() {
  // Who may not make tables can be given them.
  if (auto there = run("SELECT FROM coppice_stores LIMIT 0"); !there)
    if (auto made = run(make_tables); !made) return made.error();
  static_cast<void>(run(drop_old_index));
  for (const statement* s : {&write_all, &update_all, &read_records, &read_rows, &count_up,
                             &add_store, &find_store, &drop_tombstones}) {
    if (!PQsendPrepare(to_, s->name, s->text, 0, nullptr)) return away(PQerrorMessage(to_));
    if (auto done = await(); !done) return done.error();
  }
  parameter cluster{bytea}, id{bytea}, written_as{int8};
  cluster.text(options_.cluster);
  written_as.number(std::uint64_t{store_mark::format});
  std::random_device random;
  for (int i = 0; i < 4; ++i) id.number(std::uint32_t{random()});
  if (options_.id.empty())
    if (auto made = ask(add_store, {&cluster, &written_as, &id}); !made) return made.error();
  auto found = ask(find_store, {&cluster});
  if (!found) return found.error();
  store_mark mark{0, {}};
  if (PQntuples(found->get()) > 0)
    mark = {number_in(*found, 0, 0), std::string{field(*found, 0, 1)}};
  if (const std::string wrong = objection(mark, options_); !wrong.empty()) return away(wrong);
  options_.id = mark.id;
  connected_ = true;
  // A commit whose wait for the standby was cut short can be read here, and be lost with this
  // server. This one waits for the standby, and so for all before it.
  if (auto kept = take_number(); !kept) return kept.error();
  return {};
}

// ---- asking -------------------------------------------------------------------------------------

result<answer> postgresql::ask(const statement& what,
                               std::initializer_list<const parameter*> with) {
  if (++asked_ % most_asks_per_plan == 0)
    if (auto none = run("DISCARD PLANS"); !none) return none.error();
  std::vector<const char*> values;
  std::vector<int> lengths, formats;
  for (const parameter* b : with) {
    values.push_back(b->finished().data());
    lengths.push_back(static_cast<int>(b->finished().size()));
    formats.push_back(1);
  }
  if (!PQsendQueryPrepared(to_, what.name, static_cast<int>(values.size()), values.data(),
                           lengths.data(), formats.data(), 1))
    return away(one_line(PQerrorMessage(to_)));
  return await();
}

result<answer> postgresql::run(const char* commands) {
  if (!PQsendQuery(to_, commands)) return away(one_line(PQerrorMessage(to_)));
  return await();
}

result<answer> postgresql::await() {
  answer last{nullptr, &PQclear};
  std::optional<error> wrong;
  const auto until = clock::now() + (connected_ ? options_.timeout : first_timeout);
  for (;;) {
    while (PQisBusy(to_)) {
      pollfd one{PQsocket(to_), POLLIN, 0};
      ::poll(&one, 1, static_cast<int>(between_glances / 1ms));
      if (!PQconsumeInput(to_)) return away(one_line(PQerrorMessage(to_)));
      if (stop.stop_requested()) return away("nobody waits for it any more");
      if (clock::now() < until || !PQisBusy(to_)) continue;
      if (connected_) options_.timeout = std::min(2 * options_.timeout, longest_timeout);
      return away(
          "it has taken a question and does not answer; if it waits for a standby, that "
          "is away");
    }
    answer next{PQgetResult(to_), &PQclear};
    if (!next) break;
    const auto how = PQresultStatus(next.get());
    if (how != PGRES_TUPLES_OK && how != PGRES_COMMAND_OK) {
      const char* const state = PQresultErrorField(next.get(), PG_DIAG_SQLSTATE);
      // Of a disk, and of what no second try can change: data, and its size.
      const std::string_view which = state ? state : "";
      const bool full = which == "53100",
                 lasts = which.starts_with("22") || which.starts_with("54");
      wrong = error{full    ? errc::limit
                    : lasts ? errc::invalid
                            : errc::unreachable,
                    "PostgreSQL: " + one_line(PQresultErrorMessage(next.get()))};
    }
    last = std::move(next);
  }
  if (wrong) return *wrong;
  if (std::exchange(cut_short_, false))
    return away("somebody has ended the wait for its standby, which may not have the change");
  return last;
}

/// Its words are in the server's language, the name of its function is not.
void postgresql::hear_notice(void* self, const PGresult* what) {
  const char* const by = PQresultErrorField(what, PG_DIAG_SOURCE_FUNCTION);
  if (by && std::string_view{by} == "SyncRepWaitForLSN")
    static_cast<postgresql*>(self)->cut_short_ = true;
}

// ---- the records --------------------------------------------------------------------------------

result<std::vector<written>> postgresql::write(std::span<const change> all) {
  std::vector<std::pair<std::int64_t, std::vector<const piece*>>> beside;
  std::size_t count = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (all[i].pieces.empty()) continue;
    beside.emplace_back(i + 1, last_of_each(all[i].pieces));
    count += beside.back().second.size();
  }
  parameter_list keys{byteas, bytea, all.size()}, seen{int8s, int8, all.size()},
      values{byteas, bytea, all.size()}, confirms{int4s, int4, all.size()};
  for (const change& c : all) {
    keys.add({folder_, c.key});
    seen.add(static_cast<std::int64_t>(c.seen));
    values.add({c.value});
    confirms.add(std::int32_t{c.confirms});
  }
  parameter_list of{int8s, int8, count}, names{byteas, bytea, count}, texts{byteas, bytea, count};
  for (const auto& [number, pieces] : beside)
    for (const piece* p : pieces) {
      of.add(number);
      names.add({folder_, p->key});
      texts.add({p->value});
    }
  const bool updates = std::all_of(all.begin(), all.end(), [](const change& c) {
    return c.seen != 0 && !c.value.empty() && !c.confirms && c.pieces.empty();
  });
  const auto done = updates
                        ? ask(update_all, {&keys, &seen, &values})
                        : ask(write_all, {&keys, &seen, &values, &confirms, &of, &names, &texts});
  if (!done) return done.error();
  options_.timeout = first_timeout;  // not before: what waits for a standby goes on to wait
  std::unordered_map<std::string_view, std::uint64_t> versions;
  for (int i = 0; i < PQntuples(done->get()); ++i)
    versions[field(*done, i, 0).substr(folder_.size())] = number_in(*done, i, 1);
  std::vector<written> each(all.size());
  for (std::size_t i = 0; i < all.size(); ++i)
    if (const auto found = versions.find(all[i].key); found != versions.end())
      each[i].version = found->second;
  return each;
}

result<std::vector<record>> postgresql::read_together(std::span<const look> all) {
  all = all.first(std::min(all.size(), most_looks_together));
  parameter_list keys{byteas, bytea, all.size()};
  for (const look& l : all) keys.add({folder_, l.key});
  const auto found = ask(read_records, {&keys});
  if (!found) return found.error();
  std::vector<record> records(all.size());
  for (int i = 0; i < PQntuples(found->get()); ++i)
    records[number_in(*found, i, 0) - 1] = {number_in(*found, i, 1),
                                            std::string{field(*found, i, 2)}};
  for (std::size_t i = 0; i < all.size(); ++i) {
    const look& l = all[i];
    if (l.most == 0) continue;
    parameter from{bytea}, to{bytea}, most{int8}, keys_only{int4}, most_bytes{int8};
    from.text(folder_ + l.from);
    to.text(folder_ + l.to);
    most.number(std::uint64_t{l.most});
    keys_only.number(std::uint32_t{l.keys_only});
    most_bytes.number(std::uint64_t{most_row_bytes});
    const auto rows = ask(read_rows, {&from, &to, &most, &keys_only, &most_bytes});
    if (!rows) return rows.error();
    for (int n = 0; n < PQntuples(rows->get()); ++n)
      records[i].rows.push_back({std::string{field(*rows, n, 0).substr(folder_.size())},
                                 std::string{field(*rows, n, 1)}});
  }
  return records;
}

result<record> postgresql::read(const look& l) {
  auto found = read_together({&l, 1});
  if (!found) return found.error();
  return std::move(found->front());
}

result<std::uint64_t> postgresql::take_number() {
  parameter cluster{bytea};
  cluster.text(options_.cluster);
  const auto next = ask(count_up, {&cluster});
  if (!next) return next.error();
  return number_in(*next, 0, 0);
}

void postgresql::sweep() {
  parameter prefix{bytea};
  prefix.text(folder_);
  prefix.text(actor_record_prefix);
  static_cast<void>(ask(drop_tombstones, {&prefix}));  // the next sweep makes up for a failure
}

}  // namespace

result<std::unique_ptr<database>> open_postgresql(server_options& to) {
  if (to.timeout == 0ms) to.timeout = first_timeout;
  auto made = std::make_unique<postgresql>(to);
  made->stop = to.stop;
  if (auto connected = made->connect(); !connected)
    return error{errc::unreachable, connected.error().why()->what};  // also if its disk is full
  return std::unique_ptr<database>{std::move(made)};
}

}  // namespace coppice::store
