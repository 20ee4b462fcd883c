// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/etcd_private.hpp>

/// Frees space in etcd, unless `server_options::maintenance` is off. These operations affect all
/// users of the servers and may need the root role. Failures go to `server_options::warn`.
namespace coppice::store {

/// Passes a problem to `server_options::warn`, at most every ten minutes for each `kind`.
void warn_seldom(server_options& options, const std::string& kind, const std::string& details);

/// Discards the history of all keys up to the current revision.
void compact_etcd(etcd_connection& line, server_options& options);

/// To be called when etcd reports that it is full: compacts, defragments each server and clears the
/// alarm, at most every ten seconds. Returns whether a request is worth repeating now.
bool make_room_in_etcd(etcd_connection& line, server_options& options);

}  // namespace coppice::store
