// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/partition_loader_private.hpp>

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>

#include <algorithm>
#include <memory>
#include <string_view>

namespace coppice::detail {

std::optional<store::look> partition_loader::next_request() const {
  if (is_complete()) return std::nullopt;
  const bool needs_bodies = policy_.schedules_by_receiver();
  // The kinds of rows, by stage.
  const std::string_view first = needs_bodies ? "tedn" : "tidn",
                         last = needs_bodies ? "tedr" : "tidr";
  const auto at = static_cast<std::size_t>(stage_);
  return store::look{{},
                     rows_per_page_,
                     next_key_.empty() ? prefix_ + first[at] + '/' : next_key_,
                     prefix_ + last[at] + '0',
                     stage_ == stage::dead_letters};
}

void partition_loader::take(const store::record& page, tick now, std::int64_t wall_now) {
  for (const store::piece& row : page.rows) {
    const std::string_view key = std::string_view{row.key}.substr(prefix_.size() + 2);
    const auto number = hex_in<std::uint64_t>(key.substr(0, 16));
    if (stage_ == stage::retries) {
      take_retry(number, row.value, now, wall_now);
    } else if (stage_ == stage::blocks) {
      blocks_.open(number, row.value, [this](const event_row& one) { add(one, 0); });
    } else if (stage_ == stage::dead_letters) {
      found_.dead_letters.emplace(number, hex_in<std::uint32_t>(key.substr(17, 8)));
    } else {
      found_.notes.push_back(row);
    }
  }
  next_key_ = page.rows.empty() ? std::string{} : page.rows.back().key + '\0';
  if (page.rows.empty()) stage_ = static_cast<stage>(static_cast<int>(stage_) + 1);
}

void partition_loader::add(const event_row& e, tick due) {
  found_.messages[e.number] = {e.key, e.born, due, policy_.sender_of(e),
                               policy_.receiver_of(e.body)};
}

void partition_loader::take_retry(std::uint64_t number, const std::string& value, tick now,
                                  std::int64_t wall_now) {
  retry_record record;
  read_value(value, record);
  block_reader block{std::make_shared<const std::string>(std::move(record.event))};
  if (event_row e; block.next(e)) {
    e.number = number;
    add(e, std::max<tick>(now + remaining_delay(spec_, record, wall_now), 1));
    found_.failed.record(number, record, now, wall_now);
  }
}

}  // namespace coppice::detail
