// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/event_block.hpp>

#include <coppice/actors/codec/reader.hpp>
#include <coppice/actors/codec/writer.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

void block_writer::add(const event_row& e) {
  writer to{rows_};
  std::size_t fields = 5;  // trailing fields are left out while they are empty
  if (e.born_ms != 0) fields = 6;
  if (!e.trace.empty()) fields = 7;
  if (e.sender != 0) fields = 8;
  if (!e.caller.empty()) fields = 9;
  to.array(fields);
  to.unsigned_integer(e.number);
  to.unsigned_integer(e.key);
  to.unsigned_integer(e.born);
  to.unsigned_integer(e.shape);
  to.text(e.body);
  if (fields > 5) to.unsigned_integer(e.born_ms);
  if (fields > 6) to.text(e.trace);
  if (fields > 7) to.unsigned_integer(e.sender);
  if (fields > 8) to.text(e.caller);
  ++count_;
}

std::string block_writer::take() {
  std::string value{reinterpret_cast<const char*>(rows_.data()), rows_.size()};
  rows_.clear();
  count_ = 0;
  return value;
}

bool block_reader::next(event_row& into) {
  if (!value_ || at_ >= value_->size()) return false;
  const auto all = std::as_bytes(std::span{*value_});
  reader from{all.subspan(at_), 0};
  std::size_t fields = 0;
  std::uint64_t key = 0, born = 0, shape = 0, born_ms = 0;
  if (!from.array(fields) || fields < 5 || !from.unsigned_integer(into.number) ||
      !from.unsigned_integer(key) || !from.unsigned_integer(born) ||
      !from.unsigned_integer(shape) || !from.text(into.body))
    return false;
  into.trace = into.caller = {};
  into.sender = 0;
  if (fields > 5 && !from.unsigned_integer(born_ms)) return false;
  if (fields > 6 && !from.text(into.trace)) return false;
  if (fields > 7 && !from.unsigned_integer(into.sender)) return false;
  if (fields > 8 && !from.text(into.caller)) return false;
  for (; fields > 9; --fields)
    if (!from.skip()) return false;
  into.born_ms = static_cast<std::uint32_t>(born_ms % 1'000);
  into.key = static_cast<std::uint32_t>(key);
  into.born = static_cast<std::uint32_t>(born);
  into.shape = static_cast<std::uint32_t>(shape);
  at_ = all.size() - from.left();
  after_ = into.number;
  return true;
}

bool block_reader::find(std::uint64_t number, event_row& into) {
  if (number <= after_) at_ = after_ = 0;
  while (next(into))
    if (into.number >= number) return into.number == number;
  return false;
}

}  // namespace coppice::detail
