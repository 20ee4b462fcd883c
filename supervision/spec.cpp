// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/spec.hpp>

#include <coppice/supervision/options.hpp>

#include <algorithm>

namespace coppice {

namespace {

using std::chrono::milliseconds;

constexpr std::size_t longest_id = 64;
constexpr std::uint32_t largest_capacity = 60'000;
constexpr unsigned most_restarts = 1'000'000;
constexpr milliseconds longest_wait = std::chrono::hours{24};
constexpr milliseconds longest_life = std::chrono::hours{24} * 3'650;

error invalid(std::string what) { return error{errc::invalid, std::move(what)}; }

bool control_character(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return byte < 0x20 || byte == 0x7f;
}

bool within(milliseconds value, milliseconds least) {
  return value >= least && value <= longest_wait;
}

std::string range(std::string what, milliseconds value, milliseconds least) {
  return std::move(what) + " is " + std::to_string(value.count()) + " ms: choose " +
         std::to_string(least.count()) + " ms to " + std::to_string(longest_wait.count()) +
         " ms (24 h)";
}

result<void> validate_max_wait(const std::string& whose, milliseconds max_wait) {
  if (within(max_wait, milliseconds{0})) return {};
  return invalid(range(whose + "`max_wait`", max_wait, milliseconds{1}) +
                 ", or 0 to wait until the deadline");
}

result<void> validate(const intensity& limit, const std::string& whose, window rule) {
  if (limit.restarts > most_restarts)
    return invalid(whose + " allows " + std::to_string(limit.restarts) +
                   " restarts: choose at most " + std::to_string(most_restarts));
  if (!within(limit.period, milliseconds{1}))
    return invalid(range("the period of " + whose, limit.period, milliseconds{1}));
  if (rule == window::otp_seconds && limit.period % std::chrono::seconds{1} != milliseconds{0})
    return invalid("the period of " + whose + " is " + std::to_string(limit.period.count()) +
                   " ms: under OTP's rule choose whole seconds");
  return {};
}

}  // namespace

std::string_view name(restart kind) noexcept {
  switch (kind) {
    case restart::permanent: return "permanent";
    case restart::transient: return "transient";
    case restart::temporary: return "temporary";
  }
  return "unknown";
}

std::string_view name(strategy how) noexcept {
  switch (how) {
    case strategy::one_for_one: return "one_for_one";
    case strategy::one_for_all: return "one_for_all";
    case strategy::rest_for_one: return "rest_for_one";
    case strategy::simple_one_for_one: return "simple_one_for_one";
  }
  return "unknown";
}

std::string_view name(child_kind kind) noexcept {
  return kind == child_kind::supervisor ? "supervisor" : "worker";
}

std::string to_string(const shutdown& how) {
  switch (how.what()) {
    case shutdown::kind::brutal: return "brutal_kill";
    case shutdown::kind::endless: return "infinity";
    case shutdown::kind::within: break;
  }
  return std::to_string(how.deadline().count()) + " ms";
}

result<void> validate(const child_options& spec) {
  if (spec.id.empty()) return invalid("a child has no id: give it one, as in {.id = \"checkout\"}");
  if (spec.id.size() > longest_id)
    return invalid("the child id that begins with \"" + spec.id.substr(0, 16) + "\" has " +
                   std::to_string(spec.id.size()) + " bytes: use at most " +
                   std::to_string(longest_id));
  const auto bad = std::find_if(spec.id.begin(), spec.id.end(), control_character);
  if (bad != spec.id.end())
    return invalid("a child id has a control character at byte " +
                   std::to_string(bad - spec.id.begin() + 1) + ": use printable text");
  const auto child = [&spec] { return "child \"" + spec.id + "\": "; };
  if (spec.id.find('/') != std::string::npos)
    return invalid(child() + "an id may not contain '/', which separates the ids in a path");
  if (spec.capacity < 1 || spec.capacity > largest_capacity)
    return invalid(child() + "the capacity is " + std::to_string(spec.capacity) + ": choose 1 to " +
                   std::to_string(largest_capacity));
  if (!within(spec.start_deadline, milliseconds{1}))
    return invalid(range(child() + "the start deadline", spec.start_deadline, milliseconds{1}));
  if (spec.shutdown.what() == shutdown::kind::within &&
      !within(spec.shutdown.deadline(), milliseconds{0}))
    return invalid(
        range(child() + "the shutdown deadline", spec.shutdown.deadline(), milliseconds{0}) +
        ", coppice::infinity or coppice::brutal_kill");
  if (spec.backoff == no_backoff) {
    if (!spec.park) return {};
    return invalid(child() + "`park` requires a backoff: add one, as in .backoff = {}");
  }
  if (spec.restart == restart::temporary)
    return invalid(child() +
                   "a temporary child has no backoff, because it is never restarted: remove the "
                   "backoff, or make the child permanent or transient");
  return validate(spec.backoff, child() + "its backoff");
}

result<void> validate(const child_options& spec, const supervisor_spec& of) {
  const auto child = [&spec] { return "child \"" + spec.id + "\": "; };
  if (spec.park && of.strategy != strategy::one_for_one &&
      of.strategy != strategy::simple_one_for_one)
    return invalid(child() + "under " + std::string{name(of.strategy)} +
                   " other children depend on a child, so it cannot be parked: remove `park`, and "
                   "park their supervisor, which may have a backoff too");
  if (!spec.significant) return {};
  if (of.auto_shutdown == auto_shutdown::never)
    return invalid(child() +
                   "it is significant, but its supervisor's auto_shutdown is never: set that to "
                   "any_significant or all_significant");
  if (spec.restart == restart::permanent)
    return invalid(child() +
                   "a permanent child cannot be significant, because it is always restarted: make "
                   "it transient or temporary");
  return {};
}

result<void> validate(const dynamic_options& spec) {
  constexpr std::uint32_t most_children = 10'000'000;
  if (auto own = validate(spec.own); !own) return own;
  child_options child = spec.child;
  child.id = "of " + spec.own.id;
  if (child.id.size() > longest_id) child.id.resize(longest_id);
  if (auto like = validate(child); !like) return like;
  if (auto of = validate(spec.supervisor); !of) return of;
  if (spec.supervisor.auto_shutdown != auto_shutdown::never)
    return invalid("child \"" + spec.own.id +
                   "\": a dynamic supervisor's auto_shutdown is never: its children come and go");
  if (spec.child.significant)
    return invalid("child \"" + spec.own.id +
                   "\": a dynamic supervisor's children cannot be significant: they come and go");
  if (spec.max_children < 1 || spec.max_children > most_children)
    return invalid("child \"" + spec.own.id + "\": `max_children` is " +
                   std::to_string(spec.max_children) + ": choose 1 to " +
                   std::to_string(most_children));
  return {};
}

result<void> validate(const group_options& spec) {
  constexpr std::uint32_t most_copies = 1'000;
  if (auto own = validate(child_options{.id = spec.id}); !own) return own;
  const std::string group = "group \"" + spec.id + "\": ";
  if (spec.replicas < 1 || spec.replicas > most_copies)
    return invalid(group + "`replicas` is " + std::to_string(spec.replicas) + ": choose 1 to " +
                   std::to_string(most_copies));
  if (spec.max_in_flight > largest_capacity)
    return invalid(group + "`max_in_flight` is " + std::to_string(spec.max_in_flight) +
                   ": choose 1 to " + std::to_string(largest_capacity) + ", or 0 for any number");
  if (spec.max_replicas != 0 &&
      (spec.max_replicas < spec.replicas || spec.max_replicas > most_copies))
    return invalid(group + "`max_replicas` is " + std::to_string(spec.max_replicas) + ": choose " +
                   std::to_string(spec.replicas) + " (`replicas`) to " +
                   std::to_string(most_copies) + ", or 0 for a fixed size");
  if (auto wait = validate_max_wait(group, spec.max_wait); !wait) return wait;
  constexpr std::uint32_t most_actors = 1'000'000;
  if (spec.capacity < 1 || spec.capacity > most_actors)
    return invalid(group + "`capacity` is " + std::to_string(spec.capacity) + ": choose 1 to " +
                   std::to_string(most_actors));
  if (!within(spec.passivate_after, milliseconds{100}))
    return invalid(group + range("`passivate_after`", spec.passivate_after, milliseconds{100}));
  if (spec.checkpoint.count() != 0 && !within(spec.checkpoint, milliseconds{10}))
    return invalid(group + range("`checkpoint`", spec.checkpoint, milliseconds{10}));
  if (spec.child.restart == restart::temporary)
    return invalid(group +
                   "its replicas are temporary, but a replica that ends is always restarted: make "
                   "them permanent or transient");
  if (auto inbox = validate(detail::as_queue(spec.inbox, spec.id, {})); !inbox)
    return invalid(group + "its `inbox`, which is a " + inbox.error().why()->what);
  if (spec.idempotency_ttl < milliseconds{1'000} || spec.idempotency_ttl > longest_life)
    return invalid(group + "`idempotency_ttl` is " + std::to_string(spec.idempotency_ttl.count()) +
                   " ms: choose 1000 ms to " + std::to_string(longest_life.count()) +
                   " ms (10 years)");
  const child_options first = detail::copy_spec(spec, 1);
  if (auto like = validate(first); !like)
    return invalid(group + "for its replicas, " + like.error().why()->what);
  if (auto like = validate(first, supervisor_spec{}); !like)
    return invalid(group + "for its replicas, " + like.error().why()->what);
  return {};
}

result<void> validate(const guard_options& spec) {
  constexpr std::uint32_t most_per_second = 100'000;
  if (auto own = validate(child_options{.id = spec.id}); !own) return own;
  const std::string guard = "guard \"" + spec.id + "\": ";
  if (spec.retry != no_backoff)
    if (auto retry = validate(spec.retry, guard + "its retry"); !retry) return retry;
  if (spec.breaker != no_backoff)
    if (auto breaker = validate(spec.breaker, guard + "its breaker"); !breaker) return breaker;
  if (spec.attempt_timeout != milliseconds{0} && !within(spec.attempt_timeout, milliseconds{1}))
    return invalid(range(guard + "`attempt_timeout`", spec.attempt_timeout, milliseconds{1}) +
                   ", or 0 to use the rest of the caller's deadline");
  if (spec.max_in_flight > largest_capacity)
    return invalid(guard + "`max_in_flight` is " + std::to_string(spec.max_in_flight) +
                   ": choose 1 to " + std::to_string(largest_capacity) + ", or 0 for any number");
  if (spec.per_second > most_per_second)
    return invalid(guard + "`per_second` is " + std::to_string(spec.per_second) + ": choose 1 to " +
                   std::to_string(most_per_second) + ", or 0 for any number");
  return validate_max_wait(guard, spec.max_wait);
}

result<void> validate(const queue_options& spec) {
  constexpr std::uint64_t most_events = 100'000'000, lanes = 32;
  if (auto own = validate(child_options{.id = spec.id}); !own) return own;
  const std::string queue = "queue \"" + spec.id + "\": ";
  if (auto retry = validate(spec.retry, queue + "its retry"); !retry) return retry;
  if (!within(spec.attempt_timeout, milliseconds{10}))
    return invalid(queue + range("`attempt_timeout`", spec.attempt_timeout, milliseconds{10}));
  if (spec.time_to_live < milliseconds{1'000} || spec.time_to_live > longest_life)
    return invalid(queue + "`time_to_live` is " + std::to_string(spec.time_to_live.count()) +
                   " ms: choose 1000 ms to " + std::to_string(longest_life.count()) +
                   " ms (10 years)");
  if (spec.max_in_flight < 1 || spec.max_in_flight > largest_capacity)
    return invalid(queue + "`max_in_flight` is " + std::to_string(spec.max_in_flight) +
                   ": choose 1 to " + std::to_string(largest_capacity));
  if (spec.capacity < lanes || spec.capacity > most_events)
    return invalid(queue + "`capacity` is " + std::to_string(spec.capacity) + ": choose " +
                   std::to_string(lanes) + " to " + std::to_string(most_events));
  if (spec.report_after < milliseconds{1} || spec.report_after > longest_life)
    return invalid(queue + "`report_after` is " + std::to_string(spec.report_after.count()) +
                   " ms: choose 1 ms to " + std::to_string(longest_life.count()) +
                   " ms (10 years)");
  return {};
}

queue_options detail::as_queue(const inbox_options& inbox, std::string id, std::string role) {
  return {.id = std::move(id),
          .role = std::move(role),
          .retry = inbox.retry,
          .max_in_flight = inbox.max_in_flight,
          .capacity = inbox.capacity,
          .attempt_timeout = inbox.attempt_timeout,
          .time_to_live = longest_life,
          .report_after = inbox.report_after};
}

child_options detail::copy_spec(const group_options& spec, std::uint32_t number) {
  child_options copy = spec.child;
  copy.id = std::to_string(number);
  if (copy.backoff == no_backoff) copy.backoff = {};
  copy.park = true;
  return copy;
}

result<void> validate(const supervisor_spec& spec) {
  if (auto shared = validate(spec.intensity, "the supervisor's intensity", spec.window); !shared)
    return shared;
  if (spec.per_child)
    if (auto own = validate(*spec.per_child, "the children's intensity", spec.window); !own)
      return own;
  if (!within(spec.stuck_limit, milliseconds{1}))
    return invalid(range("the stuck limit", spec.stuck_limit, milliseconds{1}));
  return {};
}

}  // namespace coppice
