// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/record_table_private.hpp>

#include <string>

namespace coppice::store {

namespace {

// In all statements, ?1 is the key, ?2 the version, ?3 the value and ?4 the expected version.

/// The next unused rowid among the large rows, which start at -2^62, or among the small ones.
constexpr const char* next_rowid_sql =
    "iif(length(?3) > 512,"
    " (SELECT coalesce(max(rowid), -4611686018427387904) + 1 FROM records WHERE rowid < 0),"
    " (SELECT coalesce(max(rowid), 0) + 1 FROM records WHERE rowid > 0))";
/// The two limits differ, so that a value whose size varies slightly does not move every time.
constexpr const char* rowid_suits_value_sql = "iif(rowid < 0, length(?3) > 256, length(?3) <= 512)";

}  // namespace

std::unique_ptr<record_table> record_table::open(sqlite3* db) {
  std::unique_ptr<record_table> table{new record_table{db}};
  bool complete = true;
  const auto prepare = [&](const std::string& sql) {
    sqlite_statement prepared = prepare_sql(db, sql.c_str());
    complete = complete && prepared;
    return prepared;
  };
  // A statement that cannot abort on a constraint needs no statement journal, hence OR IGNORE.
  const std::string insert = "INSERT OR IGNORE INTO records ",
                    update = "UPDATE OR IGNORE records SET version = ?2, value = ?3",
                    where = " WHERE key = ?1 AND (?4 = 0 OR version = ?4)";
  if (has_rowids(db)) {
    table->insert_ = prepare(insert + "(rowid, key, version, value) VALUES (" + next_rowid_sql +
                             ", ?1, ?2, ?3)");
    table->update_in_place_ = prepare(update + where + " AND " + rowid_suits_value_sql);
    table->update_and_move_ = prepare(update + ", rowid = " + next_rowid_sql + where);
  } else {
    table->insert_ = prepare(insert + "VALUES (?1, ?2, ?3)");
    table->update_in_place_ = prepare(update + where);
  }
  table->erase_ = prepare("DELETE FROM records WHERE key = ?1 AND (?2 = 0 OR version = ?2)");
  return complete ? std::move(table) : nullptr;
}

record_table::outcome record_table::execute(sqlite_query& query) {
  const int code = query.step();
  return {code, code == SQLITE_DONE && sqlite3_changes(db_) > 0};
}

record_table::outcome record_table::insert(std::string_view key, std::uint64_t version,
                                           std::string_view value) {
  return execute(sqlite_query{insert_.get()}.with(key).with(version).with(value));
}

record_table::outcome record_table::update(std::string_view key, std::uint64_t version,
                                           std::string_view value, std::uint64_t expected) {
  const auto run = [&](const sqlite_statement& statement) {
    return execute(
        sqlite_query{statement.get()}.with(key).with(version).with(value).with(expected));
  };
  const outcome in_place = run(update_in_place_);
  if (in_place.applied || in_place.code != SQLITE_DONE || !update_and_move_) return in_place;
  return run(update_and_move_);
}

record_table::outcome record_table::erase(std::string_view key, std::uint64_t expected) {
  return execute(sqlite_query{erase_.get()}.with(key).with(expected));
}

record_table::outcome record_table::put(std::string_view key, std::uint64_t version,
                                        std::string_view value) {
  const outcome inserted = insert(key, version, value);
  if (inserted.applied || inserted.code != SQLITE_DONE) return inserted;
  return update(key, version, value, any_version);
}

}  // namespace coppice::store
