// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/pending_asks_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

bool pending_asks_by_key::has(const std::string& key) const {
  std::lock_guard lock{guard_};
  return !lines_.empty() && lines_.contains(key);
}

pending_ask::pending_ask(std::shared_ptr<pending_asks_by_key> book, std::string key,
                         std::uint64_t order, std::string_view from, const call_mark* delivery)
    : book_(std::move(book)), order_(order), lane_(delivery ? delivery->lane : "") {
  if (delivery) mark_ = delivery->passed_on();
  mark_.from = from;
  mark_.lane = lane_;
  std::lock_guard lock{book_->guard_};
  at_ = &*book_->lines_.try_emplace(std::move(key)).first;
  ++at_->second.users;
}

pending_ask::~pending_ask() {
  std::lock_guard lock{book_->guard_};
  std::vector<std::uint64_t>& open = at_->second.open;
  const auto found = std::lower_bound(open.begin(), open.end(), mark_.number);
  if (found != open.end() && *found == mark_.number) open.erase(found);
  at_->second.away -= away_;
  if (--at_->second.users == 0) book_->lines_.erase(book_->lines_.find(at_->first));
}

bool pending_ask::may_go_to(std::size_t place) const {
  std::lock_guard lock{book_->guard_};
  const pending_asks_by_key::line& line = at_->second;
  return line.away == 0 || (line.at == place && !line.broken);
}

void pending_ask::goes_to(std::size_t place, std::uint64_t number) {
  std::lock_guard lock{book_->guard_};
  pending_asks_by_key::line& line = at_->second;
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

void pending_ask::comes_back(request_stage stage, errc code) {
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
