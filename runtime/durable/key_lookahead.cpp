// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/key_lookahead_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>

#include <utility>

namespace coppice::detail {

void key_lookahead::lookup::finish() noexcept {
  drop_answer(*this);
  if (counted_in) --*std::exchange(counted_in, nullptr);
}

key_lookahead::verdict key_lookahead::take(const std::string& name) {
  const auto found = lookups_.extract(name);
  if (!found) return verdict::not_requested;
  return found.mapped().is_absent ? verdict::absent : verdict::unknown;
}

bool key_lookahead::has_room(const cell& here) const noexcept {
  return in_flight_ < max_in_flight && here.waits() < here.home().pending_asks / 4;
}

void key_lookahead::start(cell& here, const store::address& at, const std::string& name,
                          store::look rows) {
  const auto [entry, is_new] = lookups_.try_emplace(name);
  if (!is_new) return;
  lookup& made = entry->second;
  made.counted_in = &in_flight_;
  ++in_flight_;
  made.resume = [](waiting& w) {
    auto& self = static_cast<lookup&>(w);
    if (self.answer) {
      const auto found = static_cast<request_node<store::look>*>(self.answer)->outcome();
      self.is_absent = found && found->rows.empty();
    }
    self.finish();
  };
  rows.most = 1;
  rows.keys_only = true;
  const trace_scope of_another_request{nullptr};
  here.ask(detail_ref::get(at), new request_node<store::look>(std::move(rows)), made,
           longest_wait.count());
}

}  // namespace coppice::detail
