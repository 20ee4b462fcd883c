// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/detail/block_log.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

namespace {

event_row index_entry_of(const event_row& e) noexcept {
  return {.number = e.number,
          .key = e.key,
          .born = e.born,
          .shape = e.shape,
          .sender = static_cast<std::uint16_t>(e.sender)};
}

}  // namespace

std::string block_log::key_of(char kind, std::uint64_t first) const {
  std::string key;
  key.reserve(folder_.size() + 18);
  (key += folder_) += kind;
  key += '/';
  append_hex(key, first, 16);
  return key;
}

void block_log::open(std::uint64_t first, const std::string& index,
                     const std::function<void(const event_row&)>& tell) {
  block b{first};
  event_row e;
  for (block_reader rows{std::make_shared<const std::string>(index)}; rows.next(e);) {
    b.last = e.number;
    if (gone_.has(e.number)) continue;
    ++b.left;
    tell(e);
  }
  blocks_.emplace(first, std::move(b));
}

// ---- enqueue, take, acknowledge -----------------------------------------------------------------

void block_log::enqueue(const event_row& e) {
  // A large event gets a row of its own, because an engine limits the size of a row.
  if (e.body.size() > limits_.block_bytes) end_block();
  if (next_first_ == 0) next_first_ = e.number;
  if (next_.count() == 0) block_first_ = e.number;
  block_last_ = e.number;
  next_.add(e);
  next_index_.add(index_entry_of(e));
  uncommitted_ += e.body.size();
  if (next_.size() > limits_.block_bytes) end_block();
}

bool block_log::take(std::uint64_t number, taken& into) {
  block_reader& from = block_of(number)->second.value;
  if (!from) return false;
  into.bytes = from.value();
  if (!from.find(number, into.event)) into.event = {number};  // a damaged event has no body
  return true;
}

void block_log::acknowledge(std::uint64_t number, pieces& to) {
  const auto at = block_of(number);
  if (--at->second.left > 0) return gone_.add(number);
  gone_.remove(at->first, at->second.last);
  to.push_back({key_of('e', at->first), {}});
  to.push_back({key_of('i', at->first), {}});
  forget(at->second);
  blocks_.erase(at);
}

// ---- writing and reading ------------------------------------------------------------------------

void block_log::write(std::uint64_t first, block_writer& rows, block_writer& index, pieces& to) {
  to.push_back({key_of('e', first), rows.take()});
  to.push_back({key_of('i', first), index.take()});
}

void block_log::commit(pieces& to) {
  end_block();
  std::move(ended_.begin(), ended_.end(), std::back_inserter(to));
  ended_.clear();
  uncommitted_ = 0;
  next_first_ = 0;
}

std::string block_log::where(std::uint64_t number) {
  return key_of('e', reads_ = block_of(number)->first);
}

std::string block_log::row_of(std::uint64_t number) const {
  if (next_.count() != 0 && number >= block_first_) return key_of('e', block_first_);
  return key_of('e', std::prev(blocks_.upper_bound(number))->first);
}

std::string block_log::with_gaps() {
  // The removal of a subscription deletes its blocks, and leaves their numbers in the record.
  if (blocks_.empty()) gone_ = {};
  else if (gone_.ranges.size() > limits_.block_gaps) gone_.remove(0, blocks_.begin()->first - 1);
  return gone_.ranges.size() > limits_.block_gaps ? where(gone_.ranges.front().from)
                                                  : std::string{};
}

void block_log::has_read(std::string value, pieces& to) {
  const auto at = blocks_.find(reads_);
  if (at == blocks_.end()) return;  // its last event was acknowledged meanwhile
  remember(at->first, at->second, std::move(value));
  if (gone_.ranges.size() <= limits_.block_gaps) return;
  block_writer rows, index;
  event_row e;
  bool any_gone = false;
  for (block_reader all{at->second.value.value()}; all.next(e);) {
    if (gone_.has(e.number)) {
      any_gone = true;
      continue;
    }
    rows.add(e);
    index.add(index_entry_of(e));
  }
  if (!any_gone) return;
  gone_.remove(at->first, at->second.last);
  write(at->first, rows, index, to);
  remember(at->first, at->second, to[to.size() - 2].value);
}

/// Caches the block, and evicts the oldest cached blocks if the cache is full.
void block_log::remember(std::uint64_t first, block& b, std::string value) {
  forget(b);
  in_memory_ += value.size();
  b.value = block_reader{std::make_shared<const std::string>(std::move(value))};
  remembered_.push_back(first);
  while (in_memory_ > limits_.cached_block_bytes && remembered_.size() > 1) {
    const auto oldest = blocks_.find(remembered_.front());
    remembered_.pop_front();
    if (oldest != blocks_.end() && &oldest->second != &b) forget(oldest->second);
  }
}

void block_log::drop_cache() {
  for (const std::uint64_t first : std::exchange(remembered_, {}))
    if (const auto cached = blocks_.find(first); cached != blocks_.end()) forget(cached->second);
}

void block_log::forget(block& b) {
  if (b.value) in_memory_ -= b.value.value()->size();
  b.value = {};
}

void block_log::end_block() {
  const std::uint32_t count = next_.count();
  if (count == 0) return;
  write(block_first_, next_, next_index_, ended_);
  block& b = blocks_.emplace_hint(blocks_.end(), block_first_, block{block_last_, count})->second;
  const std::string& value = ended_[ended_.size() - 2].value;
  if (in_memory_ == 0 || in_memory_ + value.size() <= limits_.cached_block_bytes)
    remember(block_first_, b, value);
}

}  // namespace coppice::detail
