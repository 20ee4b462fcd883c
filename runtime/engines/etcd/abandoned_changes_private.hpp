// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/session_private.hpp>

#include <chrono>
#include <cstdint>

namespace coppice::store {

/// Finishes large changes whose writer died after the commit, because their record may never be
/// read again. The connection adds `check_request` to a scan whenever a check is due.
///
/// The first check of a connection finishes every change that has a note. A later check finishes
/// only those that had a note at the previous check, so it rarely competes with a live writer.
class abandoned_changes {
 public:
  /// Both arguments must outlive this object.
  abandoned_changes(etcd_session& session, server_options& options)
      : session_(session), options_(options) {}

  bool is_check_due() const { return std::chrono::steady_clock::now() >= next_check_; }
  /// The request for the first page of notes.
  etcd_range check_request() const;
  /// Takes the result of `check_request` and etcd's revision at that time. Returns whether rows may
  /// have changed. A change that is damaged or does not fit into etcd causes a warning and no
  /// error, because reads must keep working; the next check tries it again.
  result<bool> finish(const etcd_message& first_page, std::uint64_t revision);

 private:
  result<void> finish_or_warn(const etcd_entry& note);

  etcd_session& session_;
  server_options& options_;
  std::chrono::steady_clock::time_point next_check_{};
  std::uint64_t checked_revision_ = 0;  ///< 0 before the first check
};

}  // namespace coppice::store
