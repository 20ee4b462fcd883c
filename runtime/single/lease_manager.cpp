// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/base/detail/process_id.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/single/lease_format_private.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/lease_news_private.hpp>

#include <time.h>

#include <algorithm>
#include <utility>

namespace coppice::detail {

using namespace std::chrono_literals;

namespace {

constexpr auto between_steps = 50ms;
/// Long, because the store's engine itself waits while the store is unavailable.
constexpr auto store_time = 1h;
/// Without a renewal, the singleton is killed 1/`last_part` of the lease duration before expiry.
constexpr lease_time last_part = 10;

/// Owned children and most attachments work without `held_lease::enter`, so a
/// singleton stays busy while it has any. Only its own thread can tell, between two handlers.
void check_if_idle(cell& singleton, const lease_ptr& held) {
  if (held->use != held_lease::usage::busy || held->has_idle_check.exchange(true)) return;
  incarnation_ref{singleton}.post([&singleton, held] {
    held->has_idle_check = false;
    if (singleton.state() == cell_state::running && singleton.owned_count() == 0 &&
        singleton.attachments() && singleton.attachments()->are_later_ones_passive())
      held->mark_idle();
  });
}

}  // namespace

lease_time boot_time() {
  timespec t{};
  ::clock_gettime(CLOCK_BOOTTIME, &t);
  return lease_time{t.tv_sec} * 1'000 + t.tv_nsec / 1'000'000;
}

bool held_lease::enter() noexcept {
  if (now() >= until.load(std::memory_order_acquire) && enforced) has_refused = true;
  if (has_refused) return false;
  usage seen = use;
  return seen == usage::busy ||
         (seen == usage::idle && use.compare_exchange_strong(seen, usage::busy));
}

void held_lease::mark_idle() noexcept {
  usage seen = usage::busy;
  use.compare_exchange_strong(seen, usage::idle);
}

bool held_lease::revoke() noexcept {
  usage seen = usage::idle;
  return use.compare_exchange_strong(seen, usage::revoked) || seen == usage::revoked;
}

lease_manager::lease_manager(store::address at, lease_time lasts, lease_clock now,
                             std::shared_ptr<lease_watchdog> watch)
    : store_(std::move(at)),
      me_(context_of(*cell_).node + '#' + std::to_string(new_incarnation_id(cell_->home()))),
      lasts_(lasts),
      now_(std::move(now)),
      watch_(std::move(watch)) {}

void lease_manager::on(acquire_lease w, reply_slot<lease_ptr> slot) {
  const std::string name = w.path;
  if (const auto before = all_.find(name); before != all_.end()) give_back(name, before->second);
  lease state{me_, lasts_, w.min_term};
  all_.emplace(name, single{std::move(state), std::move(w), std::move(slot), ++number_, now_()});
  on(poll_leases{});
}

void lease_manager::on(const release_lease& l) {
  if (const auto found = all_.find(l.path); found != all_.end()) give_back(l.path, found->second);
}

/// Releases the lease, so that the next holder need not wait. If the write fails, the next holder
/// waits until the lease expires.
void lease_manager::give_back(const std::string& name, single& s) {
  if (s.held) {
    s.held->over = true;
    const lease::question q = s.state.give_back();
    ask(store_, store::change{lease_key(name), q.seen, encode_lease(q.record)}, store_time)
        .then([](const result<store::written>&) {});
  }
  all_.erase(name);
}

void lease_manager::on(const poll_leases&) {
  for (auto at = all_.begin(); at != all_.end();) {
    const auto next = std::next(at);
    at->second.state.reaches(context_of(*cell_).reachable.count());
    apply_lease_state(at->second);
    warn_if_blocked(at->second);
    if (!at->second.asks) ask_next(at->first, at->second);
    at = next;
  }
  if (!all_.empty()) send_after("look", between_steps, poll_leases{});
}

void lease_manager::ask_next(const std::string& name, single& s) {
  const auto q = s.state.next(now_());
  if (!q) return;
  s.asks = true;
  // The lease may have been released, or requested again, before the reply arrives.
  const auto still = [this, name, number = s.number]() -> single* {
    const auto found = all_.find(name);
    if (found == all_.end() || found->second.number != number) return nullptr;
    found->second.asks = false;
    return &found->second;
  };
  if (q->writes) {
    ask(store_, store::change{lease_key(name), q->seen, encode_lease(q->record)}, store_time)
        .then([this, still, name, term = q->record.term,
               is_own = q->record.holder == me_](const result<store::written>& done) {
          single* const one = still();
          // Released meanwhile. A write that only asks for the lease has left it with its holder.
          if (!one) {
            if (is_own && done && done->version != 0)
              ask(store_,
                  store::change{lease_key(name), done->version, encode_lease({{}, term, lasts_})},
                  store_time)
                  .then([](const result<store::written>&) {});
            return;
          }
          if (done) one->state.has_written(done->version, now_());
          apply_lease_state(*one);
        });
  } else {
    ask(store_, store::look{lease_key(name)}, store_time)
        .then([this, still](const result<store::record>& found) {
          single* const one = still();
          if (!one) return;
          if (found) one->state.has_read(found->version, decode_lease(found->value), now_());
          apply_lease_state(*one);
          on(poll_leases{});  // the lease may be free
        });
  }
}

/// Applies the lease's state: grants or extends the lease, or kills the singleton before expiry.
void lease_manager::apply_lease_state(single& s) {
  const lease_time until = s.state.until();
  if (s.held) {
    s.held->until.store(until, std::memory_order_release);
    if (watch_) check_if_idle(*s.wanted.actor, s.held);
    if (s.state.must_yield() && !std::exchange(s.yields, true)) {
      log(*this, log_level::warning,
          "a node that reaches more nodes has asked for the singleton's lease; stopping it here",
          {{"lease", s.wanted.path}});
      lease_news::tell_group_of(*s.wanted.actor, lease_news::wanted_elsewhere);
    }
    const bool is_lost = s.held->has_refused || s.held->use == held_lease::usage::revoked;
    if ((is_lost || now_() >= until - lasts_ / last_part) && !std::exchange(s.ends, true)) {
      log(*this, log_level::warning,
          "the singleton is stopped, because its lease was not renewed in time; this node was "
          "paused, or cannot reach the store",
          {{"lease", s.wanted.path}});
      s.wanted.actor->kill(exit_reason{
          exit_reason::kind::renewed,
          make_cause("the singleton's lease of " + std::to_string(lasts_) +
                         " ms was not renewed in the store in time; another node may take over",
                     s.wanted.path)});
    }
  } else if (s.slot && now_() < until - lasts_ / last_part) {
    s.held = lease_ptr{new held_lease{s.wanted.path, s.state.term(), now_,
                                      context_of(*cell_).rules.end_with_lease, until}};
    if (watch_) watch_->add(s.held);
    lease_news::tell_group_of(*s.wanted.actor, s.state.term());
    std::exchange(s.slot, std::nullopt)->answer(s.held);
  }
}

void lease_manager::warn_if_blocked(single& s) {
  const std::string& holder = s.state.holder();
  if (s.held || s.has_warned || holder.empty() || now_() - s.waits_since < 2 * lasts_) return;
  const std::string node = holder.substr(0, holder.rfind('#'));
  const node_context& context = context_of(*cell_);
  if (holder == me_ || context.reachable.contains(node)) return;
  s.has_warned = true;
  log(*this, log_level::warning,
      "the singleton cannot start here, because a node that this one cannot reach holds its lease; "
      "check the network between the two",
      {{"lease", s.wanted.path}, {"holder", node}});
}

// ---- support for single.hpp --------------------------------------------------------------------

std::uint64_t& term_under_construction() noexcept {
  thread_local std::uint64_t term = 0;
  return term;
}

cell_ptr lease_manager_of(const cell& here) {
  core& home = here.home();
  if (context_of(home).nodes <= 1) return {};
  // Opening the store starts the lease manager.
  if (const auto& open_store = durable_registry::of(home).open_store) open_store();
  cell_ptr manager = spawned(home, lease_manager::id);
  // A program that only describes itself has no lease manager, and starts no singleton.
  if (!manager && !context_of(home).nested_builders)
    throw bad_result{error{errc::invalid,
                           "a cluster singleton needs a store for its lease, but this actor system "
                           "has none: run it in a node, see coppice::run",
                           here.path()}};
  return manager;
}

dispatch_result refuse_late(node* x, cell& here) {
  if (x->type->kind != node_kind::request) {
    if (x->type->counted()) here.home().dead(dead_letter_reason::stopped, *x, &here);
    return dispatch_result::done;
  }
  request* const r = here.detach_in_hand();
  r->stage = request_stage::waiting;
  answer_failed(r, errc::moved,
                make_cause("the singleton's lease on this node has expired", here.path()));
  return dispatch_result::kept;
}

}  // namespace coppice::detail
