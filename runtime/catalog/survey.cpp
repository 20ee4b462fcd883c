// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/survey_private.hpp>

#include <coppice/runtime/durable/rows/epoch_stamp_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

using peer_phase = catalog_announcement::phase;

constexpr tick first_report_ms = 1'000, report_interval_ms = 10'000;
constexpr std::chrono::milliseconds max_pause{1'000};

}  // namespace

peer_phase catalog_survey::phase() const noexcept {
  if (is_complete_) return peer_phase::complete;
  return is_scanning_ ? peer_phase::scanning : peer_phase::unknown;
}

bool catalog_survey::follow(const std::vector<catalog_peer>& peers) {
  yields_to_peer_ = std::ranges::any_of(peers, [&](const catalog_peer& p) {
    return p.said.now == peer_phase::scanning && p.name < node_;
  });
  const auto is_complete = [](const catalog_peer& p) { return p.said.now == peer_phase::complete; };
  return std::ranges::any_of(peers, is_complete) && !std::exchange(is_complete_, true);
}

bool catalog_survey::check_stamp(std::size_t shard, const store::record& answer) {
  const epoch_stamps stamps{answer};
  checked_shards_.insert(shard);
  if (stamps.is_current(stamps.of_catalog)) ++current_stamps_;
  if (current_stamps_ != shards_) return false;
  is_complete_ = true;
  return true;
}

bool catalog_survey::is_needed() const noexcept { return !is_complete_ && !yields_to_peer_; }

bool catalog_survey::begin_if_needed(std::uint32_t skipped_shards) {
  if (is_scanning_ || skipped_shards != 0 || !is_needed()) return false;
  attempt_ = {.scan = catalog_scan::everything(shards_)};
  is_scanning_ = true;
  return true;
}

bool catalog_survey::continue_if_needed(bool is_node_stopping) {
  if (is_node_stopping || !is_needed()) is_scanning_ = false;
  return is_scanning_;
}

std::size_t catalog_survey::shard() const {
  if (attempt_.stamps.size() < shards_) return attempt_.stamps.size();
  return attempt_.scan.question() ? attempt_.scan.shard() : attempt_.written_shards;
}

std::optional<store::look> catalog_survey::question() const {
  if (attempt_.stamps.size() < shards_) return epoch_stamps::question();
  return attempt_.scan.question();
}

catalog_survey::after_read catalog_survey::on_read(const result<store::record>& answer,
                                                   tick asked_at, tick now) {
  if (!answer) return {retry_delay};
  if (attempt_.stamps.size() < shards_) {
    const epoch_stamps stamps{*answer};
    attempt_.stamps.push_back(stamps.current);
    if (!stamps.is_current(stamps.of_catalog))
      attempt_.reason = epoch_stamps::why_not_current(stamps.of_catalog);
    attempt_.report_at = now + first_report_ms;
    return {};
  }
  attempt_.scan.take(*answer);
  // The scan takes about a fifth of the store's time.
  const std::chrono::milliseconds pause{4 * (now - asked_at + 1)};
  return {std::min(pause, max_pause), report_progress(answer->rows.size(), now)};
}

/// Says nothing about a short scan.
std::string catalog_survey::report_progress(std::size_t rows, tick now) {
  attempt_.rows += rows;
  if (rows == 0 || now < attempt_.report_at) return {};
  attempt_.report_at = now + report_interval_ms;
  std::string text =
      "scanning the store to complete its catalog: " + std::to_string(attempt_.rows) + " rows read";
  if (!attempt_.reason.empty()) text += "; " + std::exchange(attempt_.reason, {});
  return text;
}

std::vector<store::piece> catalog_survey::rows_to_write() const {
  const std::size_t to = attempt_.written_shards;
  std::vector<store::piece> rows;
  if (to == store::home_shard) rows = attempt_.scan.missing_rows();
  rows.push_back(epoch_stamps::catalog_row(attempt_.stamps.at(to)));
  return rows;
}

void catalog_survey::on_written(bool has_succeeded) {
  attempt_.written_shards = has_succeeded ? attempt_.written_shards + 1 : 0;
  if (attempt_.written_shards < shards_) return;
  is_scanning_ = false;
  is_complete_ = true;
}

}  // namespace coppice::detail
