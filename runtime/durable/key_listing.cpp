// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/key_scan_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/detail/event_key.hpp>

#include <algorithm>
#include <utility>

namespace coppice {

template struct detail::wire_record<list_keys>;

namespace detail {

result<key_scan> key_scan::begin(const std::string& group, const list_keys& request) {
  if (request.limit == 0 || request.limit > list_keys::max_limit)
    return invalid_request("`limit` must be from 1 to " + std::to_string(list_keys::max_limit));
  if (request.prefix.size() > max_actor_key_bytes || request.after.size() > max_actor_key_bytes)
    return invalid_request("`prefix` and `after` must be at most 256 bytes long, like a key");
  key_scan scan;
  const std::string first = actor_record_key(group, request.prefix);
  scan.base_ = actor_record_key(group, {});
  scan.from_ = std::max(first, actor_record_key(group, request.after) + '\0');
  scan.to_ = end_of_prefix(first);
  scan.limit_ = request.limit;
  return scan;
}

std::optional<store::look> key_scan::question() const {
  constexpr std::uint32_t fewest_rows = 64;  // some may be erased
  if (reads_left_ == 0) return std::nullopt;
  const auto missing = limit_ - static_cast<std::uint32_t>(page_.keys.size());
  return store::look{{}, std::max(missing + 1, fewest_rows), from_, to_};
}

void key_scan::take(const store::record& answer) {
  reads_left_ = answer.rows.empty() ? 0 : reads_left_ - 1;
  if (answer.rows.empty()) page_.next.clear();
  dedup_table table;
  for (const store::piece& row : answer.rows) {
    const auto record = parse_record(row.value, table);
    const bool live = !record || !record->erased;
    if (live && page_.keys.size() == limit_) {
      reads_left_ = 0;
      return;
    }
    from_ = row.key + '\0';
    page_.next = from_key_segment(std::string_view{row.key}.substr(base_.size()));
    if (live) page_.keys.push_back(page_.next);
  }
}

}  // namespace detail

key_listing::key_listing(std::string group) : group_(std::move(group)) {
  const auto& registry = detail::durable_registry::of(cell_->home());
  if (const auto known = registry.state_type_of(group_); !known) throw bad_result{known.error()};
  store_ = registry.open_store();
}

task<result<key_page>> key_listing::on(const list_keys& request) {
  constexpr std::chrono::seconds read_timeout{10};
  auto scan = detail::key_scan::begin(group_, request);
  if (!scan) co_return scan.error();
  while (auto question = scan->question()) {
    auto asked = ask(store_, std::move(*question), read_timeout);
    const auto answer = co_await asked;
    if (!answer)
      co_return detail::naming_silent_shards(
          answer.error(), detail::durable_registry::of(cell_->home()).shards().silent());
    scan->take(*answer);
  }
  co_return std::move(*scan).page();
}

}  // namespace coppice
