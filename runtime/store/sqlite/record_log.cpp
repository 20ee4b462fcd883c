// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/record_log_private.hpp>

#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <algorithm>
#include <numeric>
#include <utility>
#include <vector>

namespace coppice::store {

result<std::unique_ptr<record_log>> record_log::open(sqlite3* db, const log_limits& limits) {
  std::unique_ptr<record_log> made{new record_log{db, limits}};
  made->table_ = record_table::open(db);
  made->get_ = prepare_sql(db, "SELECT version, value FROM records WHERE key = ?");
  made->get_version_ = prepare_sql(db, "SELECT version FROM records WHERE key = ?");
  made->scan_ = prepare_sql(
      db, "SELECT key, iif(?, x'', value) FROM records WHERE key >= ? AND key < ? ORDER BY key");
  if (!made->table_ || !made->get_ || !made->get_version_ || !made->scan_)
    return error{errc::invalid, sqlite3_errmsg(db)};
  if (store_format(db) != sqlite_file::format_without_log)
    if (auto replayed = made->replay(); !replayed) return replayed.error();
  return made;
}

result<void> record_log::replay() {
  append_ = prepare_sql(db_, "INSERT OR IGNORE INTO log (changes) VALUES (?)");
  retire_ = prepare_sql(db_, "DELETE FROM log WHERE number <= ?");
  const auto select = prepare_sql(db_, "SELECT number, changes FROM log ORDER BY number");
  if (!append_ || !retire_ || !select) return error{errc::invalid, sqlite3_errmsg(db_)};
  sqlite_query rows{select.get()};
  int code = SQLITE_ROW;
  while ((code = rows.step()) == SQLITE_ROW)
    if (!overlay_.replay(rows.bytes(1)))
      return error{errc::invalid,
                   "row " + std::to_string(rows.number(0)) + " of its log is malformed"};
  if (code == SQLITE_DONE) return {};
  return error{code == SQLITE_CORRUPT ? errc::invalid : errc::failed, sqlite3_errmsg(db_)};
}

// ---- reading ------------------------------------------------------------------------------------

int record_log::read(const look& l, record& into) {
  if (const record_overlay::entry* const logged = overlay_.find(l.key)) {
    into = {logged->version, logged->value};
  } else if (!l.key.empty() || l.most == 0) {  // most scans ask for no record
    sqlite_query one{get_.get()};
    const int code = one.with(l.key).step();
    if (code == SQLITE_ROW) into = {one.number(0), one.bytes(1)};
    else if (code != SQLITE_DONE) return code;
  }
  return l.most > 0 ? scan(l, into.rows) : SQLITE_DONE;
}

int record_log::scan(const look& l, std::vector<piece>& into) {
  std::size_t bytes = 0;
  const auto add = [&](piece row) {  // false: the reply is full
    bytes += row.key.size() + row.value.size();
    if (bytes > max_row_bytes && !into.empty()) return false;
    into.push_back(std::move(row));
    return into.size() < l.most;
  };
  sqlite_query stored{scan_.get()};
  stored.with(std::uint64_t{l.keys_only}).with(l.from).with(l.to);
  const auto end = overlay_.all().end();
  for (auto logged = overlay_.all().lower_bound(l.from);;) {
    const int code = stored.step();
    if (code != SQLITE_ROW && code != SQLITE_DONE) return code;
    std::string key = code == SQLITE_ROW ? stored.bytes(0) : l.to;
    for (; logged != end && logged->first < key; ++logged)
      if (!add({logged->first, l.keys_only ? "" : logged->second.value})) return SQLITE_DONE;
    if (code == SQLITE_DONE) return code;
    const bool is_outdated = logged != end && logged->first == key;
    if (!is_outdated && !add({std::move(key), stored.bytes(1)})) return SQLITE_DONE;
  }
}

int record_log::read_version(std::string_view key, std::uint64_t& into) {
  if (const record_overlay::entry* const logged = overlay_.find(key)) {
    into = logged->version;
    return SQLITE_DONE;
  }
  sqlite_query one{get_version_.get()};
  const int code = one.with(key).step();
  into = code == SQLITE_ROW ? one.number(0) : 0;
  return code == SQLITE_ROW ? SQLITE_DONE : code;
}

std::uint64_t record_log::count() {
  std::uint64_t records = select_number(db_, "SELECT count(*) FROM records");
  for (const auto& [key, logged] : overlay_.all())
    if (sqlite_query{get_version_.get()}.with(key).step() != SQLITE_ROW) ++records;
  return records;
}

// ---- writing ------------------------------------------------------------------------------------

int record_log::put(std::string_view key, std::uint64_t version, std::string_view value) {
  const bool is_logged = append_ && !value.empty() && value.size() <= limits_.max_value_bytes &&
                         overlay_.log_bytes() < limits_.max_bytes;
  overlay_.change(key, version, is_logged ? value : std::string_view{});
  if (is_logged) return SQLITE_DONE;
  if (value.empty()) return table_->erase(key, record_table::any_version).code;
  return table_->put(key, version, value).code;
}

record_table::outcome record_log::replace(std::string_view key, std::uint64_t version,
                                          std::string_view value, std::uint64_t expected) {
  if (!append_ && !value.empty())  // one statement instead of three
    return expected == 0 ? table_->insert(key, version, value)
                         : table_->update(key, version, value, expected);
  std::uint64_t found = 0;
  if (const int code = read_version(key, found); code != SQLITE_DONE || found != expected)
    return {code, false};
  return {found == 0 && value.empty() ? SQLITE_DONE : put(key, version, value), true};
}

/// A replay can bring back a tombstone that the running pass has folded. It then expires again.
int record_log::delete_tombstones(std::uint64_t below, std::uint32_t& most) {
  // With a key range instead of `substr`, SQLite would scan all actors and not the index `erased`.
  static_assert(actor_record_prefix == "s/" && tombstone_format == 3);
  if (const int code = run_sql(db_,
                               "DELETE FROM records WHERE key IN (SELECT key FROM records"
                               " WHERE substr(key, 1, 2) = CAST('s/' AS BLOB)"
                               " AND substr(value, 1, 1) = x'03' AND version < " +
                                   std::to_string(below) + " LIMIT " + std::to_string(most) + ')');
      code != SQLITE_OK)
    return code;
  most -= static_cast<std::uint32_t>(sqlite3_changes(db_));
  std::vector<std::string> expired;
  for (const auto& [key, logged] : overlay_.all()) {
    if (expired.size() == most) break;
    if (logged.version < below && is_tombstone(key, logged.value)) expired.push_back(key);
  }
  most -= static_cast<std::uint32_t>(expired.size());
  for (const std::string& key : expired)
    if (const int code = put(key, 0, {}); code != SQLITE_DONE) return code;
  return SQLITE_DONE;
}

int record_log::prepare_commit(folding how) {
  // At this rate, a pass ends before the log has grown by a third.
  constexpr std::size_t folded_per_appended = 4;
  if (!overlay_.row().empty())
    if (const int code = sqlite_query{append_.get()}.with(overlay_.row()).step();
        code != SQLITE_DONE)
      return code;
  if (how == folding::none || overlay_.log_bytes() == 0) return SQLITE_DONE;
  if (how == folding::all || (fold_.last_row == 0 && overlay_.log_bytes() >= limits_.fold_bytes)) {
    fold_ = {select_number(db_, "SELECT max(number) FROM log"), overlay_.log_bytes()};
    if (fold_.last_row == 0) return SQLITE_IOERR;
  }
  if (fold_.last_row == 0) return SQLITE_DONE;
  if (how == folding::all) return fold_some(SIZE_MAX, SIZE_MAX);
  const std::size_t most = folded_per_appended * overlay_.row_bytes();
  const bool has_room = overlay_.log_bytes() < std::midpoint(limits_.fold_bytes, limits_.max_bytes);
  return fold_some(has_room ? overlay_.row_bytes() : most, most);
}

int record_log::take_cache_misses() {
  int misses = 0, unused = 0;
  sqlite3_db_status(db_, SQLITE_DBSTATUS_CACHE_MISS, &misses, &unused, 1);
  return misses;
}

/// Random keys in a large store each read and write a page of their own. A slice of those ends
/// after `least_bytes`, so that their cost is spread over more commits.
int record_log::fold_some(std::size_t least_bytes, std::size_t most_bytes) {
  constexpr int rows_per_miss = 3;
  std::size_t bytes = 0;
  int rows = 0, misses = 0;
  take_cache_misses();
  for (auto at = overlay_.all().lower_bound(fold_.next_key); at != overlay_.all().end();
       at = overlay_.on_folded(at)) {
    const auto& [key, logged] = *at;
    if (bytes >= (rows_per_miss * misses > rows ? least_bytes : most_bytes)) {
      fold_.next_key = key;
      return SQLITE_DONE;
    }
    if (const int code = table_->put(key, logged.version, logged.value).code; code != SQLITE_DONE)
      return code;
    bytes += record_overlay::weight_of(key, logged.value);
    misses += take_cache_misses();
    ++rows;
  }
  overlay_.on_retired(fold_.bytes);
  return sqlite_query{retire_.get()}.with(std::exchange(fold_, {}).last_row).step();
}

void record_log::end_transaction(bool is_committed) {
  if (is_committed) {
    overlay_.commit();
    committed_fold_ = fold_;
  } else {
    overlay_.roll_back();
    fold_ = committed_fold_;
  }
}

result<void> change_store_format(sqlite3* db, int format) {
  if (store_format(db) == format) return {};
  const auto records = record_log::open(db);
  if (!records) return records.error();
  const auto apply = [&] {
    if (format == sqlite_file::format) return create_store_log(db) == SQLITE_OK;
    return (*records)->prepare_commit(record_log::folding::all) == SQLITE_DONE &&
           run_sql(db, "DROP TABLE log; PRAGMA user_version = 1") == SQLITE_OK;
  };
  if (run_sql(db, "BEGIN") == SQLITE_OK && apply() && run_sql(db, "COMMIT") == SQLITE_OK) return {};
  const std::string why = sqlite3_errmsg(db);
  if (!sqlite3_get_autocommit(db)) run_sql(db, "ROLLBACK");
  return error{errc::failed, why};
}

}  // namespace coppice::store
