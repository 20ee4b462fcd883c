// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/session_private.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace coppice::store {

/// Reads the rows of a `look`, page by page, as they were at the revision of the first page. It
/// reads a few rows first, and then as many as should fit, judging by their size.
class etcd_scanner {
 public:
  /// `session` must outlive the scanner.
  explicit etcd_scanner(etcd_session& session) : session_(session) {}

  /// The progress of one scan.
  struct cursor {
    etcd_pager pager;
    std::size_t page_rows;  ///< the limit of the next request
    std::uint64_t revision = 0;  ///< 0 before the first page
    std::vector<piece> rows{};
    std::size_t bytes = 0;
    bool done = false;

    /// The request for the next page. Requires that the scan is not done.
    etcd_range request(const look& l) const;
  };

  cursor begin(const look& l) const;
  /// Takes the result of `cursor::request`, and etcd's revision at that time. The caller may thus
  /// send the first request together with others.
  void add_page(const look& l, cursor& scan, const etcd_message& range, std::uint64_t revision);
  /// Reads the remaining pages. Starts again if etcd is compacted past the scan's revision.
  result<std::vector<piece>> complete(const look& l, cursor scan);

 private:
  etcd_session& session_;
  // The end and the zoom of the latest scan of a large range, which its caller is likely to resume.
  std::string large_range_end_;
  std::size_t large_range_zoom_ = 0;
};

}  // namespace coppice::store
