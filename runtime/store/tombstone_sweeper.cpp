// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/tombstone_sweeper_private.hpp>

#include <coppice/runtime/store/number_list_private.hpp>

#include <algorithm>

namespace coppice::store {

namespace {

constexpr std::chrono::minutes sweep_interval{1};
/// How often the elapsed time is written. A process that ends sooner adds none.
constexpr std::chrono::minutes tombstone_age_interval{10};
constexpr std::uint64_t tombstone_seconds = 86'400;
/// The tombstones of a whole day expire at once. Their deletion is overdue after this time.
constexpr std::chrono::hours time_for_one_day{1};

}  // namespace

bool tombstone_sweeper::run(database& store, time_point now, time_point (*clock)()) {
  const bool is_due = now >= next_sweep_;
  if (is_due) {
    next_sweep_ = now + sweep_interval;
    if (!is_deleting()) deleting_since_ = now;
    expired_below_ = update_age(store, now);
  }
  if (!is_deleting() || now < next_page_) return is_due;
  const std::uint32_t rows = size_.rows();
  if (!store.sweep(expired_below_, rows)) expired_below_ = 0;
  const pacing::page last{now, clock ? clock() : now, is_deleting() ? rows : 0,
                          pacing::demand::busy, now - (deleting_since_ + time_for_one_day)};
  size_.on_page(last);
  next_page_ = last.ended + share_.on_page(last);
  return true;
}

/// Returns the version below which tombstones may be deleted; 0: none may.
std::uint64_t tombstone_sweeper::update_age(database& store, time_point now) {
  const auto next_version = store.next_version();
  if (!next_version || *next_version == 0) return 0;
  const auto found = store.read({key});
  if (!found) return 0;
  if (!unchanged_since_ || found->version != version_) unchanged_since_ = now;
  version_ = found->version;
  const auto elapsed = std::chrono::floor<std::chrono::seconds>(now - *unchanged_since_);

  auto [expired_below, ageing_below, age] = parse_numbers<3>(found->value);
  // Versions that follow a clock can fall, and a new tombstone would then look old.
  const bool has_fallen = *next_version < ageing_below;
  if (has_fallen) {
    expired_below = std::min(expired_below, *next_version);
    ageing_below = 0;
  }
  if (has_fallen || elapsed >= tombstone_age_interval) {
    age += static_cast<std::uint64_t>(elapsed.count());
    if (ageing_below == 0 || age >= tombstone_seconds) {
      expired_below = std::max(expired_below, ageing_below);
      ageing_below = *next_version;
      age = 0;
    }
    const change update{key, version_, format_numbers({expired_below, ageing_below, age})};
    if (const auto done = store.write({&update, 1}); done && done->front().version != 0) {
      version_ = done->front().version;
      unchanged_since_ = now;
    }
  }
  return rules_.age_tombstones ? expired_below : ageing_below;
}

}  // namespace coppice::store
