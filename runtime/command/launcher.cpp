// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/launcher.hpp>

#include <signal.h>
#include <string.h>

#include <algorithm>
#include <cstdio>
#include <utility>

namespace coppice::command {

using std::chrono::milliseconds;

namespace {

std::string in_seconds(milliseconds time) {
  char text[32];
  std::snprintf(text, sizeof text, "%.1f s", static_cast<double>(time.count()) / 1000);
  return text;
}

/// The exit codes of `coppice::program`.
const char* meaning_of(int code) {
  switch (code) {
    case 1: return "it could not start, its tree gave up, or it lacked memory";
    case 2: return "its command line or configuration is invalid";
    case 70: return "an actor did not return from its handler, or outlived its lease";
    case exit_restart: return "it asked to be restarted";
    case 130: return "Ctrl-C while it was stopping";
    default: return nullptr;
  }
}

/// Somebody wanted it to end.
bool as_asked(const process_end& how) {
  if (how.signal) return how.signal == SIGTERM || how.signal == SIGINT;
  return how.code == 0 || how.code == exit_killed;
}

}  // namespace

std::string to_string(const process_end& how) {
  if (how.signal) {
    const char* name = sigabbrev_np(how.signal);
    return "killed by " + (name ? std::string{"SIG"} + name : std::to_string(how.signal));
  }
  std::string text = "exit code " + std::to_string(how.code);
  if (const char* meaning = meaning_of(how.code)) text += std::string{": "} + meaning;
  return text;
}

launcher::launcher(std::vector<std::string> names, launch_options options,
                   std::function<double()> random)
    : options_(options), random_(std::move(random)) {
  for (std::string& name : names) nodes_.push_back({.name = std::move(name)});
}

// ---- what happens -----------------------------------------------------------------------------

void launcher::begin(time_point now) {
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    nodes_[i].since = now;
    if (nodes_[i].on_demand) nodes_[i].state = state::down;
    else start(i);
  }
}

void launcher::starts_on_demand(std::size_t at) { nodes_[at].on_demand = true; }

bool launcher::awaits_demand(std::size_t at) const {
  const node& n = nodes_[at];
  return n.on_demand && n.state == state::down && !n.stopping && phase_ == phase::up;
}

void launcher::demanded(std::size_t at, time_point now) {
  if (!awaits_demand(at)) return;
  nodes_[at].since = now;
  start(at);
}

void launcher::started(std::size_t at, time_point now) {
  node& n = nodes_[at];
  n.state = state::running;
  n.since = now;
  // It was being started when the stop was called.
  if (n.stopping) signal(at, phase_ == phase::killing ? SIGKILL : SIGTERM);
}

void launcher::could_not_start(std::size_t at, const std::string& why, bool for_good,
                               time_point now) {
  node& n = nodes_[at];
  if (!for_good && !n.stopping) return again(at, "could not be started: " + why, now);
  n.state = state::down;
  refused_ = refused_ || for_good;
  n.stopping = n.stopping || for_good;
  say(at, "could not be started: " + why + (for_good ? "; it is not tried again" : ""));
  if (any_on_demand()) none_is_left(now);
}

void launcher::ended(std::size_t at, process_end how, time_point now) {
  node& n = nodes_[at];
  const std::string text = to_string(how);
  const bool refused = how.signal == 0 && how.code == exit_usage;
  // One that does nothing but ask for it has its pauses.
  constexpr std::chrono::seconds has_run{1};
  if (!n.stopping && how.signal == 0 && how.code == exit_restart && now - n.since >= has_run) {
    n.failures = 0;
    say(at, "is started again, as requested");
    n.since = now;
    start(at);
    return;
  }
  if (n.on_demand && !n.told && phase_ == phase::stopping && any_is_kept() && !refused) {
    say(at, text + "; restarting, because other nodes still need it");
    return start(at);
  }
  if (!n.stopping && !as_asked(how) && !refused) return retry(at, text, now);
  n.state = state::down;
  n.kill_at.reset();
  if (refused) {
    refused_ = n.stopping = true;
    say(at, text + "; it is not started again");
  } else if (n.stopping) {
    const bool well =
        how.signal == 0 ? how.code == 0 || how.code == exit_restart : how.signal == SIGTERM;
    badly_ = badly_ || (!well && !n.wanted);
    say(at, well ? "has stopped" : "has ended: " + text);
  } else {
    say(at, "has ended as it was asked to (" + text + "); it is " +
                (n.on_demand ? "started again when it is needed" : "not started again"));
  }
  if (n.wanted) return start_again(at, now);
  none_is_left(now);
  const auto still_stops = [this](const node& other) { return other.told && alive(other); };
  if (phase_ == phase::stopping && std::none_of(nodes_.begin(), nodes_.end(), still_stops))
    stop_next(now);
}

void launcher::retry(std::size_t at, const std::string& why, time_point now) {
  if (now - nodes_[at].since >= options_.steady_after) nodes_[at].failures = 0;
  again(at, why, now);
}

void launcher::stop(std::size_t at, time_point now) {
  if (phase_ != phase::up || !keeps(at)) return;
  node& n = nodes_[at];
  if (!n.stopping) n.kill_at = now + options_.stop_deadline;
  n.stopping = true;
  n.wanted = false;
  say(at, "is to stop; it is not started again");
  if (n.state == state::running) signal(at, SIGTERM);
  if (n.state == state::waiting) n.state = state::down;
  none_is_left(now);
}

/// What is there for the others ends, too.
void launcher::none_is_left(time_point now) {
  if (phase_ != phase::up || any_is_kept()) return;
  if (!std::exchange(alone_, true)) say_all("no node is left");
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (nodes_[i].on_demand && !nodes_[i].stopping) stop(i, now);
}

void launcher::add(std::string name) {
  nodes_.push_back({.name = std::move(name), .state = state::down});
}

void launcher::start_again(std::size_t at, time_point now) {
  node& n = nodes_[at];
  if (phase_ != phase::up) return;
  n.wanted = n.stopping && n.state != state::down;
  if (alive(n)) return;
  alone_ = false;
  n.stopping = false;
  n.told = false;
  n.kill_at.reset();
  n.failures = 0;
  n.since = now;
  say(at, "is started, as requested");
  start(at);
}

void launcher::replace(std::size_t at, time_point now) {
  node& n = nodes_[at];
  if (phase_ == phase::up && n.state == state::running && !std::exchange(n.stopping, true)) {
    n.kill_at = now + options_.stop_deadline;
    signal(at, SIGTERM);
  }
  start_again(at, now);
}

void launcher::interrupt(time_point now) {
  if (interrupted_.is_duplicate(SIGINT, now)) return;
  interrupted_ = {SIGINT, now};
  if (phase_ == phase::up) return stop_all(now);
  if (phase_ == phase::killing) return;
  hurried_ = true;
  say_all("killing " + names_of_the_alive());
  kill_all(now);
}

void launcher::stop_all(time_point now) {
  if (phase_ != phase::up) return;
  phase_ = phase::stopping;
  deadline_ = now + options_.stop_deadline;
  for (node& n : nodes_) {
    n.stopping = true;
    n.wanted = false;
    if (n.state == state::waiting) n.state = state::down;
  }
  if (finished()) return;
  say_all("stopping " + names_of_the_alive() + "; Ctrl-C now kills");
  stop_next(now);
}

/// All of them are told within a quarter of the deadline.
void launcher::stop_next(time_point now) {
  next_stop_.reset();
  for (std::size_t i = nodes_.size(); i-- > 0;) {
    node& n = nodes_[i];
    if (n.state != state::running || (n.on_demand && any_is_kept()) || std::exchange(n.told, true))
      continue;
    signal(i, SIGTERM);
    next_stop_ = now + options_.stop_deadline / (4 * nodes_.size());
    return;
  }
}

void launcher::time(time_point now) {
  if (phase_ == phase::up) {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      node& n = nodes_[i];
      if (n.state == state::waiting && n.since <= now) start(i);
      if (n.state != state::running || !n.kill_at || *n.kill_at > now) continue;
      n.kill_at.reset();
      say(i, "has not stopped within " + in_seconds(options_.stop_deadline) + "; killing it");
      signal(i, SIGKILL);
    }
    return;
  }
  if (phase_ == phase::stopping && next_stop_ && *next_stop_ <= now) stop_next(now);
  if (finished() || now < deadline_) return;
  if (phase_ == phase::stopping) {
    say_all("not stopped within " + in_seconds(options_.stop_deadline) + ": " +
            names_of_the_alive() + "; killing");
    return kill_all(now);
  }
  say_all("still running after SIGKILL: " + names_of_the_alive() + "; left behind");
  for (node& n : nodes_)
    if (alive(n)) n.state = state::abandoned;
}

// ---- what to do -------------------------------------------------------------------------------

void launcher::again(std::size_t at, const std::string& why, time_point now) {
  node& n = nodes_[at];
  milliseconds pause = options_.first_pause;
  for (int i = 0; i < n.failures && pause < options_.longest_pause; ++i) pause *= 2;
  pause = std::min(pause, options_.longest_pause);
  pause += milliseconds{
      static_cast<std::int64_t>(static_cast<double>(pause.count()) * options_.jitter * random_())};
  ++n.failures;
  n.state = state::waiting;
  n.since = now + pause;
  say(at, why + "; again in " + in_seconds(pause));
}

void launcher::kill_all(time_point now) {
  phase_ = phase::killing;
  deadline_ = now + options_.kill_deadline;
  badly_ = true;
  for (std::size_t i = nodes_.size(); i-- > 0;)
    if (nodes_[i].state == state::running) signal(i, SIGKILL);
}

void launcher::start(std::size_t at) {
  nodes_[at].state = state::starting;
  actions_.push_back({.what = launch_action::kind::start, .node = at});
}

void launcher::signal(std::size_t at, int number) {
  actions_.push_back({.what = launch_action::kind::signal, .node = at, .signal = number});
}

void launcher::say(std::size_t at, std::string text) {
  actions_.push_back({.node = at, .text = std::move(text)});
}

void launcher::say_all(std::string text) {
  actions_.push_back({.text = std::move(text), .about_all = true});
}

std::vector<launch_action> launcher::take_actions() { return std::exchange(actions_, {}); }

// ---- what is so -------------------------------------------------------------------------------

bool launcher::alive(const node& n) const {
  return n.state == state::running || n.state == state::starting;
}

std::string launcher::names_of_the_alive() const {
  std::string names;
  for (const node& n : nodes_)
    if (alive(n)) names += (names.empty() ? "" : ", ") + n.name;
  return names;
}

std::optional<launcher::time_point> launcher::next() const {
  if (finished()) return std::nullopt;
  if (phase_ != phase::up) return std::min(deadline_, next_stop_.value_or(deadline_));
  std::optional<time_point> first;
  const auto consider = [&first](time_point at) { first = std::min(first.value_or(at), at); };
  for (const node& n : nodes_) {
    if (n.state == state::waiting) consider(n.since);
    if (n.state == state::running && n.kill_at) consider(*n.kill_at);
  }
  return first;
}

bool launcher::keeps(std::size_t at) const {
  return nodes_[at].state != state::down && nodes_[at].state != state::abandoned;
}

bool launcher::is_stopping(std::size_t at) const { return nodes_[at].stopping && keeps(at); }

bool launcher::any_on_demand() const {
  return std::any_of(nodes_.begin(), nodes_.end(), [](const node& n) { return n.on_demand; });
}

bool launcher::any_is_kept() const {
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (!nodes_[i].on_demand && keeps(i)) return true;
  return false;
}

bool launcher::finished() const {
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (keeps(i)) return false;
  return true;
}

int launcher::exit_code() const {
  if (hurried_) return exit_killed;
  if (badly_) return 1;
  return refused_ ? exit_usage : 0;
}

}  // namespace coppice::command
