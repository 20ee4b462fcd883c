// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite_private.hpp>

#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#include <algorithm>
#include <string_view>
#include <utility>

namespace coppice::store {

namespace {

constexpr int application = 0x636f7070;  // "copp"

/// The file's counter is so far ahead of the versions that are given out, so that most commits need
/// not write it.
constexpr std::uint64_t ahead = 1'000'000;

constexpr const char* other_file =
    "choose another file, by --data for a program or by `file` in [store] for a cluster";

}  // namespace

/// One run of a prepared statement.
class sqlite_file::query {
 public:
  explicit query(sqlite3_stmt* what) noexcept : what_(what) {}
  ~query() {
    sqlite3_reset(what_);
    sqlite3_clear_bindings(what_);
  }
  query(const query&) = delete;
  query& operator=(const query&) = delete;

  // The text stays where it is until the run is over.
  query& with(std::string_view bytes) noexcept {
    sqlite3_bind_blob64(what_, ++bound_, bytes.data() ? bytes.data() : "", bytes.size(),
                        SQLITE_STATIC);
    return *this;
  }
  query& with(std::uint64_t number) noexcept {
    sqlite3_bind_int64(what_, ++bound_, static_cast<sqlite3_int64>(number));
    return *this;
  }
  int step() noexcept { return sqlite3_step(what_); }
  std::uint64_t number(int column) const noexcept {
    return static_cast<std::uint64_t>(sqlite3_column_int64(what_, column));
  }
  std::string bytes(int column) const {
    const void* data = sqlite3_column_blob(what_, column);
    return {static_cast<const char*>(data ? data : ""),
            static_cast<std::size_t>(sqlite3_column_bytes(what_, column))};
  }

 private:
  sqlite3_stmt* what_;
  int bound_ = 0;
};

result<std::unique_ptr<sqlite_file>> sqlite_file::open(const std::string& path,
                                                       std::chrono::milliseconds wait,
                                                       const std::string& id) {
  std::unique_ptr<sqlite_file> file{new sqlite_file{path}};
  if (auto ready = file->prepare(wait, id.empty()); !ready) return ready.error();
  if (!id.empty() && id != any_store && file->id_ != id)
    return file->wrong(errc::invalid, "is another store than before");
  return file;
}

sqlite_file::~sqlite_file() {
  if (count_ && last_ != first_) query{count_}.with(last_).step();
  for (sqlite3_stmt* each : {put_, replace_, drop_, get_, count_, put_piece_, drop_piece_, rows_})
    sqlite3_finalize(each);
  sqlite3_close(db_);
}

int sqlite_file::run(const char* sql) noexcept {
  return sqlite3_exec(db_, sql, nullptr, nullptr, nullptr);
}

error sqlite_file::wrong(errc code, const std::string& what) const {
  return error{code, path_ + ": " + what};
}

std::uint64_t sqlite_file::number(const char* sql) {
  sqlite3_stmt* ask = nullptr;
  std::uint64_t n = 0;
  if (sqlite3_prepare_v2(db_, sql, -1, &ask, nullptr) == SQLITE_OK &&
      sqlite3_step(ask) == SQLITE_ROW)
    n = static_cast<std::uint64_t>(sqlite3_column_int64(ask, 0));
  sqlite3_finalize(ask);
  return n;
}

result<void> sqlite_file::prepare(std::chrono::milliseconds wait, bool may_make) {
  if (sqlite3_open_v2(
          path_.c_str(), &db_,
          SQLITE_OPEN_READWRITE | (may_make ? SQLITE_OPEN_CREATE : 0) | SQLITE_OPEN_NOMUTEX,
          nullptr) != SQLITE_OK)
    return wrong(errc::invalid, std::string{"cannot be opened as a store: "} + sqlite3_errmsg(db_) +
                                    "; " + other_file);
  sqlite3_busy_timeout(db_, static_cast<int>(wait.count()));
  // Locked from the first transaction to the end of the process, whatever that dies of.
  run("PRAGMA locking_mode = EXCLUSIVE");
  const int locked = run("BEGIN EXCLUSIVE");
  if (locked == SQLITE_BUSY)
    return wrong(errc::running,
                 "is in use by another process: stop that one, or " + std::string{other_file});
  if (locked == SQLITE_NOTADB || locked == SQLITE_CORRUPT)
    return wrong(errc::invalid, "is damaged, or no store: " + std::string{sqlite3_errmsg(db_)} +
                                    ". It is left as it is: put a backup in its place");
  if (locked != SQLITE_OK)
    return wrong(errc::invalid, "cannot be used as a store: " + std::string{sqlite3_errmsg(db_)});
  if (auto made = make_or_check(may_make); !made) {
    run("ROLLBACK");
    return made;
  }
  // A commit is on the disk before it is answered.
  if (run("COMMIT") != SQLITE_OK || run("PRAGMA journal_mode = WAL") != SQLITE_OK ||
      run("PRAGMA synchronous = FULL") != SQLITE_OK)
    return wrong(errc::limit, "cannot be written: " + std::string{sqlite3_errmsg(db_)});
  const auto prepared = [this](const char* sql, sqlite3_stmt*& into) {
    return sqlite3_prepare_v3(db_, sql, -1, SQLITE_PREPARE_PERSISTENT, &into, nullptr) == SQLITE_OK;
  };
  if (!prepared("INSERT OR IGNORE INTO records VALUES (?, ?, ?)", put_) ||
      !prepared("UPDATE records SET version = ?, value = ? WHERE key = ? AND version = ?",
                replace_) ||
      !prepared("DELETE FROM records WHERE key = ? AND version = ?", drop_) ||
      !prepared("SELECT version, value FROM records WHERE key = ?", get_) ||
      !prepared("UPDATE store SET version = ?", count_) ||
      !prepared("INSERT OR REPLACE INTO records VALUES (?, ?, ?)", put_piece_) ||
      !prepared("DELETE FROM records WHERE key = ?", drop_piece_) ||
      !prepared("SELECT key, iif(?, x'', value) FROM records WHERE key >= ? AND key < ?"
                " ORDER BY key LIMIT ?",
                rows_))
    return wrong(errc::invalid, "is damaged: " + std::string{sqlite3_errmsg(db_)});
  reserved_ = number("SELECT version FROM store");
  first_ = last_ = std::max(reserved_, microseconds_now());
  // For `sweep`; without it that reads all there is.
  run("CREATE INDEX IF NOT EXISTS erased ON records (version) WHERE substr(value, 1, 1) = x'03'");
  sqlite3_stmt* who = nullptr;
  if (sqlite3_prepare_v2(db_, "SELECT id FROM store", -1, &who, nullptr) == SQLITE_OK) {
    query row{who};
    if (row.step() == SQLITE_ROW) id_ = row.bytes(0);
  }
  sqlite3_finalize(who);
  return {};
}

result<void> sqlite_file::make_or_check(bool may_make) {
  const std::uint64_t owner = number("PRAGMA application_id");
  const std::uint64_t written_as = number("PRAGMA user_version");
  if (number("SELECT count(*) FROM sqlite_master") == 0 && owner == 0) {
    if (!may_make) return wrong(errc::invalid, "is empty: there is no store in it");
    const std::string sql =
        "PRAGMA application_id = " + std::to_string(application) +
        "; PRAGMA user_version = " + std::to_string(format) +
        "; CREATE TABLE records (key BLOB NOT NULL PRIMARY KEY, version INTEGER NOT NULL,"
        " value BLOB NOT NULL) WITHOUT ROWID;"
        " CREATE TABLE store (id BLOB NOT NULL, version INTEGER NOT NULL);"
        " INSERT INTO store VALUES (randomblob(16), 0)";
    if (run(sql.c_str()) != SQLITE_OK)
      return wrong(errc::limit, "cannot be written: " + std::string{sqlite3_errmsg(db_)});
    return {};
  }
  if (owner != application)
    return wrong(errc::invalid,
                 "is another program's database, and is left alone: " + std::string{other_file});
  if (written_as > format)
    return wrong(errc::invalid, "has format " + std::to_string(written_as) +
                                    ", and this build knows " + std::to_string(format) +
                                    " at most: a newer one wrote it; use that again");
  return {};
}

std::uint64_t sqlite_file::write_one(const change& c, int& code) {
  const std::uint64_t version = write_record(c, code);
  if (version == 0 || c.confirms) return version;
  for (const piece& p : c.pieces) {
    const int got = p.value.empty()
                        ? query{drop_piece_}.with(p.key).step()
                        : query{put_piece_}.with(p.key).with(version).with(p.value).step();
    if (got != SQLITE_DONE) return code = got, 0;
  }
  return version;
}

/// Each statement does nothing unless `seen` is so.
std::uint64_t sqlite_file::write_record(const change& c, int& code) {
  // `sweep` reads a tombstone's version as the time of its commit, but the counter falls behind the
  // clock while the file is open.
  const std::uint64_t version =
      std::max(last_ + 1, is_tombstone(c.key, c.value) ? microseconds_now() : 0);
  if (c.confirms || (c.value.empty() && c.seen == 0)) {
    query now{get_};
    const int got = now.with(c.key).step();
    if (got != SQLITE_ROW && got != SQLITE_DONE) return code = got, 0;
    if ((got == SQLITE_ROW ? now.number(0) : 0) != c.seen) return 0;
    return c.confirms ? 1 : last_ = version;
  }
  const int got = c.value.empty() ? query{drop_}.with(c.key).with(c.seen).step()
                  : c.seen == 0
                      ? query{put_}.with(c.key).with(version).with(c.value).step()
                      : query{replace_}.with(version).with(c.value).with(c.key).with(c.seen).step();
  if (got != SQLITE_DONE) return code = got, 0;
  return sqlite3_changes(db_) == 0 ? 0 : last_ = version;
}

result<std::vector<written>> sqlite_file::write(std::span<const change> all) {
  const std::uint64_t before = last_;
  std::vector<written> done;
  done.reserve(all.size());
  const bool writes =
      std::any_of(all.begin(), all.end(), [](const change& c) { return !c.confirms; });
  int code = writes ? run("BEGIN") : SQLITE_OK;
  for (const change& c : all) done.push_back({code == SQLITE_OK ? write_one(c, code) : 0});
  const std::uint64_t reserved = last_ > reserved_ ? last_ + ahead : reserved_;
  if (code == SQLITE_OK && reserved != reserved_)
    if (const int got = query{count_}.with(reserved).step(); got != SQLITE_DONE) code = got;
  if (code == SQLITE_OK && (!writes || (code = run("COMMIT")) == SQLITE_OK)) {
    reserved_ = reserved;
    return done;
  }
  const std::string why = sqlite3_errmsg(db_);
  last_ = before;
  const bool undone = sqlite3_get_autocommit(db_) || run("ROLLBACK") == SQLITE_OK;
  if (code == SQLITE_FULL && undone)
    return wrong(errc::limit, "the disk is full: make room; what is there can still be read");
  return wrong(errc::failed, "could not be written: " + why);
}

result<std::uint64_t> sqlite_file::take_number() {
  const std::uint64_t next = std::max(last_ + 1, microseconds_now());
  if (next > reserved_) {
    const int got = query{count_}.with(next + ahead).step();
    // On a full disk what is there can still be read, and the clock keeps the number from others.
    if (got != SQLITE_DONE && got != SQLITE_FULL)
      return wrong(errc::failed, "could not be written: " + std::string{sqlite3_errmsg(db_)});
    if (got == SQLITE_DONE) reserved_ = next + ahead;
  }
  return last_ = next;
}

void sqlite_file::sweep() {
  constexpr std::uint64_t day = 86'400'000'000;
  // With a key range instead of `substr`, SQLite would scan all actors and not the index `erased`.
  static_assert(actor_record_prefix == "s/" && husk_format == 3);
  const std::string sql =
      "DELETE FROM records WHERE substr(key, 1, 2) = CAST('s/' AS BLOB)"
      " AND substr(value, 1, 1) = x'03' AND version < " +
      std::to_string(microseconds_now() - day);
  run(sql.c_str());  // what it cannot delete now it can later
}

result<std::unique_ptr<sqlite_copy>> sqlite_file::copy_to(const std::string& path) {
  const auto no = [&](const std::string& what) {
    return error{errc::invalid, path + ": the store cannot be copied there: " + what};
  };
  if (::access(path.c_str(), F_OK) == 0)
    return no("it is there already; choose a name that is free");
  sqlite3* to = nullptr;
  if (sqlite3_open_v2(path.c_str(), &to, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, nullptr) !=
          SQLITE_OK ||
      // It is written to the disk piece by piece, and is of no use before it is whole.
      sqlite3_exec(to, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF", nullptr, nullptr,
                   nullptr) != SQLITE_OK) {
    const std::string why = sqlite3_errmsg(to);
    sqlite3_close(to);
    return no(why);
  }
  sqlite3_backup* const how = sqlite3_backup_init(to, "main", db_, "main");
  auto copy = std::make_unique<sqlite_copy>(to, how, path);
  if (!how) return no(sqlite3_errmsg(to));
  return copy;
}

sqlite_copy::sqlite_copy(sqlite3* to, sqlite3_backup* how, std::string path) noexcept
    : to_(to),
      how_(how),
      path_(std::move(path)),
      file_(::open(path_.c_str(), O_RDONLY | O_CLOEXEC)) {}

sqlite_copy::~sqlite_copy() {
  if (how_) sqlite3_backup_finish(how_);
  sqlite3_close(to_);
  if (file_ >= 0) ::close(file_);
  if (!done_) ::unlink(path_.c_str());
}

result<bool> sqlite_copy::go_on() {
  constexpr int pages = 256;  // a mebibyte
  constexpr int steps_to_disk = 32;
  const int got = sqlite3_backup_step(how_, pages);
  if (got == SQLITE_OK || got == SQLITE_BUSY || got == SQLITE_LOCKED) {
    if (++steps_ % steps_to_disk == 0) ::fdatasync(file_);
    return true;
  }
  const int ended = sqlite3_backup_finish(std::exchange(how_, nullptr));
  done_ = got == SQLITE_DONE && ended == SQLITE_OK && file_ >= 0 && ::fsync(file_) == 0;
  if (done_) return false;
  return error{errc::failed, path_ + ": the copy could not be written: " +
                                 sqlite3_errstr(got == SQLITE_DONE ? ended : got)};
}

result<record> sqlite_file::read(const look& l) {
  record r;
  int got = SQLITE_DONE;
  {
    query one{get_};
    got = one.with(l.key).step();
    if (got == SQLITE_ROW) {
      r = {one.number(0), one.bytes(1)};
      got = SQLITE_DONE;
    }
  }
  if (got == SQLITE_DONE && l.most > 0) {
    query each{rows_};
    each.with(std::uint64_t{l.keys_only}).with(l.from).with(l.to).with(std::uint64_t{l.most});
    std::size_t bytes = 0;
    while ((got = each.step()) == SQLITE_ROW) {
      piece p{each.bytes(0), each.bytes(1)};
      bytes += p.key.size() + p.value.size();
      if (bytes > most_row_bytes && !r.rows.empty()) {
        got = SQLITE_DONE;
        break;
      }
      r.rows.push_back(std::move(p));
    }
  }
  if (got == SQLITE_DONE) return r;
  return wrong(errc::failed, "could not be read: " + std::string{sqlite3_errmsg(db_)});
}

}  // namespace coppice::store
