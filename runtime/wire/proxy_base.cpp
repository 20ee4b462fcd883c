// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/proxy_base_private.hpp>

#include <coppice/actors/detail/debugger_layout_private.hpp>

#include <algorithm>
#include <array>
#include <cstddef>
#include <limits>
#include <utility>

namespace coppice::wire {

using detail::node_kind;
using detail::notice_node;
using detail::request;

namespace {

/// The minimum interval between lookups of a target that was not found.
constexpr tick retry_ms = 100;
/// Exit signals that wait until the target is known.
constexpr std::size_t most_signals = 1'000;

}  // namespace

const detail::node_type proxy_event::type_record{&discard, nullptr, node_kind::control};

void tell(cell& whom, proxy_event* what) noexcept {
  if (!whom.push_system(what)) detail::destroy(what);
}

/// Only this exchange creates proxies.
const std::shared_ptr<remote_address>* address_of(const cell& x) noexcept {
  return x.type().proxy ? &static_cast<const seed*>(x.arguments())->at : nullptr;
}

proxy_base::~proxy_base() {
  if (held_) refuse(held_, {errc::gone, dead_letter_reason::gone, "the address has ended"});
}

const std::vector<const event_type*>& proxy_base::events_of(const detail::node* reach) noexcept {
  return static_cast<const detail::request_node<detail_wire::reach>*>(reach)->value.events;
}

void proxy_base::answer_reach(detail::node* x, const refusal* why) const {
  auto* r = static_cast<detail::request_node<detail_wire::reach>*>(x);
  if (why) r->fail(error{why->code, why->why, path()});
  else r->succeed({});
  detail::answer(r);
}

void proxy_base::refuse(detail::node* x, const refusal& why) noexcept {
  switch (x->type->kind) {
    case node_kind::request:
    case node_kind::credit:
      detail::answer_failed(
          static_cast<request*>(x), why.code,
          detail::cause_of_kind(static_cast<std::uint8_t>(why.limit), why.why, path()));
      return;
    case node_kind::event:
      if (why.letter == dead_letter_reason::overflow)
        cell_->home().dead(why.letter, *x, cell_, why.why);
      else cell_->home().dead(why.letter, *x, cell_);
      break;
    default: break;
  }
  detail::destroy(x);
}

bool proxy_base::taken_back(detail::node* x, const std::string& why) noexcept {
  if (x->type->kind != node_kind::request) return false;
  auto* r = static_cast<request*>(x);
  detail::answer_sink* const sink = r->sink();
  return sink && sink->takes_back(r, errc::unreachable, make_cause(why));
}

void proxy_base::become_absent(refusal why) {
  state_ = state::absent;
  absence_ = std::move(why);
  signals_.clear();  // there is no actor to notify
  retry_at_ = now() + retry_ms;
}

void proxy_base::become_absent_for_good() {
  at_->gone = true;
  state_ = state::absent;
  absence_ = {errc::gone, dead_letter_reason::gone, "the address has ended"};
  retry_at_ = std::numeric_limits<tick>::max();
}

bool proxy_base::keep_signal(const detail::control_node& c) {
  if (signals_.size() == most_signals) {
    cell_->home().dead(dead_letter_reason::overflow, nullptr, cell_);
    return false;
  }
  signals_.push_back({c.from, c.reason, c.flag});
  return true;
}

bool proxy_base::drop_watcher(const cell_ptr& who) {
  return std::erase_if(watchers_, [&](const watcher& w) { return w.who == who; }) > 0;
}

void proxy_base::add_link(const cell_ptr& who) {
  if (std::find(links_.begin(), links_.end(), who) == links_.end()) links_.push_back(who);
}

bool proxy_base::drop_link(const cell_ptr& who) { return std::erase(links_, who) > 0; }

exit_reason proxy_base::reason(exit_reason::kind what, std::string_view why) const {
  return exit_reason{what, make_cause(std::string{why}, path())};
}

void proxy_base::tell_watcher(const watcher& w, std::uint32_t incarnation, const exit_reason& why,
                              bool gone) {
  auto* n =
      new notice_node<ended>({path(), cell_->number(), incarnation, why, gone}, w.incarnation);
  if (w.who->push(n) != detail::lane::outcome::put) detail::destroy(n);
}

void proxy_base::tell_watchers(std::uint32_t incarnation, const exit_reason& why, bool gone) {
  for (const watcher& w : watchers_) tell_watcher(w, incarnation, why, gone);
}

void proxy_base::tell_links(const exit_reason& why) {
  for (const cell_ptr& l : std::exchange(links_, {})) cell_->signal_end(l.get(), why, true);
}

void proxy_base::lose(const exit_reason& why, bool gone) {
  tell_watchers(0, why, gone);
  if (gone) watchers_.clear();
  signals_.clear();
  tell_links(why);
}

extern "C" constexpr auto coppice_gdb_proxy_layout
    [[gnu::used, gnu::retain, gnu::visibility("default")]] = std::to_array<detail::layout_entry>({
        {"seed.address", offsetof(seed, at)},
        {"address.peer", offsetof(remote_address, peer)},
        {"address.node", offsetof(remote_address, node)},
        {"address.path", offsetof(remote_address, path)},
        {"address.gone", offsetof(remote_address, gone)},
        {},
    });

}  // namespace coppice::wire
