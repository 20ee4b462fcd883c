// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/crash_registry_private.hpp>

#include <coppice/actors/detail/address_numbers_private.hpp>
#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/crash/culprit_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <functional>
#include <thread>
#include <utility>

namespace coppice::detail {

namespace {

constexpr tick gossip_interval_ms = 250, blocking_expiry_ms = 2'000, stagger_ms = 500;
constexpr std::size_t stagger_steps = 8;

std::uint64_t filter_bit(std::string_view event) noexcept {
  return std::uint64_t{1} << std::hash<std::string_view>{}(event) % 64;
}

bool can_be_refused(const death_report& r) {
  return r.has_suspect() &&
         (r.blamed.event.empty() || r.blamed.payload != 0 || r.blamed.is_connection());
}

/// Its messages are blamed on its parent, which is neither a group of replicas nor a keyed one.
/// Owned children are treated alike, unless a key tells them apart.
bool is_dynamic_child(const cell& x, const culprit& who) {
  if (nearest_owner(x)) return who.key.view().empty();
  return x.parent() && who.group.view() != who.actor.view() && !who.is_replica &&
         !x.parent()->type().routes_keys;
}

std::string refused_work(const suspect& x) {
  return x.is_connection() ? "new connections" : "messages of the type " + x.event;
}

tick age_by_wall_clock(const death_report& r, std::int64_t wall_ms) {
  return r.at_ms >= 0 && r.at_ms < wall_ms ? wall_ms - r.at_ms : 0;
}

}  // namespace

tick age_of_report(const crash_gossip& news) {
  constexpr tick oldest_ms = tick{1} << 48;
  return std::clamp<tick>(news.report_age_ms, 0, oldest_ms);
}

crash_registry::crash_registry(system& home, identity own)
    : system_(home),
      home_(core_of(home)),
      started_(home_.clock.now()),
      own_(std::move(own)),
      rules_(own_.build, stagger_ms * static_cast<tick>(own_.position % stagger_steps)),
      peers_(own_.peers) {}

// ---- changes ------------------------------------------------------------------------------------

void crash_registry::add(death_report report, bool is_saved) {
  const tick age = is_saved ? age_by_wall_clock(report, wall_ms()) : 0;
  add_with_age(std::move(report), age);
}

std::int64_t crash_registry::wall_ms() const {
  return home_.wall_time().time_since_epoch() / std::chrono::milliseconds{1};
}

void crash_registry::add_with_age(death_report report, tick age) {
  const std::lock_guard lock{mutex_};
  const tick happened = home_.clock.now() - age;
  // A process that has started after the crash may hear of it only when it has children already.
  const std::uint64_t last_address = happened < started_ ? 0 : last_address_number(system_);
  if (rules_.merge(std::move(report), happened, last_address)) on_change();
}

std::size_t crash_registry::release(std::optional<std::uint32_t> report) {
  const std::lock_guard lock{mutex_};
  const std::size_t ended = rules_.release(report);
  on_change();
  return ended;
}

void crash_registry::set_blocking(std::vector<suspect> messages) {
  messages.resize(std::min(messages.size(), max_blocking));
  const std::lock_guard lock{mutex_};
  if (messages == blocking_) return;
  blocking_ = std::move(messages);
  for (peer_state& p : peers_) p.is_current = false, p.next_gossip = 0;
  update_filter();
}

void crash_registry::halt(std::chrono::milliseconds longest) noexcept {
  halted_until_ = home_.clock.read() + longest.count();
  home_.is_screening = true;
}

void crash_registry::advance() {
  const tick now = home_.clock.now();
  if (rules_.finish_trials(now)) on_change();
  for (peer_state& p : peers_) {
    if (p.blocking.empty() || now < p.blocking_until) continue;
    p.blocking.clear();
    update_filter();
  }
}

void crash_registry::on_change() {
  ++version_;
  for (peer_state& p : peers_) p.is_current = false, p.next_gossip = 0;
  update_filter();
}

void crash_registry::update_filter() {
  std::uint64_t bits = 0;
  for (const quarantine::entry& e : rules_.entries()) bits |= filter_bit(e.what.event);
  for (const suspect& x : blocking_) bits |= filter_bit(x.event);
  for (const peer_state& p : peers_)
    for (const suspect& x : p.blocking) bits |= filter_bit(x.event);
  filter_ = bits;
  home_.is_screening = bits != 0 || halted_until_ != 0;
}

crash_registry::snapshot crash_registry::read() {
  const std::lock_guard lock{mutex_};
  advance();
  return {rules_.reports(), rules_.entries(), home_.clock.now()};
}

std::map<std::string, std::string> crash_registry::outages() {
  const std::lock_guard lock{mutex_};
  std::map<std::string, std::string> all;
  for (const quarantine::entry& e : rules_.entries())
    if (e.is_broad && e.until > home_.clock.now())
      all[e.what.group] =
          escaped("the quarantine refuses " + refused_work(e.what) + " in " + e.what.group +
                      ", possibly healthy ones too; see `coppice quarantine`",
                  escape_style::line);
  return all;
}

std::uint64_t crash_registry::version() {
  const std::lock_guard lock{mutex_};
  advance();
  return version_;
}

// ---- peers --------------------------------------------------------------------------------------

crash_gossip crash_registry::own_gossip() const {
  crash_gossip news{.blocking = blocking_};
  for (const death_report& r : rules_.reports()) news.known[r.id] = r.progress;
  return news;
}

void crash_registry::on_session(std::size_t peer) {
  const std::lock_guard lock{mutex_};
  peers_[peer] = {};
  peers_[peer].is_current = rules_.reports().empty();
  update_filter();
}

std::optional<crash_gossip> crash_registry::gossip_for(std::size_t peer) {
  const std::lock_guard lock{mutex_};
  peer_state& p = peers_[peer];
  const tick now = home_.clock.now();
  if ((p.is_current && blocking_.empty()) || now < p.next_gossip) return std::nullopt;
  p.next_gossip = now + gossip_interval_ms;
  crash_gossip news = own_gossip();
  const std::vector<death_report>& all = rules_.reports();
  const auto newest = std::find_if(all.rbegin(), all.rend(), [&p](const death_report& r) {
    const auto theirs = p.known.find(r.id);
    return theirs == p.known.end() || (r.progress & ~theirs->second) != 0;
  });
  p.is_current = newest == all.rend();
  if (p.is_current) return news;
  news.report = *newest;
  news.report_age_ms = now - rules_.time_of(newest->id);
  return news;
}

std::optional<crash_gossip> crash_registry::on_gossip(std::size_t peer, crash_gossip news) {
  if (const tick age = age_of_report(news); news.report) add_with_age(std::move(*news.report), age);
  const std::lock_guard lock{mutex_};
  peer_state& p = peers_[peer];
  if (news.known != p.known) p.next_gossip = 0;
  p.known = std::move(news.known);
  news.blocking.resize(std::min(news.blocking.size(), max_blocking));
  p.blocking = std::move(news.blocking);
  p.blocking_until = home_.clock.now() + blocking_expiry_ms;
  update_filter();
  if (news.is_reply) return std::nullopt;
  crash_gossip reply = own_gossip();
  reply.is_reply = true;
  return reply;
}

bool crash_registry::knows_own_death(std::size_t peer) {
  const std::lock_guard lock{mutex_};
  return peers_[peer].known.contains(own_.process);
}

// ---- screening ----------------------------------------------------------------------------------

bool crash_registry::may_refuse(std::string_view event) const noexcept {
  // The crash may have damaged memory, which must not reach the store.
  while (halted_until_ != 0 && home_.clock.read() < halted_until_)
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
  return (filter_.load(std::memory_order_relaxed) & filter_bit(event)) != 0;
}

std::optional<error> crash_registry::refusal_of(const cell& receiver, running_message& x) {
  if (!may_refuse(suspect_name(*x.event)) || (!x.envelope->type->hash && x.known_hash == 0))
    return std::nullopt;
  culprit who;
  who.identify(receiver, x.event, false);
  if (who.group.view().empty()) return std::nullopt;
  who.payload = x.known_hash = x.hash();
  std::optional<quarantine::dynamic_child> child;
  if (is_dynamic_child(receiver, who))
    child = {receiver.number(), x.envelope->type->kind == node_kind::request};
  return screen(receiver, who.as_suspect(), true, child);
}

std::optional<error> crash_registry::refusal_of_start(const cell& actor, bool begins) {
  if (const cell* const supervisor = begins ? actor.parent() : &actor;
      may_refuse(suspect::connection_event) && supervises_connections(supervisor))
    return refusal_of_connection(*supervisor, begins);
  if (!may_refuse({})) return std::nullopt;
  culprit who;
  who.identify(actor, nullptr, true);
  return screen(actor, who.as_suspect(), begins);
}

std::optional<error> crash_registry::screen(const cell& where, const suspect& x, bool begins,
                                            std::optional<quarantine::dynamic_child> child) {
  std::optional<error> why = refusal_of(x, begins, child);
  if (why) record_failure({failure_type::quarantine, where, {}, why->why()});
  return why;
}

std::optional<error> crash_registry::refusal_of(const suspect& x, bool begins,
                                                std::optional<quarantine::dynamic_child> child) {
  const std::lock_guard lock{mutex_};
  advance();
  if (child) rules_.note_dynamic(x.group);
  const auto has_it = [&x](const std::vector<suspect>& all) {
    return std::find(all.begin(), all.end(), x) != all.end();
  };
  const bool blocks =
      has_it(blocking_) || std::any_of(peers_.begin(), peers_.end(),
                                       [&](const peer_state& p) { return has_it(p.blocking); });
  const quarantine::entry* const e =
      rules_.refusal_of(x, home_.clock.now(), begins && !blocks, child);
  if ((!e && !blocks) || !context_of(home_).rules.quarantine_suspects) return std::nullopt;
  if (e) return error_for(*e);
  return error{
      errc::quarantined,
      "the message is quarantined while an equal one blocks a replica; see `coppice status`"};
}

/// The first cause is for clients, and says nothing about the service's internals.
error crash_registry::error_for(const quarantine::entry& e) const {
  using enum quarantine::entry::scope;
  constexpr std::size_t frames_in_error = 5;
  const death_report& last = *rules_.find(e.reports.back());
  const bool is_final = e.until == quarantine::forever;
  const std::string what = e.what.is_connection() ? "new connections are"
                           : e.of == type         ? "messages of this type are"
                           : e.of == start        ? "the actor is"
                                                  : "the message is";
  cause_ptr stack;
  if (is_final) {
    const death_report& named = last.stack.empty() ? *rules_.find(e.reports.front()) : last;
    stack = make_cause("it was in " + stack_in_one_line(stack_of(named), frames_in_error));
  }
  const error why{errc::quarantined,
                  what + (is_final ? " quarantined" : " quarantined for now") +
                      " by crash report " + report_name(last.id),
                  {},
                  make_cause(headline_of(last), {}, 0, std::move(stack))};
  return is_final ? error_access::declined(why) : why;
}

// ---- connections --------------------------------------------------------------------------------

/// Attached to the actor of a connection that was admitted as a trial.
class crash_registry::trial_connection final : public attachment {
 public:
  trial_connection(crash_registry& registry, cell& actor, suspect of)
      : registry_(registry), actor_(actor), of_(std::move(of)), since_(actor.now()) {}

  /// Its client could otherwise keep all others out by staying connected. Null: it may go on.
  cell_ptr take_if_overdue(const suspect& refused, tick now) {
    constexpr tick longest_ms = 5'000;
    if (refused != of_ || now < since_ + longest_ms || std::exchange(is_taken_, true)) return {};
    return cell_ptr{&actor_};
  }

 private:
  void on_exit(const exit_reason&) noexcept override {
    const std::lock_guard lock{registry_.mutex_};
    std::erase(registry_.trials_, this);
    registry_.rules_.on_trial_connection_ended(of_, actor_.now());
  }

  crash_registry& registry_;
  cell& actor_;
  const suspect of_;
  const tick since_;
  bool is_taken_ = false;
};

/// `begins`: the calling thread is starting the connection's actor.
std::optional<error> crash_registry::refusal_of_connection(const cell& supervisor, bool begins) {
  culprit who;
  who.blame_connections(supervisor);
  const suspect x = who.as_suspect();
  std::optional<error> why = screen(supervisor, x, begins);
  std::unique_lock lock{mutex_};
  if (!why) {
    if (begins && std::ranges::count(rules_.entries(), x, &quarantine::entry::what) > 0) {
      cell& actor = *this_worker.running;
      trials_.push_back(&attachment::of<trial_connection>(actor, *this, actor, x));
    }
    return why;
  }
  cell_ptr overdue;
  for (trial_connection* const trial : trials_)
    if (!overdue) overdue = trial->take_if_overdue(x, home_.clock.now());
  lock.unlock();
  if (overdue)
    incarnation_ref{*overdue}.post([actor = overdue.get()] {
      actor->request_stop(exit_reason::shutdown("the quarantine's trial connection has to end"));
    });
  return why;
}

// ---- other messages that were in flight ---------------------------------------------------------

bool crash_registry::explains_death(std::uint32_t process) {
  const std::lock_guard lock{mutex_};
  const death_report* const r = rules_.find(process);
  return r && can_be_refused(*r);
}

bool crash_registry::explains_recent_death() {
  constexpr tick recent_ms = 5'000;
  const std::lock_guard lock{mutex_};
  return std::any_of(
      rules_.reports().begin(), rules_.reports().end(), [this](const death_report& r) {
        return can_be_refused(r) && home_.clock.now() - rules_.time_of(r.id) < recent_ms;
      });
}

std::string crash_registry::recent_stalls() {
  constexpr tick recent_ms = 600'000;
  const std::lock_guard lock{mutex_};
  std::string text;
  for (const death_report& r : rules_.reports())
    if (r.signal.empty() && home_.clock.now() - rules_.time_of(r.id) < recent_ms)
      text = headline_of(r) + "; ";
  return text;
}

}  // namespace coppice::detail
