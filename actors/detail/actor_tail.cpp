// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/actor_tail_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/label_private.hpp>

namespace coppice::detail {

// ---- one client's tail --------------------------------------------------------------------------

result<std::shared_ptr<actor_tail>> actor_tail::open(cell& x) {
  const actor_type& type = x.type();
  if (type.proxy)
    return error{errc::invalid, x.path() + " runs on another node; follow it on that node"};
  if (type.forwards && !type.child_report)
    return error{errc::invalid, x.path() + " only forwards messages; follow the actor behind it"};
  if (type.child_report)
    return error{errc::invalid, x.path() + (type.forwards ? " is a group" : " is a supervisor") +
                                    "; follow one of its actors, which `coppice tree` lists"};
  auto tail = std::make_shared<actor_tail>(x);
  if (auto* const c = new tail_node{tail}; !x.push_system(c)) destroy(c);
  return tail;
}

void tail_node::drop(node* x) noexcept {
  const std::unique_ptr<tail_node> own{static_cast<tail_node*>(x)};
  if (const auto refused = own->tail.lock()) refused->end();
}

actor_tail::actor_tail(const cell& x)
    : actor_class(x.type().name), label(current_label(x)), home_(&x.home()) {}

actor_tail::news actor_tail::take() {
  constexpr tick second_ms = 1'000;
  const std::lock_guard lock{mutex_};
  news taken{std::exchange(unread_, {}), 0, home_ == nullptr};
  if (skipped_ == 0 || (home_ && home_->clock.now() < report_skipped_at_)) return taken;
  taken.skipped = std::exchange(skipped_, 0);
  if (home_) report_skipped_at_ = home_->clock.now() + second_ms;
  return taken;
}

bool actor_tail::admit(tail_record::kind what) {
  const std::lock_guard lock{mutex_};
  if (!home_) return false;
  rate_limit& rate = what == tail_record::kind::turn ? turn_rate_ : lifecycle_rate_;
  if (rate.admit(std::chrono::milliseconds{home_->clock.now()})) return true;
  ++skipped_;
  return false;
}

void actor_tail::add(tail_record record, std::chrono::steady_clock::time_point begun) {
  const std::lock_guard lock{mutex_};
  if (!home_) return;
  record.duration = home_->time() - begun;
  record.at = home_->wall_time();
  if (unread_.size() < max_unread_records) unread_.push_back(std::move(record));
  else ++skipped_;
}

void actor_tail::end() noexcept {
  const std::lock_guard lock{mutex_};
  home_ = nullptr;
}

// ---- one turn -----------------------------------------------------------------------------------

tailed_turn::tailed_turn(const cell& at, const event_type& event,
                         std::vector<std::weak_ptr<actor_tail>> to)
    : to_(std::move(to)), event_(event), incarnation_(at.incarnation()), begun_(at.home().time()) {}

void tailed_turn::report(std::string_view inner_event) const {
  const std::string_view own = event_.wire_name.empty() ? event_.type_name : event_.wire_name;
  const tail_record record{tail_record::kind::turn, incarnation_,
                           failure_.empty() ? "ok" : failure_,
                           std::string{inner_event.empty() ? own : inner_event}};
  for (const auto& each : to_)
    if (const auto tail = each.lock()) tail->add(record, begun_);
}

// ---- the tails of an address --------------------------------------------------------------------

void tail_list::add(std::weak_ptr<actor_tail> tail) {
  prune();
  tails_.push_back(std::move(tail));
}

bool tail_list::prune() noexcept {
  std::erase_if(tails_, [](const auto& tail) { return tail.expired(); });
  return !tails_.empty() || !notices_.empty();
}

std::unique_ptr<tailed_turn> tail_list::begin_turn(const cell& at, const event_type& event) {
  std::vector<std::weak_ptr<actor_tail>> to;
  for (const auto& each : tails_)
    if (const auto tail = each.lock(); tail && tail->admit(tail_record::kind::turn))
      to.push_back(each);
  return to.empty() ? nullptr : std::make_unique<tailed_turn>(at, event, std::move(to));
}

void tail_list::begin_notice(const cell& at, const node& x) {
  if (!x.type->event) return;
  if (auto tailed = begin_turn(at, *x.type->event)) notices_.push_back({&x, std::move(tailed)});
}

tail_list::open_notice* tail_list::find_notice(const node* x) noexcept {
  for (open_notice& each : notices_)
    if (each.envelope == x) return &each;
  return nullptr;
}

void tail_list::end_notice(const node* x, std::string_view failure) {
  const open_notice* const found = find_notice(x);
  if (!found) return;
  found->tailed->fail(failure);
  found->tailed->report();
  notices_.erase(notices_.begin() + (found - notices_.data()));
}

void tail_list::report(const cell& at, tail_record::kind what, std::string_view outcome) {
  for (const auto& each : tails_)
    if (const auto tail = each.lock(); tail && tail->admit(what))
      tail->add({what, at.incarnation(), outcome}, at.home().time());
}

void tail_list::on_started(const cell& at) { report(at, tail_record::kind::started, {}); }

void tail_list::on_exited(const cell& at, const exit_reason& why) {
  for (const open_notice& each : std::exchange(notices_, {})) each.tailed->report();
  report(at, tail_record::kind::exited, name(why.what()));
}

void tail_list::on_ended() noexcept {
  for (const auto& each : std::exchange(tails_, {}))
    if (const auto tail = each.lock()) tail->end();
}

}  // namespace coppice::detail
