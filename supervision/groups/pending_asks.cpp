// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/pending_asks_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

bool call_book::has(const std::string& key) const {
  std::lock_guard lock{guard_};
  return !lines_.empty() && lines_.contains(key);
}

keyed_call::keyed_call(std::shared_ptr<call_book> book, std::string key, std::uint64_t order,
                       std::string_view from, const call_mark* delivery)
    : book_(std::move(book)), order_(order), lane_(delivery ? delivery->lane : "") {
  if (delivery) mark_ = delivery->passed_on();
  mark_.from = from;
  mark_.lane = lane_;
  std::lock_guard lock{book_->guard_};
  at_ = &*book_->lines_.try_emplace(std::move(key)).first;
  ++at_->second.users;
}

keyed_call::~keyed_call() {
  std::lock_guard lock{book_->guard_};
  std::vector<std::uint64_t>& open = at_->second.open;
  const auto found = std::lower_bound(open.begin(), open.end(), mark_.number);
  if (found != open.end() && *found == mark_.number) open.erase(found);
  at_->second.away -= away_;
  if (--at_->second.users == 0) book_->lines_.erase(book_->lines_.find(at_->first));
}

bool keyed_call::may_go_to(std::size_t place) const {
  std::lock_guard lock{book_->guard_};
  const call_book::line& line = at_->second;
  return line.away == 0 || (line.at == place && !line.broken);
}

void keyed_call::goes_to(std::size_t place, std::uint64_t number) {
  std::lock_guard lock{book_->guard_};
  call_book::line& line = at_->second;
  if (!has_number()) {
    mark_.number = number;
    line.open.push_back(number);
  }
  mark_.oldest = line.open.front();
  const auto self = std::lower_bound(line.open.begin(), line.open.end(), mark_.number);
  mark_.after = self == line.open.begin() ? 0 : self[-1];
  line.broken = false;
  line.at = place;
  ++line.away;
  away_ = true;
}

void keyed_call::comes_back(request_stage stage, errc code) {
  std::lock_guard lock{book_->guard_};
  lost_ = stage == request_stage::lost;
  refused_ = code;
  uncertain_ = uncertain_ || stage != request_stage::waiting;
  mark_.repeated = uncertain_;
  at_->second.broken = true;
  at_->second.away -= away_;
  away_ = false;
}

}  // namespace coppice::detail
