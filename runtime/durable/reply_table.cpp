// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/reply_table_private.hpp>

#include <coppice/actors/detail/route_hash.hpp>
#include <coppice/runtime/durable/reply_rows_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// All blocks fit into one page, and a page of the longest row keys is not cut short.
constexpr std::uint32_t survey_rows = reply_table::max_blocks + 8;
/// A key gets a further row when it is used again after its expiry, until the next sweep.
constexpr std::uint32_t max_rows_of_name = 1'000;
/// A block may exceed this by its last reply.
constexpr std::size_t full_block_bytes = std::size_t{128} << 10;
constexpr std::size_t name_hash_bytes = 4;

/// The high bits of a product, because the low ones of FNV-1a are weak.
std::string hash_of_name(std::string_view name) {
  std::uint64_t hash = route_hash(name);
  hash = (hash ^ hash >> 32) * 0x9e37'79b9'7f4a'7c15;
  std::string bytes(name_hash_bytes, '\0');
  for (char& each : bytes) each = static_cast<char>(std::exchange(hash, hash << 8) >> 56);
  return bytes;
}

std::string name_of_block(std::string_view hashes) {
  return std::string{block_mark}.append(hashes) + '/';
}

std::int64_t expiry_of_row(std::string_view key) {
  return time_in_key(key, key.substr(0, key.rfind('/') + 1));
}

}  // namespace

reply_table::reply_table(std::string_view record, recent_replies& recent)
    : path_(path_of_record(record)), prefix_(std::string{key_root} + path_), recent_(recent) {}

// ---- the survey ---------------------------------------------------------------------------------

std::optional<store::look> reply_table::survey(moment now) {
  if (has_single_rows_ && now.has_expired(survey_again_at_) && cursor_.empty())
    is_surveyed_ = has_single_rows_ = false;
  if (dropped_until_ != 0 && !now.has_expired(dropped_until_)) {  // the clock may have been wrong
    dropped_until_ = 0;
    forget_survey();
  }
  if (is_surveyed_) return std::nullopt;
  // Once it is known that there are single rows, only the blocks matter.
  const std::string range = has_single_rows_ ? prefix_ + std::string{block_mark} : prefix_;
  return store::look{{}, survey_rows, std::max(cursor_, range), end_of_prefix(range), true};
}

void reply_table::on_survey(std::span<const store::piece> rows, std::int64_t again_at) {
  const std::string blocks = prefix_ + std::string{block_mark};
  for (const store::piece& row : rows) {
    if (const std::string_view key = row.key; key.starts_with(blocks)) {
      add_block(key.substr(blocks.size(), key.rfind('/') - blocks.size()), expiry_of_row(key));
    } else {
      has_single_rows_ = true;
      survey_again_at_ = std::max(survey_again_at_, again_at);
    }
  }
  is_surveyed_ = rows.size() < survey_rows || rows.back().key >= end_of_prefix(blocks);
  cursor_ = is_surveyed_ ? std::string{} : rows.back().key + '\0';
}

void reply_table::forget_survey() noexcept {
  is_surveyed_ = false;
  cursor_.clear();
}

std::string_view reply_table::hashes_of(std::size_t index) const noexcept {
  const std::size_t begin = index == 0 ? 0 : blocks_[index - 1].end;
  return std::string_view{hashes_}.substr(begin, blocks_[index].end - begin);
}

bool reply_table::add_block(std::string_view hashes, std::int64_t expiry) {
  for (std::size_t i = 0; i < blocks_.size(); ++i)
    if (blocks_[i].expiry == expiry && hashes_of(i) == hashes) return false;
  blocks_.push_back({expiry, hashes_.append(hashes).size()});
  return true;
}

void reply_table::drop_expired_blocks(moment now) {
  const auto has_expired = [now](const block& x) { return now.has_expired(x.expiry); };
  if (std::ranges::none_of(blocks_, has_expired)) return;
  std::vector<block> kept;
  std::string hashes;
  for (std::size_t i = 0; i < blocks_.size(); ++i)
    if (has_expired(blocks_[i])) dropped_until_ = std::max(dropped_until_, blocks_[i].expiry);
    else kept.push_back({blocks_[i].expiry, hashes.append(hashes_of(i)).size()});
  blocks_ = std::move(kept);
  hashes_ = std::move(hashes);
}

// ---- lookups ------------------------------------------------------------------------------------

bool reply_table::is_recent(std::string_view name) const noexcept {
  return std::ranges::contains(recent_.all, name, &reply_entry::name);
}

std::vector<reply_entry> reply_table::recent(std::string_view name, moment now) const {
  std::vector<reply_entry> found;
  for (const reply_entry& each : recent_.all)
    if (each.name == name && !now.has_expired(each.expiry)) found.push_back(each);
  return found;
}

std::vector<store::look> reply_table::blocks_with(std::string_view name, moment now) const {
  std::vector<store::look> reads;
  if (blocks_.empty()) return reads;
  const std::string hash = hash_of_name(name);
  for (std::size_t at = hashes_.find(hash); at != std::string::npos;
       at = hashes_.find(hash, at + 1)) {
    const auto in = std::ranges::upper_bound(blocks_, at, {}, &block::end);
    if (at % name_hash_bytes != 0 || now.has_expired(in->expiry)) continue;
    const std::string_view hashes = hashes_of(static_cast<std::size_t>(in - blocks_.begin()));
    const std::string key = key_at_time(prefix_ + name_of_block(hashes), in->expiry);
    reads.push_back({{}, 1, key, key + '\0'});
    at = in->end - 1;
  }
  return reads;
}

store::look reply_table::single_rows_of(std::string_view name, moment now) const {
  const std::string rows = prefix_ + std::string{name};
  return {{},
          max_rows_of_name,
          now.may_expire ? key_at_time(rows, now.wall + 1) : rows,
          end_of_prefix(rows)};
}

bool reply_table::collect(const store::piece& row, std::string_view name, moment now,
                          std::vector<reply_entry>& to) const {
  std::vector<reply_entry> all;
  if (!std::string_view{row.key}.substr(prefix_.size()).starts_with(block_mark))
    all.push_back({std::string{name}, expiry_of_row(row.key), row.value});
  else if (!read_value(row.value, all)) return false;
  for (reply_entry& each : all)
    if (each.name == name && !now.has_expired(each.expiry)) to.push_back(std::move(each));
  return true;
}

// ---- writing ------------------------------------------------------------------------------------

std::size_t reply_table::recent_bytes() const noexcept {
  constexpr std::size_t encoding_bytes = 14;
  std::size_t bytes = 0;
  for (const reply_entry& each : recent_.all)
    bytes += each.name.size() + each.value.size() + encoding_bytes;
  return bytes;
}

std::vector<store::piece> reply_table::stage_turn(moment now) {
  std::vector<store::piece> rows;
  for (reply_entry& each : turn_) {
    recent_.all.push_back(std::move(each));
    if (recent_.all.size() >= max_block_replies || recent_bytes() >= full_block_bytes)
      move_out(now, rows);
  }
  turn_.clear();
  return rows;
}

std::vector<store::piece> reply_table::before_commit(moment now, bool may_stay) {
  std::vector<store::piece> rows;
  std::erase_if(recent_.all, [now](const reply_entry& x) {
    return now.has_expired(x.expiry) && x.expiry >= now.oldest_deletable;
  });
  if (!recent_.all.empty() && (!may_stay || recent_bytes() > max_recent_bytes)) move_out(now, rows);
  // The sweeper could not write the record of a busy actor.
  if (!may_stay || (recent_.all.empty() && now.has_expired(recent_.expiry))) recent_ = {};
  if (recent_.all.empty()) return rows;
  const std::int64_t latest =
      std::ranges::max_element(recent_.all, {}, &reply_entry::expiry)->expiry;
  // After a shorter time to live, the record is listed for too late a time.
  if (std::exchange(recent_.expiry, latest) > latest || recent_.listed_at == 0) {
    recent_.listed_at = recent_.expiry;
    rows.push_back({expiry_row_key(recent_.expiry, path_, name_of_listed_record(recent_.listed_at)),
                    row_value(std::vector<std::string>{})});
  }
  return rows;
}

void reply_table::move_out(moment now, std::vector<store::piece>& to) {
  drop_expired_blocks(now);
  if (is_surveyed_ && blocks_.size() < max_blocks) write_block(to);
  else write_single_rows(to);
  recent_.all.clear();
}

void reply_table::write_block(std::vector<store::piece>& to) {
  std::string hashes;
  std::int64_t expiry = 0;
  for (const reply_entry& each : recent_.all) {
    hashes += hash_of_name(each.name);
    expiry = std::max(expiry, each.expiry);
  }
  while (!add_block(hashes, expiry)) ++expiry;  // other names can have the same hashes
  const std::string name = name_of_block(hashes);
  to.push_back({key_at_time(prefix_ + name, expiry), row_value(recent_.all)});
  to.push_back({expiry_row_key(expiry, path_, name), row_value(std::vector<std::string>{})});
}

void reply_table::write_single_rows(std::vector<store::piece>& to) {
  const reply_entry& last = *std::ranges::max_element(recent_.all, {}, &reply_entry::expiry);
  std::vector<std::string> others;
  for (reply_entry& each : recent_.all) {
    std::string row = key_at_time(each.name, each.expiry);
    to.push_back({prefix_ + row, std::move(each.value)});
    if (&each != &last) others.push_back(std::move(row));
  }
  to.push_back({expiry_row_key(last.expiry, path_, last.name), row_value(others)});
  has_single_rows_ = true;
  survey_again_at_ = std::max(survey_again_at_, last.expiry);
}

}  // namespace coppice::detail
