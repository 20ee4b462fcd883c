// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/spool_private.hpp>

#include <sqlite3.h>

#include <utility>

namespace coppice::store {

void row_spool::closer::operator()(sqlite3* file) const noexcept { sqlite3_close(file); }
void row_spool::closer::operator()(sqlite3_stmt* prepared) const noexcept {
  sqlite3_finalize(prepared);
}

row_spool::row_spool() {
  sqlite3* file = nullptr;
  const int opened = sqlite3_open("", &file);  // no name: a private temporary file
  file_.reset(file);
  if (!check(opened)) return;
  check(sqlite3_exec(file,
                     "PRAGMA journal_mode = OFF;"
                     "CREATE TABLE entries (key BLOB PRIMARY KEY, value BLOB); BEGIN",
                     nullptr, nullptr, nullptr));
  put_ = prepare("INSERT OR REPLACE INTO entries VALUES (?, ?)");
  erase_ = prepare("DELETE FROM entries WHERE key = ?");
  scan_ = prepare("SELECT key, value FROM entries WHERE key >= ? AND key < ? ORDER BY key");
}

result<void> row_spool::status() const {
  if (failure_.empty()) return {};
  return error{errc::failed, "cannot use a temporary file for the backup: " + failure_ +
                                 "; make room in /var/tmp, or set TMPDIR to another directory"};
}

void row_spool::put(std::string_view key, std::string_view value) { run(put_, {key, value}); }

bool row_spool::erase(std::string_view key) {
  run(erase_, {key});
  return failure_.empty() && sqlite3_changes(file_.get()) > 0;
}

std::string row_spool::get(const std::string& key) {
  std::vector<piece> found = scan(key, key + '\0');
  return found.empty() ? std::string{} : std::move(found.front().value);
}

std::vector<piece> row_spool::scan(std::string_view from, std::string_view to) {
  return run(scan_, {from, to});
}

bool row_spool::check(int code) {
  if (failure_.empty() && code != SQLITE_OK && code != SQLITE_ROW && code != SQLITE_DONE)
    failure_ = sqlite3_errstr(code);
  return failure_.empty();
}

row_spool::statement row_spool::prepare(const char* sql) {
  sqlite3_stmt* prepared = nullptr;
  check(sqlite3_prepare_v2(file_.get(), sql, -1, &prepared, nullptr));
  return statement{prepared};
}

std::vector<piece> row_spool::run(const statement& prepared,
                                  std::initializer_list<std::string_view> arguments) {
  if (!failure_.empty()) return {};
  sqlite3_stmt* const query = prepared.get();
  int index = 0;
  for (const std::string_view argument : arguments)
    check(sqlite3_bind_blob64(query, ++index, argument.data(), argument.size(), nullptr));
  const auto read_column = [query](int i) {
    const auto* const data = static_cast<const char*>(sqlite3_column_blob(query, i));
    const auto size = static_cast<std::size_t>(sqlite3_column_bytes(query, i));
    return data ? std::string{data, size} : std::string{};
  };
  std::vector<piece> rows;
  for (std::size_t bytes = 0; bytes < max_row_bytes;) {
    const int code = sqlite3_step(query);
    if (!check(code) || code != SQLITE_ROW) break;
    rows.push_back({read_column(0), read_column(1)});
    bytes += sizeof(piece) + rows.back().key.size() + rows.back().value.size();
  }
  sqlite3_reset(query);
  return rows;
}

}  // namespace coppice::store
