// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/scanner_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::store {

namespace {

/// The size of the values is unknown before the first page, and each may exceed a megabyte.
constexpr std::size_t first_page_rows = 8, first_page_keys = 1'000;
constexpr int max_scan_restarts = 8;

}  // namespace

etcd_range etcd_scanner::cursor::request(const look& l) const {
  return {.key = pager.from(),
          .end = pager.end(),
          .limit = std::min<std::size_t>(page_rows, l.most - rows.size()),
          .keys_only = l.keys_only,
          .revision = revision};
}

etcd_scanner::cursor etcd_scanner::begin(const look& l) const {
  const etcd_keys& keys = session_.keys();
  const std::size_t zoom = l.to == large_range_end_ ? large_range_zoom_ : 0;
  return {.pager = {keys.record(l.from), keys.record(l.to), zoom},
          .page_rows = l.keys_only ? first_page_keys : first_page_rows,
          .done = l.most == 0 || l.from >= l.to};
}

void etcd_scanner::add_page(const look& l, cursor& scan, const etcd_message& range,
                            std::uint64_t revision) {
  if (scan.revision == 0) scan.revision = revision;
  std::vector<etcd_entry> page = take_page(range, scan.pager);
  if (scan.pager.zoom() > 0 || l.to == large_range_end_) {
    large_range_end_ = l.to;
    large_range_zoom_ = scan.pager.done() ? 0 : scan.pager.zoom();
  }
  const std::size_t prefix_size = session_.keys().record().size();
  for (etcd_entry& entry : page) {
    piece row{entry.key.substr(prefix_size), std::move(entry.value)};
    scan.bytes += row.key.size() + row.value.size();
    if (scan.bytes > max_row_bytes && !scan.rows.empty()) break;
    scan.rows.push_back(std::move(row));
  }
  scan.done = scan.pager.done() || scan.rows.size() >= l.most || scan.bytes > max_row_bytes;
  if (scan.done || scan.rows.empty()) return;
  const std::size_t row_bytes = scan.bytes / scan.rows.size() + 1;
  scan.page_rows = std::max<std::size_t>((max_row_bytes - scan.bytes) / row_bytes, 1);
}

result<std::vector<piece>> etcd_scanner::complete(const look& l, cursor scan) {
  for (int restarts = 0; !scan.done;) {
    transaction read;
    read.get(scan.request(l));
    const auto found = session_.run_repeatable(std::move(read));
    if (found) add_page(l, scan, range_in(*found), revision_in(*found));
    else if (mentions(found.error(), "has been compacted") && ++restarts <= max_scan_restarts)
      scan = begin(l);
    else return found.error();
  }
  return std::move(scan.rows);
}

}  // namespace coppice::store
