// SPDX-License-Identifier: BSD-3-Clause
// Queues and their dead letters, for the admin API.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <mutex>
#include <utility>

namespace coppice {

namespace {

using std::chrono::milliseconds;
using verb = detail::queue_call::verb;

using detail::queue_lanes;
/// A partition that does not reply in time is reported as missing. Changes get more time, because
/// retrying many dead letters is slow.
constexpr milliseconds queue_timeout{1'500}, change_timeout{20'000};
constexpr const char* office = "coppice.queues";

detail::cell_ptr queue_office_of(coppice::system& home, std::mutex& spawning) {
  const std::lock_guard lock{spawning};
  if (detail::cell_ptr known = detail::spawned(home, office)) return known;
  return detail::cell_ptr{detail_ref::get(home.spawn<queue_office>({.id = office}))};
}

std::uint32_t partitions_of_queue(coppice::system& home, const std::string& queue) {
  return detail::queue_registry::of(detail::core_of(home)).partition_count(queue);
}

/// Explains a name that is not a queue on this node, but belongs to a receiver with an inbox.
result<void> check_inbox_name(coppice::system& home, const std::string& queue) {
  if (partitions_of_queue(home, queue) > 0) return {};
  const std::string id = detail::owner_of_inbox(queue).value_or(queue);
  const auto owner = detail::durable_registry::of(detail::core_of(home)).receiver_named(id);
  if (!owner || !owner->has_inbox()) return {};
  if (queue != owner->queue.id)
    return error{errc::not_found, "'" + queue + "' is not a queue; its inbox is '" +
                                      owner->queue.id + "', see `coppice queue`"};
  return error{errc::not_found, "the inbox '" + queue +
                                    "' does not exist yet on this node; it is added with the "
                                    "first delivered message or due reminder"};
}

/// The queue's role if no running member has it; otherwise empty.
std::string missing_role_of(coppice::system& home, const std::string& queue,
                            const std::vector<http::member>& members) {
  std::string role = detail::queue_registry::of(detail::core_of(home)).role_of(queue);
  for (const http::member& m : members)
    if ((m.opinion == "up" || m.opinion == "suspect") && std::ranges::count(m.roles, role) > 0)
      return {};
  return role;
}

void add_lag(const cluster_config& config, coppice::system& home, http::queue_row& to) {
  to.on_kafka = std::any_of(config.queues.begin(), config.queues.end(), [&](const queue_config& q) {
    return q.name == to.queue && detail::is_kafka_url(q.url);
  });
  if (const auto lag =
          detail::core_of(home).metrics.value("coppice_queue_lag", {{"queue", to.queue}}))
    to.lag = static_cast<std::uint64_t>(*lag);
}

bool only_reads(verb what) {
  return what == verb::look || what == verb::letters || what == verb::letter ||
         what == verb::locate;
}

}  // namespace

result<detail::queue_report> api_view::ask_partitions(queue_question question) {
  if (const auto named = check_inbox_name(*of_.home, question.queue); !named) return named.error();
  const detail::cell_ptr to = queue_office_of(*of_.home, of_.queue_office_mutex);
  const milliseconds time = only_reads(question.what) ? queue_timeout : change_timeout;
  question.timeout = time;
  // The search for one actor's messages reports the missing partitions itself.
  const bool is_search =
      question.what == verb::locate && (question.filter.key != 0 || question.filter.sender != 0);
  std::uint32_t shards = is_search ? 0 : all_shards;
  if (question.number != 0)
    shards = 1U << shard_of_actor(question.queue, std::to_string(question.number % queue_lanes));
  // A change that is accepted now would take effect whenever the store is back.
  if (question.what != verb::look)
    if (const auto usable = check_shards_answer(shards); !usable) return usable.error();
  return outside{*of_.home}.ask(detail_ref::make<ref<queue_question>>(to.get()),
                                std::move(question), time + queue_timeout);
}

result<detail::queue_report> api_view::ask_queue(const std::string& queue, verb what,
                                                 std::uint64_t number) {
  auto report = ask_partitions({queue, what, number});
  const std::uint32_t asked = number == 0 ? queue_lanes : 1;
  if (!report || what == verb::look || report->lanes >= asked) return report;
  return error{errc::timeout, std::to_string(asked - report->lanes) + " of the queue's " +
                                  std::to_string(partitions_of_queue(*of_.home, queue)) +
                                  " partitions did not answer" +
                                  (only_reads(what) ? "" : ", and may still apply the change") +
                                  "; check `coppice status` and try again"};
}

std::vector<http::queue_row> api_view::queues() {
  const milliseconds now =
      std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  std::vector<http::queue_row> all;
  const std::vector<std::string> ids = queues_of(*of_.home);
  // Side by side, so that busy queues do not add up their timeouts.
  constexpr std::size_t most_at_once = 16;
  std::vector<std::future<result<detail::queue_report>>> reports;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    while (reports.size() < std::min(ids.size(), i + most_at_once))
      reports.push_back(std::async(std::launch::async, [this, &id = ids[reports.size()]] {
        return ask_queue(id, verb::look);
      }));
    const std::string& id = ids[i];
    const auto r = reports[i].get();
    http::queue_row row{id};
    row.missing = row.partitions = partitions_of_queue(*of_.home, id);
    if (r) {
      row.waiting = r->waiting;
      row.aside = r->aside;
      row.in_hand = r->in_hand;
      row.dead = r->dead;
      if (r->oldest) row.oldest = std::max(now - milliseconds{r->oldest}, milliseconds{0});
      row.per_second = static_cast<double>(r->lately) / 10;
      row.paused = r->paused;
      row.missing = queue_lanes - r->lanes;
    }
    if (row.missing > 0) row.missing_role = missing_role_of(*of_.home, id, members());
    if (of_.options.config) add_lag(*of_.options.config, *of_.home, row);
    all.push_back(std::move(row));
  }
  return all;
}

result<std::vector<http::letter_row>> api_view::letters(const std::string& queue,
                                                        std::uint64_t number) {
  auto found = ask_queue(queue, number ? verb::letter : verb::letters, number);
  if (!found) return found.error();
  if (number && found->letters.empty())
    return error{errc::not_found, "the queue '" + queue + "' has no dead letter " +
                                      std::to_string(number) + "; `coppice queue dead " + queue +
                                      "` shows them all"};
  std::vector<http::letter_row> all;
  for (detail::queue_letter& l : found->letters) {
    http::letter_row row{l.number, l.put, l.died, l.tries, {}, std::move(l.event), l.is_overtaken};
    for (detail::queue_cause& c : l.causes)
      row.causes.push_back(
          {c.at, c.times, std::string{name(static_cast<errc>(c.code))}, c.begun, std::move(c.why)});
    all.push_back(std::move(row));
  }
  return all;
}

result<http::queue_change> api_view::apply_to_queue(const std::string& queue,
                                                    const std::string& action,
                                                    std::uint64_t number) {
  static const std::map<std::string, verb> verbs{{"retry", verb::retry},
                                                 {"drop", verb::drop},
                                                 {"drop_waiting", verb::drop_waiting},
                                                 {"pause", verb::pause},
                                                 {"resume", verb::resume}};
  const auto r = ask_queue(queue, verbs.at(action), number);
  if (!r) return r.error();
  const std::string which = std::to_string(number);
  if (!r->refusal.empty())
    return error{errc::running, "the message " + which + " is not dropped: " + r->refusal};
  if (action == "drop_waiting" && r->changed == 0)
    return error{errc::not_found, "the queue '" + queue + "' has no waiting message " + which};
  if (number && r->changed == 0)
    return error{errc::not_found, "the queue '" + queue + "' has no dead letter " + which +
                                      "; for a waiting message, add --waiting"};
  return http::queue_change{r->changed, r->overtaken, r->paused};
}

}  // namespace coppice
