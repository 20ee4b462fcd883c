// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/journal_cursor_private.hpp>

#include <charconv>

namespace coppice::http {

std::optional<journal_cursor> journal_cursor::at(std::string_view id) {
  constexpr std::size_t generation_size = 16;
  journal_cursor made;
  if (id == "0") made.phase_ = phase::oldest;
  if (id.empty() || id == "0") return made;
  std::string_view rest = id;
  for (std::uint64_t* const number : {&made.sequence_, &made.time_}) {
    std::from_chars(rest.data(), rest.data() + rest.size(), *number);
    rest.remove_prefix(rest.find('-') + 1);
  }
  made.generation_ = rest;
  made.phase_ = made.sequence_ > 0 ? phase::unverified : phase::following;
  const bool is_whole = rest.size() == generation_size || (rest.empty() && made.sequence_ == 0);
  return is_whole && made.id() == id ? std::optional{made} : std::nullopt;
}

std::string journal_cursor::id() const {
  return std::to_string(sequence_) + '-' + std::to_string(time_) + '-' + generation_;
}

detail::page_request journal_cursor::next_read(std::string key) const {
  constexpr std::uint32_t entries_per_read = 500;
  if (phase_ == phase::newest) return {std::move(key), 0, 1, true};
  return {std::move(key), sequence_ - (phase_ == phase::unverified ? 1 : 0), entries_per_read};
}

void journal_cursor::pass(const detail::json_page::entry& sent) noexcept {
  sequence_ = sent.sequence;
  time_ = static_cast<std::uint64_t>(sent.time);
}

const char* journal_cursor::check(detail::json_page& page) {
  constexpr const char* no_such_entry =
      "no entry has this id: the id is damaged, or the store was restored to an earlier time";
  if (!generation_.empty() && generation_ != page.generation)
    return "the journal was erased, the store was restored, or the id is damaged";
  generation_ = page.generation;
  if (page.last < sequence_) return no_such_entry;
  auto& entries = page.entries;
  const std::uint64_t before_first = entries.empty() ? page.last : entries.front().sequence - 1;
  const phase was = std::exchange(phase_, phase::following);
  if (was == phase::oldest) sequence_ = before_first;
  if (was == phase::newest) {
    sequence_ = page.last;
    page.has_more = false;
  }
  if (before_first > sequence_) return "the entries after this id were trimmed";
  if (before_first == sequence_) return nullptr;
  if (time_ != 0 && time_ != static_cast<std::uint64_t>(entries.front().time)) return no_such_entry;
  pass(entries.front());
  entries.erase(entries.begin());
  return nullptr;
}

}  // namespace coppice::http
