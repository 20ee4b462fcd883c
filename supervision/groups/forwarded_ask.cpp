// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/one_way_request.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace coppice::detail {

namespace {

/// A request is not retried after this many nodes were lost with it: it may have crashed them.
constexpr std::uint32_t max_node_losses = 3;
/// After this many, a request stays with a bypassed node: it may be what blocks the workers.
constexpr std::uint32_t max_recalls = 2;

/// Whether a retry elsewhere may succeed. Other failures would be the same everywhere. A key has
/// only one actor: if that is unavailable, later requests must not overtake this one.
bool may_go_elsewhere(errc code, bool for_a_key) noexcept {
  switch (code) {
    case errc::restarting:
    case errc::parked: return !for_a_key;
    case errc::stopped:
    case errc::gone:
    case errc::unreachable:
    case errc::moved: return true;
    default: return false;
  }
}

class forwarded_request final : public answer_sink {
 public:
  forwarded_request(const routed_request& x, std::shared_ptr<group_ledger> with, std::size_t place,
                    bool twice) noexcept
      : ledger_(std::move(with)),
        call_(x.call),
        place_(place),
        twice_(twice),
        losses_(x.losses),
        recalls_(x.recalls),
        first_attempt_(x.first_attempt),
        came_back_(x.came_back),
        mark_(call_ ? &call_->mark() : x.what->mark()),
        asker_(x.what->redirect(this)),
        remote_(x.what->remote) {
    const bool was_idle = ledger_->in_hand[place_]++ == 0;
    if (!ledger_->history.empty()) {
      sent_at_ = ledger_->group->now();
      if (was_idle) ledger_->history[place_].on_busy(sent_at_);
    }
    if (remote_) ++ledger_->for_others;
  }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  void answered(request* x) noexcept override {
    x->restore(asker_);
    const bool was_shed =
        (x->status == errc::overloaded || x->status == errc::expired) && !x->may_have_run();
    ledger_->shed_at[place_].store(was_shed ? ledger_->group->now() + 1 : 0,
                                   std::memory_order_relaxed);
    if (!ledger_->history.empty()) {
      const tick now = ledger_->group->now();
      ledger_->history[place_].on_reply(now - sent_at_, x->failed(), now);
    }
    preserve_uncertainty(*x);
    call_.reset();  // the caller may ask again at once
    answer(x);
    if (came_back_ != moment{}) ledger_->record_failover(came_back_);
    leave();
    if (ledger_->awaited && ledger_->awaited.exchange(false)) tell_group({});
    delete this;
  }

  bool takes_back(request* x, errc code, const cause_ptr& because) noexcept override {
    // The record has no copy of a large reply, but the bypassed node may still deliver it.
    if (code == errc::unanswered && first_attempt_)
      return std::exchange(first_attempt_, nullptr)->await_reply(x);
    const bool lost = !is_recalled_ && x->stage == request_stage::lost && sends_again(*x);
    // A refusal is never the final reply to a request that may have been executed. The exception is
    // a delivery, which returns to its queue. Sent again from here, one that a full backlog refuses
    // would block this node's later requests for the key, also those that work off that backlog.
    // For the same reason, `limit` is final if all earlier attempts were rolled back.
    const bool needs_outcome =
        call_ && (code == errc::limit ? call_->is_in_doubt() : call_->is_uncertain());
    const bool open = may_go_elsewhere(code, call_ != nullptr) ||
                      (needs_outcome && code != errc::later && code != errc::quarantined &&
                       !is_refused_delivery(code));
    const bool unanswered =
        x->stage == request_stage::waiting || (twice_ && x->stage == request_stage::replayed);
    if (!lost && !is_recalled_ && (!unanswered || !open)) return false;
    // The quarantine deals with the cause of such a death, and this request may be innocent.
    if (const auto& screen = ledger_->group->home().screen;
        lost && screen && screen->explains_recent_death())
      losses_ = 0;
    if (attempt* const a = attempt_of(*x)) {
      // A delivery may wait for minutes. Losses that far apart cost it one attempt, and do not
      // make it a poison message.
      const auto since_first = ledger_->group->home().time() - came_back_;
      if (lost && losses_ > 0 && since_first > std::chrono::milliseconds{a->timeout}) return false;
      a->enter(attempt::phase::waiting);
    }
    x->restore(asker_);
    leave();
    if (call_) call_->comes_back(x->stage, code);
    if (is_recalled_ && is_plain_delivery()) x->stage = request_stage::waiting;
    preserve_uncertainty(*x);
    if (lost && ++losses_ == max_node_losses) {
      call_.reset();
      answer_failed(
          x, errc::crashed,
          make_cause(
              std::to_string(losses_) +
                  " nodes were lost while the request was in flight there; it is not retried",
              {}, 0, because));
    } else {
      if (came_back_ == moment{} && (lost || is_recalled_ || code == errc::unreachable))
        came_back_ = ledger_->group->home().time();
      tell_group({x, losses_, came_back_, std::move(call_), recalls_, std::move(first_attempt_)});
    }
    delete this;
    return true;
  }
  bool sends_again(const request& lost) const noexcept override {
    return twice_ ||
           (lost.type->event && (lost.type->event->idempotent ||
                                 !context_of(*ledger_->group).rules.retry_only_idempotent));
  }
  const call_mark* mark() const noexcept override { return mark_; }
  bool begin_recall(const request& in_flight, const cell& group,
                    const std::shared_ptr<recalled_attempt>& left) noexcept override {
    if (&group != ledger_->group.get() || recalls_ == max_recalls) return false;
    // A delivery that is lost with its node returns to its queue, which finds poison messages.
    if (!sends_again(in_flight) && !is_plain_delivery()) return false;
    if (recalls_++ == 0 && twice_) first_attempt_ = left;
    is_recalled_ = true;
    return true;
  }

 private:
  /// A delivery to a consumer without a store. It may be repeated, and a recall uses no attempt.
  bool is_plain_delivery() const noexcept { return !twice_ && mark_ && mark_->delivery; }
  bool is_refused_delivery(errc code) const noexcept {
    const bool is_refusal = code == errc::limit || code == errc::parked ||
                            code == errc::restarting || code == errc::overloaded;
    return ((is_refusal && twice_) || code == errc::quarantined) && mark_ && mark_->delivery;
  }
  /// A refusal says nothing about an earlier attempt whose outcome is unknown.
  void preserve_uncertainty(request& x) const noexcept {
    const bool is_retry = losses_ > 0 || (recalls_ > 0 && !is_plain_delivery());
    if (x.may_have_run() || (!is_retry && !(call_ && call_->is_uncertain()))) return;
    if (is_refused_delivery(x.status)) return;  // it must not use an attempt
    x.stage = request_stage::begun;
    if (x.status == errc::overloaded) x.status = errc::disconnected;
  }
  void leave() noexcept {
    --ledger_->in_hand[place_];
    if (remote_) --ledger_->for_others;
  }
  void tell_group(routed_request returned) const noexcept {
    auto* news = new group_news{std::move(returned), place_};
    if (!ledger_->group->push_system(news)) destroy(news);
  }

  const std::shared_ptr<group_ledger> ledger_;
  std::shared_ptr<pending_ask> call_;
  const std::size_t place_;
  const bool twice_;
  bool is_recalled_ = false;
  std::uint32_t losses_, recalls_;
  std::shared_ptr<recalled_attempt> first_attempt_;
  tick sent_at_ = 0;
  moment came_back_;
  const call_mark* const mark_;
  const std::uintptr_t asker_;
  const bool remote_;
};

/// The caller of a `one_way_request`. It deletes itself with the answer.
class one_way_sender final : public answer_sink, public pool_allocated {
 public:
  explicit one_way_sender(std::shared_ptr<group_ledger> ledger) noexcept
      : ledger_(std::move(ledger)) {
    ++ledger_->one_way;
  }

  void answered(request* x) noexcept override {
    if (x->failed()) {
      const auto& failed = *static_cast<one_way_request*>(x);
      const dead_letter_reason reason = find_cause(cause_kind::evicted, failed.why())
                                            ? dead_letter_reason::evicted
                                            : reason_of(*x);
      const bool has_advice = reason == dead_letter_reason::overflow && failed.why();
      ledger_->group->home().dead(reason, failed.event(), ledger_->group.get(),
                                  has_advice ? failed.why()->what : std::string_view{});
    }
    destroy(x);
    --ledger_->one_way;
    delete this;
  }

 private:
  static dead_letter_reason reason_of(const request& failed) noexcept {
    using enum dead_letter_reason;
    switch (failed.status) {
      case errc::overloaded:
      case errc::limit: return overflow;
      case errc::restarting: return restarting;
      case errc::unknown_event: return unknown_event;
      case errc::unreachable: return unreachable;
      case errc::denied: return denied;
      case errc::parked: return parked;
      case errc::crashed: return crashed;
      case errc::disconnected:
      case errc::timeout: return unconfirmed;
      default: return failed.stage == request_stage::begun ? crashed : stopped;
    }
  }

  const std::shared_ptr<group_ledger> ledger_;
};

}  // namespace

request* make_one_way_request(node* event, std::shared_ptr<group_ledger> ledger) {
  request* const x = new one_way_request{event, ledger->group->now()};
  x->from(new one_way_sender{std::move(ledger)});
  return x;
}

const node_type group_news::type_record{&discard, nullptr, node_kind::control};

bool routed_request::is_retry() const noexcept {
  return losses > 0 || (recalls > 0 && (call || !attempt_of(*what)));
}

void routed_request::forget_arrival() const noexcept {
  if (what->one_way) static_cast<one_way_request*>(what)->is_passed_on = false;
}

void give_up(routed_request x, errc code, cause_ptr because) noexcept {
  const bool uncertain = x.is_retry() || (x.call && x.call->is_uncertain());
  x.what->stage = uncertain ? request_stage::begun : request_stage::waiting;
  x.call.reset();
  // A one-way message that a host has got does not need its sender any more.
  if (x.what->one_way && static_cast<one_way_request*>(x.what)->is_passed_on)
    return destroy(x.what);
  answer_failed(x.what, uncertain && code != errc::timeout ? errc::disconnected : code,
                std::move(because));
}

group_news::~group_news() {
  if (returned.what)
    give_up(std::move(returned), errc::stopped,
            make_cause("the target group has ended or is being restarted"));
}

void group_ledger::record_failover(moment came_back) noexcept {
  constexpr std::chrono::seconds one_loss{1};  // returns within this time count as one failover
  const moment now = group->home().time();
  const auto took = std::chrono::duration_cast<std::chrono::microseconds>(now - came_back);
  std::unique_lock lock{mutex};
  const bool is_first = last.asks == 0 || came_back > last_began + one_loss;
  if (is_first) {
    last = {};
    last_began = came_back;
  }
  ++last.asks;
  ++failover_retries;
  last.slowest = std::max(last.slowest, took);
  lock.unlock();
  if (is_first && listens(*group, log_level::info))
    log(*group, log_level::info, "failover: requests for a lost node were sent again", {});
}

void group_ledger::describe(group_state& to) {
  std::lock_guard lock{mutex};
  to.last = last;
  to.sent_again = failover_retries;
  if (last.asks > 0)
    to.last.ago =
        std::chrono::duration_cast<std::chrono::milliseconds>(group->home().time() - last_began);
}

void begin_forwarding(const routed_request& x, std::shared_ptr<group_ledger> with,
                      std::size_t place, bool twice) {
  x.what->stage = request_stage::waiting;
  x.forget_arrival();
  new forwarded_request{x, std::move(with), place, twice};  // deletes itself when done
}

}  // namespace coppice::detail
