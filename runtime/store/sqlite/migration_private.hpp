// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/connection_private.hpp>

#include <functional>
#include <string>

namespace coppice::store {

/// Whether opening the file may start a migration, or recover the large WAL of an interrupted one.
/// Reads only the file's header and takes no lock.
bool may_need_migration(const std::string& path);

/// Brings a store file to the current layout and format. Does nothing to a
/// current file. `db` is locked, in WAL mode, and has no statement in progress.
///
/// For the layout, the records are copied to an unnamed file in the same directory, whose pages
/// then replace those of the store in one transaction. The store keeps its inode, lock, identity
/// and versions, and a crash leaves one layout or the other. A failure is logged as a warning; the
/// file remains usable.
void migrate_store(sqlite3* db, const std::string& path,
                   const std::function<void(bool warning, const std::string&)>& log);

}  // namespace coppice::store
