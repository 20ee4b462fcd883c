// SPDX-License-Identifier: BSD-3-Clause
// Waiting messages and the pending work of an actor, for the admin API.
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/http/detail/json.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/queue/inspection/pending_work_private.hpp>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>
#include <utility>

namespace coppice {

namespace {

/// The first character of a cursor, by `message_position::section`.
constexpr std::string_view cursor_sections = "fu";

std::string cursor_text(detail::message_position at) {
  return cursor_sections.at(static_cast<std::size_t>(at.in)) + std::to_string(at.number);
}

result<detail::message_position> position_in(std::string_view cursor) {
  detail::message_position at;
  if (cursor.empty()) return at;
  if (const std::size_t in = cursor_sections.find(cursor.front()); in != std::string_view::npos)
    at.in = static_cast<detail::message_position::section>(in);
  std::from_chars(cursor.data() + 1, cursor.data() + cursor.size(), at.number);
  if (cursor_text(at) == cursor) return at;
  return error{errc::invalid, "`after` must be the `next` of the previous page"};
}

std::string stage_name(detail::listed_message::stage is) {
  using stage = detail::listed_message::stage;
  switch (is) {
    case stage::scheduled: return "scheduled";
    case stage::in_outbox: return "in outbox";
    case stage::queued: return "queued";
    case stage::in_flight: return "in flight";
    case stage::awaiting_retry: return "awaiting retry";
    case stage::dead_letter: break;
  }
  return "dead letter";
}

void append_cause_json(std::string& to, const detail::queue_cause& cause) {
  detail::json_list members{to += '{'};
  detail::write_json(members.member("at_ms"), cause.at);
  detail::write_json(members.member("times"), cause.times);
  detail::write_json(members.member("code"), std::string{name(static_cast<errc>(cause.code))});
  detail::write_json(members.member("may_be_handled"), cause.begun);
  detail::write_json(members.member("why"), cause.why);
  to += '}';
}

void append_message_json(std::string& to, const detail::listed_message& x) {
  detail::json_list members{to += '{'};
  const auto add_if_set = [&members]<class T>(const char* field, const T& value) {
    if (value != T{}) detail::write_json(members.member(field), value);
  };
  detail::write_json(members.member("queue"), x.queue);
  add_if_set("number", x.number);
  detail::write_json(members.member("status"), stage_name(x.is));
  detail::write_json(members.member("key"), http::key_to_text(x.content.key));
  detail::write_json(members.member("event"), x.content.event);
  add_if_set("from", http::key_to_text(x.content.sender));
  add_if_set("reminder", http::key_to_text(x.content.reminder));
  add_if_set("due_ms", x.due);
  add_if_set("put_ms", x.enqueued);
  detail::write_json(members.member("attempts"), x.attempts);
  add_if_set("failing_since_ms", x.failing_since);
  add_if_set("next_attempt_ms", x.next_attempt);
  if (!x.causes.empty()) detail::write_json(members.member("last_cause"), x.causes.back().why);
  if (!x.payload.empty()) {
    detail::json_list causes{members.member("causes") += '['};
    for (const detail::queue_cause& cause : x.causes) append_cause_json(causes.element(), cause);
    to += ']';
    members.member("payload") += x.payload;
  }
  to += '}';
}

void append_messages_json(std::string& to, const std::vector<detail::listed_message>& all) {
  detail::json_list elements{to += '['};
  for (const detail::listed_message& each : all) append_message_json(elements.element(), each);
  to += ']';
}

std::string failing_text(const std::string& queue, const detail::failing_message& x,
                         detail::tick now) {
  constexpr std::size_t max_key_bytes = 256;
  const std::string key =
      x.key.empty()
          ? ""
          : " with the key '" + http::key_to_text(detail::clipped(x.key, max_key_bytes)) + "'";
  const std::string text = "a message " + x.event + key + " in the queue '" + queue +
                           "' has been failing for " + std::to_string((now - x.since) / 1'000) +
                           " s: " + x.cause;
  return detail::escaped(text, detail::escape_style::line);
}

}  // namespace

detail::inspection_access api_view::inspection() {
  using namespace std::chrono;
  const auto deadline = steady_clock::now() + seconds{3};  // other API requests wait meanwhile
  return {.home = detail::core_of(*of_.home),
          .read = [this](store::look question) { return read_store(std::move(question)); },
          .ask = [this](queue_question question) { return ask_partitions(std::move(question)); },
          .is_out_of_time = [deadline] { return steady_clock::now() > deadline; },
          .wall_now = system_clock::now().time_since_epoch() / std::chrono::milliseconds{1},
          .shards = shard_count(),
          .read_shard =
              [this](std::size_t shard, store::look question) {
                return read_shard(shard, std::move(question));
              }};
}

result<std::string> api_view::waiting_json(const http::waiting_selection& chosen) {
  if (chosen.limit > detail::message_query::max_limit)
    return error{errc::invalid,
                 "`limit` must be from 1 to " + std::to_string(detail::message_query::max_limit)};
  const auto after = position_in(chosen.after);
  if (!after) return after.error();
  const detail::inspection_access access = inspection();
  const auto found = list_messages(access, {.queue = chosen.queue,
                                            .key = chosen.key,
                                            .number = chosen.number,
                                            .after = *after,
                                            .limit = static_cast<std::uint32_t>(chosen.limit)});
  if (!found) return found.error();
  const detail::message_page& page = *found;
  if (chosen.number != 0 && !page.gap.empty()) return error{errc::failed, page.gap};
  if (chosen.number != 0 && page.messages.empty())
    return error{errc::not_found,
                 "the queue '" + chosen.queue + "' has no dead letter " +
                     std::to_string(chosen.number) +
                     ", and no waiting message with that number; see `coppice queue dead " +
                     chosen.queue + "` and `coppice queue waiting " + chosen.queue + "`"};

  const detail::receiver_ptr declared =
      detail::durable_registry::of(access.home).receiver_named(chosen.queue);
  std::string json = "{";
  detail::json_list members{json};
  detail::write_json(members.member("queue"), chosen.queue);
  detail::write_json(members.member("now_ms"), access.wall_now);
  detail::write_json(members.member("paused"), page.is_paused);
  detail::write_json(members.member("on_broker"), declared && declared->build_broker_inbox);
  append_messages_json(members.member("messages"), page.messages);
  detail::write_json(members.member("next"), page.next ? cursor_text(*page.next) : std::string{});
  std::vector<std::string> gaps;
  if (!page.gap.empty()) gaps.push_back(page.gap);
  if (const std::uint32_t silent = silent_shards(); silent != 0 && !gaps.empty())
    gaps.push_back(detail::silent_shards_text(silent));
  detail::write_json(members.member("gaps"), gaps);
  return json + '}';
}

result<http::queue_change> api_view::retry_waiting(const http::waiting_selection& chosen) {
  const detail::message_query query{
      .queue = chosen.queue, .key = chosen.key, .number = chosen.number};
  const auto report = ask_partitions(query.question(detail::queue_call::verb::retry_waiting));
  if (!report) return report.error();
  if (const std::string gap = missing_partitions(query, *report); !gap.empty())
    return error{errc::failed, gap + " (messages retried in other partitions: " +
                                   std::to_string(report->changed) + ")"};
  return http::queue_change{.changed = report->changed, .paused = report->paused};
}

result<std::string> api_view::pending_json(const std::string& group, const std::string& key) {
  const detail::inspection_access access = inspection();
  const detail::durable_registry& groups = detail::durable_registry::of(access.home);
  if (const auto known = groups.state_type_of(group); !known) return known.error();
  auto work = find_pending_work(access, group, key);
  if (!work) return work.error();
  // A node adds an inbox a few seconds after another one has begun to use it.
  if (const group_hosts* const peers = of_.store->peers)
    for (const std::string& queue : peers->served_queues())
      if (groups.receiver_named(detail::owner_of_inbox(queue).value_or(queue)) &&
          !detail::queue_registry::of(access.home).find(queue))
        work->gaps.push_back("the queue '" + queue +
                             "' does not exist on this node yet; try again");

  std::string json = "{";
  detail::json_list members{json};
  detail::write_json(members.member("now_ms"), access.wall_now);
  append_messages_json(members.member("reminders"), work->reminders);
  append_messages_json(members.member("incoming"), work->incoming);
  append_messages_json(members.member("outgoing"), work->outgoing);
  detail::write_json(members.member("gaps"), work->gaps);
  return json + '}';
}

api_view::problem_list api_view::failing_messages() const {
  detail::core& core = detail::core_of(*of_.home);
  problem_list all;
  for (const auto& [queue, messages] : detail::queue_registry::of(core).failing()) {
    std::string text = failing_text(queue, messages.front(), core.clock.read());
    const double count = core.metrics.value("coppice_queue_aside", {{"queue", queue}}).value_or(0);
    if (count > 1)
      text += "; " + std::to_string(std::llround(count)) +
              " of its messages await a retry on node " + of_.options.node;
    all.push_back({"message_failing", queue, text + "; see `coppice queue waiting " + queue + "`"});
  }
  return all;
}

}  // namespace coppice
