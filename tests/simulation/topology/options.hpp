// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "random_source.hpp"

#include <coppice/actors/detail/fields.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/groups/detail/internal_limits.hpp>
#include <coppice/supervision/options.hpp>

#include <algorithm>
#include <chrono>
#include <ostream>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

/// Every option of the runtime's specs and every internal limit, with the values that a seed may
/// give it.
namespace topology {

using namespace coppice;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

template <class Spec, class T>
struct option {
  const char* name;
  T Spec::*member;
  std::vector<T> values;  ///< empty: it is a nested spec, or the seed cannot choose it
};
template <class Spec, class T>
option<Spec, T> choose(const char* name, T Spec::*member,
                       std::vector<std::type_identity_t<T>> values = {}) {
  return {name, member, std::move(values)};
}

/// The first two nodes have the one role, and the last node has the other.
inline constexpr const char *role_of_two = "two", *role_of_one = "one";
inline constexpr milliseconds ten_years = 24h * 3'650;

inline auto options_of(const child_options&) {
  using s = child_options;
  return std::tuple{
      choose("id", &s::id),
      choose("restart", &s::restart, {transient}),  // groups refuse `temporary`
      choose("shutdown", &s::shutdown, {100ms, 20s, brutal_kill, infinity}),
      choose("start_deadline", &s::start_deadline, {500ms, 1min}),
      choose("capacity", &s::capacity, {1, 4, 60'000}),
      choose("overflow", &s::overflow, {overflow::drop_newest, overflow::drop_oldest}),
      choose("keep_mailbox", &s::keep_mailbox, {false}),
      choose("reject_while_restarting", &s::reject_while_restarting, {true}),
      choose("own_thread", &s::own_thread, {true}),
      choose("significant", &s::significant),  // groups refuse it
      choose("kind", &s::kind),  // the builder sets it
      choose("mailbox_bytes", &s::mailbox_bytes, {4'096, 65'536}),
      choose("backoff", &s::backoff, {{1ms, 50ms, 1'000}, {10ms, 500ms, 1}, {1s, 2s, 3}}),
      choose("park", &s::park, {true})};
}

inline std::vector<retry_options> retry_choices() {
  return {{5ms, 100ms, 1'000}, {20ms, 400ms, 1}, {100ms, 5s, 3}, {2s, 20s, 20}};
}

inline auto options_of(const inbox_options&) {
  using s = inbox_options;
  return std::tuple{choose("retry", &s::retry, retry_choices()),
                    choose("attempt_timeout", &s::attempt_timeout, {1s, 5s, 15min}),
                    choose("max_in_flight", &s::max_in_flight, {1, 3, 8, 32, 60'000}),
                    choose("capacity", &s::capacity, {32, 100, 100'000'000}),
                    choose("report_after", &s::report_after, {1ms, 2s})};
}

inline auto options_of(const group_options&) {
  using s = group_options;
  return std::tuple{choose("id", &s::id),
                    choose("role", &s::role, {role_of_two, role_of_one}),
                    choose("replicas", &s::replicas, {2, 5}),
                    choose("max_in_flight", &s::max_in_flight, {1, 4}),
                    choose("child", &s::child),
                    choose("passivate_after", &s::passivate_after, {100ms, 2s, 24h}),
                    choose("capacity", &s::capacity, {1, 3, 16}),
                    choose("max_wait", &s::max_wait, {20ms, 100ms, 3s}),
                    choose("max_replicas", &s::max_replicas, {5, 12}),
                    choose("inbox", &s::inbox),
                    choose("idempotency_ttl", &s::idempotency_ttl, {1s, 1h, ten_years}),
                    choose("rank", &s::rank),
                    choose("checkpoint", &s::checkpoint)};  // see service_plan.hpp
}

inline auto options_of(const guard_options&) {
  using s = guard_options;
  return std::tuple{choose("id", &s::id),
                    choose("retry", &s::retry, {no_backoff, {1ms, 10ms, 20}}),
                    choose("attempt_timeout", &s::attempt_timeout, {500ms, 5s}),
                    choose("breaker", &s::breaker, {no_backoff, {50ms, 500ms, 1}}),
                    choose("max_in_flight", &s::max_in_flight, {1, 4}),
                    choose("per_second", &s::per_second, {20, 1'000}),
                    choose("max_wait", &s::max_wait, {20ms, 3s})};
}

inline auto options_of(const queue_options&) {
  using s = queue_options;
  return std::tuple{choose("id", &s::id),
                    choose("role", &s::role, {role_of_two, role_of_one}),
                    choose("retry", &s::retry, retry_choices()),
                    choose("attempt_timeout", &s::attempt_timeout, {1s, 5s, 15min}),
                    choose("time_to_live", &s::time_to_live, {20s, 1h, ten_years}),
                    choose("max_in_flight", &s::max_in_flight, {1, 3, 8, 32, 60'000}),
                    choose("capacity", &s::capacity, {32, 100, 100'000'000}),
                    choose("report_after", &s::report_after, {1ms, 2s})};
}

inline auto options_of(const detail::internal_limits&) {
  using s = detail::internal_limits;
  return std::tuple{choose("outbox_row_bytes", &s::outbox_row_bytes, {1, 300}),
                    choose("staged_outbox_bytes", &s::staged_outbox_bytes, {1, 1'000}),
                    choose("block_bytes", &s::block_bytes, {1, 200}),
                    choose("cached_block_bytes", &s::cached_block_bytes, {1, 500}),
                    choose("block_gaps", &s::block_gaps, {1, 3}),
                    choose("rows_per_load", &s::rows_per_load, {1, 5}),
                    choose("message_rows_per_scan", &s::message_rows_per_scan, {1, 3}),
                    choose("reminder_rows_per_scan", &s::reminder_rows_per_scan, {1, 3}),
                    choose("rows_added_to_scan", &s::rows_added_to_scan, {1, 4}),
                    choose("early_deliveries", &s::early_deliveries, {1, 3}),
                    choose("background_rows", &s::background_rows),  // see cleanup/plan.hpp
                    choose("background_interval_ms", &s::background_interval_ms)};
}

inline auto options_of(const testing::store_batching&) {
  using s = testing::store_batching;
  return std::tuple{choose("max_requests", &s::max_requests, {1, 3}),
                    choose("max_bytes", &s::max_bytes, {1, 2'000}),
                    choose("max_in_flight", &s::max_in_flight, {1, 2}),
                    choose("max_pipelined_bytes", &s::max_pipelined_bytes, {1, 2'000}),
                    choose("max_change_bytes", &s::max_change_bytes),  // commits rely on it
                    choose("max_reads_per_reply", &s::max_reads_per_reply, {1, 3})};
}

template <class T>
concept has_options = requires(const T& spec) { options_of(spec); };

/// Calls `visit` with each option that is not a nested spec, and with the spec that has it.
template <class Spec, class Visitor>
void for_each_option(Spec& spec, const Visitor& visit, const std::string& prefix = {}) {
  const auto all = options_of(spec);
  static_assert(std::tuple_size_v<decltype(all)> == detail::field_count<std::remove_cv_t<Spec>>,
                "this spec has a new option: list it in `options_of`, with values to simulate");
  const auto visit_one = [&](const auto& o) {
    if constexpr (has_options<std::remove_cvref_t<decltype(spec.*o.member)>>)
      for_each_option(spec.*o.member, visit, prefix + o.name + '.');
    else visit(spec, o, prefix + o.name);
  };
  std::apply([&](const auto&... each) { (visit_one(each), ...); }, all);
}

/// Changes one option in `rarity`, and none if that is 0.
template <class Spec>
void vary(Spec& spec, random_source& random, std::uint64_t rarity) {
  for_each_option(spec, [&](auto& owner, const auto& o, const std::string&) {
    if (rarity > 0 && !o.values.empty() && random.one_in(rarity))
      owner.*o.member = o.values[random.below(o.values.size())];
  });
}

/// Resets the options that the builder refuses for a keyed group or a singleton.
inline void make_valid_for_keys(group_options& group) {
  group.replicas = 1;
  group.max_in_flight = group.max_replicas = 0;
  group.child.own_thread = false;
}

template <class T>
void print_value(std::ostream& out, const T& value) {
  if constexpr (std::is_same_v<T, milliseconds>) out << value.count() << " ms";
  else if constexpr (std::is_same_v<T, coppice::shutdown>) out << to_string(value);
  else if constexpr (std::is_same_v<T, retry_options>)
    out << value.initial_delay.count() << ".." << value.max_delay.count() << " ms x "
        << value.max_attempts;
  else if constexpr (std::is_same_v<T, restart_option>) out << name(value.value);
  else if constexpr (std::is_enum_v<T>) out << static_cast<int>(value);
  else out << value;
}

/// Prints a line with the options that differ from their defaults, if any do.
template <class Spec>
void describe_options(std::ostream& out, const std::string& whose, const Spec& spec) {
  std::string separator = '\n' + whose + ": ";
  for_each_option(spec, [&](const auto& owner, const auto& o, const std::string& name) {
    if (o.values.empty() || owner.*o.member == std::remove_cvref_t<decltype(owner)>{}.*o.member)
      return;
    out << std::exchange(separator, ", ") << name << ' ';
    print_value(out, owner.*o.member);
  });
}

}  // namespace topology
