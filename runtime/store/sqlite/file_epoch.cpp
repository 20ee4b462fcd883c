// SPDX-License-Identifier: BSD-3-Clause
// The epoch of a store file. The table `epoch` has at most one row: a random id, and a copy of the
// file's counter. Every release raises that counter with its first write after opening the file,
// but only a connection with the temporary trigger below updates the copy.
#include <coppice/runtime/store/sqlite/connection_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

namespace coppice::store {

namespace {

constexpr const char* select_epoch = "SELECT epoch.id FROM epoch, store WHERE counter = version";
constexpr const char* follow_counter =
    "CREATE TEMP TRIGGER IF NOT EXISTS follow_counter AFTER UPDATE OF version ON main.store "
    "BEGIN UPDATE epoch SET counter = NEW.version WHERE counter = OLD.version; END";
constexpr const char* begin_epoch =
    "BEGIN; CREATE TABLE IF NOT EXISTS epoch (id BLOB NOT NULL, counter INTEGER NOT NULL); "
    "DELETE FROM epoch; INSERT INTO epoch SELECT randomblob(16), version FROM store; COMMIT";

}  // namespace

void sqlite_file::continue_epoch() {
  const std::lock_guard lock{mutex_};
  // Without the trigger, the next write ends the epoch.
  if (!select_bytes(db_, select_epoch).empty()) run(follow_counter);
}

result<epoch> sqlite_file::current_epoch() {
  const std::lock_guard lock{mutex_};
  if (auto in_place = verify_files(); !in_place) return in_place.error();
  std::string id = select_bytes(db_, select_epoch);
  if (id.empty()) {
    // On a full disk reads must keep working, so a failure only leaves the epoch unknown.
    if (run(begin_epoch) == SQLITE_OK) run(follow_counter);
    if (!sqlite3_get_autocommit(db_)) run("ROLLBACK");
    if (auto in_place = finish_write(); !in_place) return in_place.error();
    id = select_bytes(db_, select_epoch);
  }
  may_have_epoch_ = true;
  return epoch{id.empty() ? id : id_ + id, true};
}

result<void> sqlite_file::end_epoch() {
  const std::lock_guard lock{mutex_};
  if (!may_have_epoch_) return {};
  if (auto in_place = verify_files(); !in_place) return in_place;
  const int code = run("DELETE FROM epoch");
  const std::string why = sqlite3_errmsg(db_);
  if (auto in_place = finish_write(); !in_place) return in_place;
  // SQLite reports an exhausted quota as an I/O error.
  if (code != SQLITE_OK && !why.starts_with("no such table"))
    return wrong(code == SQLITE_FULL || code == SQLITE_IOERR ? errc::limit : errc::failed,
                 "could not be written: " + why);
  may_have_epoch_ = false;
  return {};
}

}  // namespace coppice::store
