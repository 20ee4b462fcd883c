// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/supervision/child_reporter_private.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/feed_private.hpp>

#include <algorithm>
#include <random>
#include <utility>

namespace coppice {

using std::chrono::milliseconds;

// ---- reports ----------------------------------------------------------------------------------

std::string supervisor_report::supervisor() const { return supervisor_.path(); }
std::string supervisor_report::child() const { return child_ ? child_->path() : std::string{}; }
std::string supervisor_report::child_label() const {
  return child_ ? detail::label_of_incarnation(*child_, incarnation) : std::string{};
}
std::string_view supervisor_report::child_id() const noexcept {
  return child_ ? child_->id() : std::string_view{};
}
std::string_view supervisor_report::child_type() const noexcept {
  return child_ ? child_->type().name : std::string_view{};
}

namespace detail {

supervision_scope::supervision_scope(supervision_observer* observer) noexcept : watch(observer) {}
supervision_scope::~supervision_scope() = default;

void supervision_scope::root_is_up() {
  std::lock_guard lock{guard};
  up = true;
  changed.notify_all();
}

void supervision_scope::root_has_ended(const exit_reason& why) {
  {
    std::lock_guard lock{guard};
    if (ended) return;
    ended = why;
  }
  if (watch) watch->on_end(why);
  // Only now: a thread that has waited for the end may destroy the observer.
  std::lock_guard lock{guard};
  settled = true;
  changed.notify_all();
}

void supervision_scope::tell(tree_change change) {
  std::lock_guard lock{feed_guard};
  change.version = version.load(std::memory_order_relaxed) + 1;
  change.child.version = change.version;
  version.store(change.version, std::memory_order_release);
  bool any = false;
  for (const auto& each : feeds)
    if (const auto feed = each.lock()) {
      feed->put(change);
      any = true;
    }
  if (!any) {
    feeds.clear();
    followed.store(false, std::memory_order_relaxed);
  }
}

void supervision_scope::misses(const cell* child, const missing_entry& what) {
  auto how = what.child.parked ? backoff_step::parked : backoff_step::waits;
  bool told = false;
  {
    std::lock_guard lock{missing_guard};
    const auto [at, added] = missing[child->parent()].try_emplace(child);
    missing_count += added;
    told = at->second.child.parked && what.child.parked;
    at->second = what;
    at->second.health = std::make_shared<health_signal>(
        child->home().health,
        health_signal::description{what.child.path,
                                   what.child.parked ? "is parked" : "is waiting for a restart"});
    at->second.health->raise();
    at->second.failed_start = child->home().failures->pin_failed_start(*child);
  }
  if (watch && !told) watch->on_backoff(how, what.child);
}

void supervision_scope::misses_no_more(const cell* child, bool runs) {
  if (missing_count.load(std::memory_order_relaxed) == 0) return;
  missing_entry was;
  {
    std::lock_guard lock{missing_guard};
    const auto siblings = missing.find(child->parent());
    if (siblings == missing.end()) return;
    auto found = siblings->second.extract(child);
    if (found.empty()) return;
    was = std::move(found.mapped());
    if (siblings->second.empty()) missing.erase(siblings);
    --missing_count;
  }
  if (watch && runs) watch->on_backoff(backoff_step::runs_again, was.child);
}

void supervision_scope::forget_missing(const cell* supervisor) {
  if (missing_count.load(std::memory_order_relaxed) == 0) return;
  std::lock_guard lock{missing_guard};
  if (const auto found = missing.extract(supervisor)) missing_count -= found.mapped().size();
}

}  // namespace detail

// ---- the supervisor ---------------------------------------------------------------------------

namespace {

/// Replicas that start or stop together may be waiting in line for one server. Their deadlines
/// therefore begin again whenever one of them finishes without being killed.
struct replica_progress final : detail::attachment {
  milliseconds last_finished{0};
};

}  // namespace

// The place is left where it is: others look at a tree's there, see `supervised_tree`.
supervisor::supervisor(const detail::supervisor_place& where, builder build)
    : scope_(where.scope),
      book_(where.book),
      build_(std::move(build)),
      dynamic_(where.dynamic),
      root_(where.root) {
  book_->dynamic = dynamic_ && !where.named;
  cell_->trap_exits(true);  // signals from actors that it did not start do not end a supervisor
  alarm_.owner = this;
  alarm_.resume = [](detail::waiting& w) { static_cast<alarm&>(w).owner->deadlines_passed(); };
}

supervisor::~supervisor() {
  alarm_.forget();
  if (mind_ && !mind_->over())
    for (const detail::cell_ptr& child : book_->cells)
      if (child) child->kill(exit_reason::killed());
  for (const detail::open_call& c : calls_)
    if (c.waiting)
      detail::answer_failed(c.waiting, errc::crashed,
                            make_cause("the supervisor ended while handling the call: " +
                                           std::string{coppice::name(why_.what())},
                                       path(), incarnation(), why_.why()));
  for (listing& l : listings_)
    l.slot.answer(
        error{errc::crashed, "the supervisor ended while handling the call", path(), why_.why()});
  if (mind_) end_added(why_);
  scope_->forget_missing(cell_);
}

void supervisor::overlap_children() noexcept {
  overlaps_ = true;
  cell_->hear_of_constructions();
}

milliseconds supervisor::now() const noexcept { return milliseconds{cell_->now()}; }

/// Children that no builder has added end with this incarnation.
void supervisor::end_added(const exit_reason& why) {
  for (std::size_t i = book_->cells.size(); i-- > 0;)
    if (i >= book_->built.size() || !book_->built[i])
      book_->end(static_cast<std::uint32_t>(i), why);
}

void supervisor::build() {
  detail::address_book& book = *book_;
  // What a builder that threw has left behind stays to be taken over, or ended.
  book.turn_the_page();
  // The top of this frame. With g++ on arm64, `all` lies above `__builtin_frame_address(0)`.
  children all{scope_, book, *cell_, __builtin_dwarf_cfa()};
  if (book.as_built) all.repeat(*book.as_built);
  else build_(all);
  if (const auto valid = validate(all.spec_); !valid) throw bad_result{valid.error()};
  if (!dynamic_ && all.spec_.strategy == strategy::simple_one_for_one)
    throw bad_result{error{errc::invalid,
                           "the strategy simple_one_for_one is for children made from a template: "
                           "add them with children::dynamic",
                           path()}};
  for (const child_options& spec : all.specs_)
    if (const auto valid = validate(spec, all.spec_); !valid) throw bad_result{valid.error()};
  book.end_former(exit_reason::shutdown("omitted after its supervisor's restart"));
  if (all.ignored_) {
    book.end_cells(exit_reason::normal());
    ignore();
    return;
  }

  const child_names names{[](const void* self, child_index child) {
                            return static_cast<const supervisor*>(self)->cell_of(child).path();
                          },
                          this, true};
  mind_.emplace(all.spec_, names, chance());
  if (overlaps_) mind_->overlap_children();
  told_all_ = scope_->followed.load(std::memory_order_relaxed);
  mind_->note_changes(told_all_);
  for (std::uint32_t i = 0; i < all.specs_.size(); ++i)
    mind_->add(all.specs_[i], cell_of(i).incarnation());
}

task<> supervisor::started() {
  gate up;
  try {
    build();
  } catch (const bad_result& e) {
    failed_start_ = exit_reason{
        exit_reason::kind::start_failed,
        make_cause("the children could not be built", path(), incarnation(),
                   make_cause(std::string{name(e.error().code())}, "", 0, e.error().why()))};
  } catch (...) {
    failed_start_ = exit_reason{
        exit_reason::kind::start_failed,
        make_cause("the builder threw", path(), incarnation(), detail::cause_of_thrown())};
  }
  if (mind_) {
    cell_->expect(up, 0);
    open_when_up_ = &up;
    mind_->begin(now(), actions_);
    apply();
    co_await up;
  }
  if (failed_start_) {
    why_ = *failed_start_;
    if (root_) scope_->root_has_ended(*failed_start_);
    if (root_) book_->end_all(*failed_start_);
    throw detail::start_failure{*failed_start_};
  }
  if (!root_) co_return;
  tell_top(mind_ ? child_state::running : child_state::ended);
  if (mind_) scope_->root_is_up();
  else scope_->root_has_ended(exit_reason::normal());
}

task<> supervisor::stopping(const exit_reason& why) {
  why_ = why;
  open_when_up_ = nullptr;
  gate down;
  if (mind_) {
    cell_->expect(down, 0);
    open_when_down_ = &down;
    if (why.what() == exit_reason::kind::killed) mind_->kill(now(), actions_);
    else mind_->stop(why, now(), actions_);
    if (mind_->over() && actions_.empty()) cell_->complete(down);
    apply();
    co_await down;
  }
  open_when_down_ = nullptr;
  if (root_) {
    tell_top(child_state::ended);
    book_->end_all(why);
    scope_->root_has_ended(why);
  }
}

void supervisor::killed() {
  if (!mind_) return;
  mind_->kill(now(), actions_);
  apply();
}

void supervisor::child_report(detail::control_node& r) {
  if (!mind_) return;
  const bool own = r.report == detail::report_kind::go_on;
  if (!own && book_->at(r.index) != r.from.get()) return;
  if (overlaps_ && mind_->busy() && !own && r.report != detail::report_kind::constructed &&
      (mind_->awaits(r.index, r.incarnation, deadline_kind::start) ||
       mind_->awaits(r.index, r.incarnation, deadline_kind::shutdown)))
    detail::attachment::of<replica_progress>(*cell_).last_finished = now();
  detail::pass_report(*mind_, r.report, r.index, r.from.get(), r.incarnation, std::move(r.reason),
                      now(), actions_);
  apply();
}

void supervisor::on(const detail::retry_restart& r) {
  mind_->retry(r.child, r.incarnation, now(), actions_);
  apply();
}

void supervisor::on(const detail::child_ended& e) {
  mind_->judge(e.index, e.incarnation, now(), actions_);
  apply();
}

/// Carries out what the decision has asked for. What ends a start or a stop comes last: it may
/// destroy this object, so nothing of it is touched afterwards.
void supervisor::apply() {
  gate* open = nullptr;
  tell_changes();
  for (std::size_t i = 0; i < actions_.size(); ++i) {
    action& a = actions_[i];
    switch (a.what) {
      case action::kind::fail_start:
        failed_start_ = exit_reason{exit_reason::kind::start_failed, a.reason.why()};
        [[fallthrough]];
      case action::kind::up: open = std::exchange(open_when_up_, nullptr); break;
      case action::kind::exit:
        if (open_when_down_) open = std::exchange(open_when_down_, nullptr);
        else cell_->request_stop(std::move(a.reason));
        break;
      default: carry_out(a); break;
    }
  }
  actions_.clear();
  cell_->listen(!mind_->busy()         ? detail::listening::to_all
                : mind_->spec().serial ? detail::listening::to_none
                                       : detail::listening::to_interleaved);
  watch_deadlines();
  if (open) cell_->complete(*open);
}

void supervisor::carry_out(action& a) {
  switch (a.what) {
    case action::kind::start:
      if (cell_->is_tracked()) detail::tracker_of(*cell_).on_spawn(cell_of(a.child));
      cell_of(a.child).start(a.drop_mailbox, a.child, mind_->spec().serial);
      arm(a);
      break;
    case action::kind::stop:
      cell_of(a.child).stop(std::move(a.reason), 0, dynamic_ != nullptr,
                            a.drop_mailbox ? 0 : cell_->mailbox_time_for(a.shutdown_ms()));
      arm(a);
      break;
    case action::kind::kill:
      // One that is killed because its start took too long is tried again.
      cell_of(a.child).kill(exit_reason::killed(), dynamic_ && !a.late);
      arm(a);
      break;
    case action::kind::hold:
      scope_->misses_no_more(&cell_of(a.child), false);
      book_->tell(a.child, detail::control::hold);
      break;
    case action::kind::remove:
      reporter().report_removal(cell_of(a.child));
      for (listing& l : listings_)
        if (l.next == a.child) l.next = mind_->next(a.child);
      book_->end(a.child, a.reason);
      break;
    case action::kind::retry_later: pause_or_retry(a); break;
    case action::kind::clear: book_->tell(a.child, detail::control::clear, a.drop_mailbox); break;
    case action::kind::park: book_->tell(a.child, detail::control::park); break;
    case action::kind::runs_again: scope_->misses_no_more(&cell_of(a.child), true); break;
    case action::kind::rest: cell_->go_on_later(); break;
    case action::kind::report: reporter().report(a, book_->at(a.child)); break;
    case action::kind::answer: close(a); break;
    case action::kind::stuck: reporter().report_stuck(cell_of(a.child)); break;
    default: break;
  }
}

detail::child_reporter supervisor::reporter() const { return {*mind_, *cell_, scope_.get()}; }

void supervisor::pause_or_retry(const action& a) {
  const detail::cell& child = cell_of(a.child);
  if (a.which == deadline_kind::none) {
    auto* n = new detail::notice_node<detail::retry_restart>({a.child, a.incarnation},
                                                             cell_->incarnation());
    if (cell_->push(n) != detail::lane::outcome::put) detail::destroy(n);
    return;
  }
  arm(a);
  reporter().report_pause(a, child);
}

/// For the lengths of pauses: another one for each supervisor and incarnation. What a tree draws is
/// the system's, so that nodes that went down together do not come back together; where nobody has
/// to rouse the clock time is virtual, and a run is to be repeated.
std::uint64_t supervisor::chance() const {
  if (root_ && cell_->home().clock.rouse) {
    std::random_device device;
    scope_->chance = std::uint64_t{device()} << 32 | device();
  }
  return scope_->chance ^ cell_->number() << 20 ^ incarnation();
}

void supervisor::arm(const action& a) {
  deadlines_.add({now() + a.after, a.child, a.incarnation, a.which}, *mind_, book_->cells);
}

void supervisor::watch_deadlines() {
  if (deadlines_.empty()) return;
  const detail::tick first = deadlines_.first();
  if (alarm_.previous && alarm_.until <= first) return;
  alarm_.forget();
  cell_->expect(alarm_, first);
}

void supervisor::deadlines_passed() {
  while (const auto due = deadlines_.take_due(now(), *mind_, book_->cells)) {
    const bool is_start = due->which == deadline_kind::start;
    milliseconds at = due->at;
    if (overlaps_ && mind_->busy() && (is_start || due->which == deadline_kind::shutdown)) {
      const child_options& spec = mind_->spec(due->child);
      at = detail::attachment::of<replica_progress>(*cell_).last_finished +
           (is_start ? spec.start_deadline : spec.shutdown.deadline());
    }
    if (at <= now()) mind_->deadline(due->child, due->incarnation, due->which, now(), actions_);
    else deadlines_.add({at, due->child, due->incarnation, due->which}, *mind_, book_->cells);
  }
  apply();
}

// ---- the tree as a stream -----------------------------------------------------------------------

/// Before anything is carried out: what a child does after that is told later.
void supervisor::tell_changes() {
  if (!mind_->changed.empty()) {
    const std::string me = path();
    for (const child_index child : mind_->changed)
      if (mind_->state(child) != child_state::removed && book_->at(child))
        scope_->tell({0, me, info(child)});
    mind_->changed.clear();
  }
  const bool followed = scope_->followed.load(std::memory_order_relaxed);
  mind_->note_changes(followed);
  if (told_all_ || !mind_->up()) return;
  told_all_ = true;
  // An actor that has come since this supervisor began to start could not ask it for its children.
  if (!followed) return;
  for (child_index c = mind_->first(); c != no_child; c = mind_->next(c))
    scope_->tell({0, path(), info(c)});
}

/// The top is nobody's child, so it tells of itself.
void supervisor::tell_top(child_state state) const {
  if (!scope_->followed.load(std::memory_order_relaxed)) return;
  tree_change change;
  change.child.id = cell_->id();
  change.child.type = mind_ ? name(mind_->spec().strategy) : "supervisor";
  change.child.kind = child_kind::supervisor;
  change.child.state = state;
  change.child.incarnation = incarnation();
  change.child.waiting = cell_->depth();
  change.child.handled = cell_->handled();
  if (state != child_state::running) change.child.last_reason = why_.text();
  scope_->tell(std::move(change));
}

}  // namespace coppice
