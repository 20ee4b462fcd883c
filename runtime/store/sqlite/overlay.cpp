// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/overlay_private.hpp>

#include <coppice/actors/codec/reader.hpp>
#include <coppice/actors/codec/writer.hpp>

#include <span>

namespace coppice::store {

const record_overlay::entry* record_overlay::find(std::string_view key) const {
  const auto found = all_.find(key);
  return found == all_.end() ? nullptr : &found->second;
}

record_overlay::entry record_overlay::exchange(std::string_view key, entry now) {
  const auto at = all_.lower_bound(key);
  if (at != all_.end() && at->first == key)
    return now.value.empty() ? std::move(all_.extract(at).mapped())
                             : std::exchange(at->second, std::move(now));
  if (!now.value.empty()) all_.emplace_hint(at, key, std::move(now));
  return {};
}

bool record_overlay::replay(std::string_view row) {
  for (detail::reader from{std::as_bytes(std::span{row}), 0}; !from.at_end();) {
    std::string_view key, value;
    std::uint64_t version = 0;
    if (!from.text(key) || !from.unsigned_integer(version) || !from.text(value) ||
        value.empty() != (version == 0))
      return false;
    exchange(key, {version, std::string{value}});
    committed_bytes_ = log_bytes_ += weight_of(key, value);
  }
  return !row.empty();
}

void record_overlay::change(std::string_view key, std::uint64_t version, std::string_view value) {
  if (value.empty() && log_bytes_ == 0) return;  // a replay could not undo it
  detail::writer to{row_};
  to.close(
      to.text(to.unsigned_integer(to.text(to.open(), key), value.empty() ? 0 : version), value));
  undo_.emplace_back(key, exchange(key, {version, std::string{value}}));
  row_bytes_ += weight_of(key, value);
  log_bytes_ += weight_of(key, value);
}

record_overlay::entries::const_iterator record_overlay::on_folded(entries::const_iterator at) {
  auto folded = all_.extract(at++);
  undo_.emplace_back(std::move(folded.key()), std::move(folded.mapped()));
  return at;
}

std::string_view record_overlay::row() const noexcept {
  return {reinterpret_cast<const char*>(row_.data()), row_.size()};
}

void record_overlay::commit() {
  committed_bytes_ = log_bytes_;
  row_bytes_ = 0;
  row_.clear();
  undo_.clear();
  if (constexpr std::size_t kept_bytes = 1 << 20; row_.capacity() > kept_bytes) {
    row_.shrink_to_fit();
    undo_.shrink_to_fit();
  }
}

void record_overlay::roll_back() {
  for (; !undo_.empty(); undo_.pop_back())
    exchange(undo_.back().first, std::move(undo_.back().second));
  log_bytes_ = committed_bytes_;
  commit();
}

}  // namespace coppice::store
