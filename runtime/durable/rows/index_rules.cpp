// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/index_rules_private.hpp>

#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <numeric>

namespace coppice::detail {

namespace {

/// In the catalog, whose rows many changes of a batch may carry. No escaped id contains "%i".
std::string index_control_prefix(std::string_view group) {
  return std::string{store::catalog_root} + "%indexes/" + key_segment(group) + '/';
}

}  // namespace

std::string index_prefix(std::string_view group, std::uint64_t identity) {
  return std::string{index_root} + key_segment(group) + '/' + hex_of(identity) + '/';
}

std::pair<std::string, std::uint64_t> index_of_row(std::string_view key) {
  key.remove_prefix(index_root.size());
  const std::size_t slash = key.find('/');
  return {from_key_segment(key.substr(0, slash)), hex_in<std::uint64_t>(key.substr(slash + 1))};
}

std::string index_status_key(std::string_view group, std::uint64_t identity) {
  return index_control_prefix(group) + "status/" + hex_of(identity);
}

store::piece write_mark::as_row(std::string_view group) const {
  const std::uint64_t sum = std::accumulate(indexes.begin(), indexes.end(), std::uint64_t{0});
  return {index_control_prefix(group) + "mark/" + hex_of(sum), row_value(*this)};
}

std::string index_status::progress() const {
  if (now != phase::filling || step == 0) return {};
  return "step " + std::to_string(step) + " of 4, " + std::to_string(rows_read) + " rows read";
}

/// The status sorts after the marks, so a reply that has it has all of them.
store::look index_view::question(std::string_view group, std::uint64_t identity) {
  constexpr std::uint32_t max_rows = 10'000;
  const std::string key = index_status_key(group, identity);
  return {key, max_rows, index_control_prefix(group), key + '\0'};
}

index_view::index_view(const store::record& answer, std::string_view group,
                       std::uint64_t identity) {
  const std::string own = index_status_key(group, identity),
                    of_marks = index_control_prefix(group) + "mark/";
  for (const store::piece& row : answer.rows) {
    if (row.key == own && !read_value(row.value, status)) status = {};
    if (!row.key.starts_with(of_marks)) continue;
    if (write_mark x; !read_value(row.value, x) || std::ranges::count(x.indexes, identity) == 0)
      marks += route_hash(row.value);
  }
}

std::string index_view::why_incomplete(const index_witness::view& peers) const {
  if (status.marks != marks)
    return "a build without it has written records; it is filled 10 s after the last such write";
  if (status.now != index_status::phase::complete) return "it is being filled";
  if (!peers.is_trusted) return "this node is checking whether it needs a scan";
  return {};
}

index_status index_view::after_reset() const noexcept {
  return {.marks = status.marks, .settled_marks = is_filled() ? marks : status.settled_marks};
}

tick index_rules::observed::age(std::uint64_t current, tick asked_at, tick now) {
  if (std::exchange(value, current) != current) since = now;
  return asked_at - since;
}

index_rules::action index_rules::next(const index_view& stored, const index_witness::view& seen,
                                      bool has_other_writers, tick asked_at, tick now) {
  constexpr tick quiet_ms = 2 * write_mark::period_ms + 100, takeover_ms = 10 * heartbeat_ms;
  const bool is_quiet = marks_.age(stored.marks, asked_at, now) >= quiet_ms;
  const bool is_abandoned = write_.age(stored.status.write, asked_at, now) >= takeover_ms;
  if (!seen.is_trusted) {
    if (seen.is_trusted_by_peer) return action::trust;
    return seen.peers >= peers_ || now - started_at_ >= peer_wait_ms ? action::reset : action::wait;
  }
  if (stored.status.marks != stored.marks)
    return is_quiet || !has_other_writers ? action::fill : action::wait;
  if (stored.status.now == index_status::phase::complete) return action::wait;
  return stored.status.now == index_status::phase::unfilled || is_abandoned ? action::fill
                                                                            : action::wait;
}

}  // namespace coppice::detail
