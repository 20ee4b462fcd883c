// SPDX-License-Identifier: BSD-3-Clause
// A node's build and the store's catalog in the admin API, and operators' changes of records.
#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/base/response_window_private.hpp>
#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/missing_zones_private.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <chrono>
#include <thread>
#include <utility>

namespace coppice {

namespace {

/// Calls `page` until it returns false, or for the time that other API requests may have to wait.
/// It pauses twice as long as it works, which leaves the store to the service.
template <class F>
void work_for_a_moment(const F& page) {
  using clock = std::chrono::steady_clock;
  const clock::time_point until = clock::now() + std::chrono::milliseconds{500};
  for (clock::time_point since = clock::now(); since < until && page(); since = clock::now())
    std::this_thread::sleep_for(
        std::min<clock::duration>(2 * (clock::now() - since), std::chrono::milliseconds{200}));
}

}  // namespace

void api_view::add_build(http::node_status& to) const {
  to.service = of_.options.name;
  to.build = detail::hex_of(cluster_shell_access::of(*of_.nodes).options().build);
}

void api_view::add_build(problem_list& to) const {
  constexpr detail::tick shown_for_ms = 60'000;
  detail::core& core = detail::core_of(*of_.home);
  const std::string here = "on node " + of_.options.node + ", ";
  for (const std::string& text : of_.catalog.unreadable())
    to.push_back({"unreadable", {}, here + text});
  for (const auto& [group, last] : detail::durable_registry::of(core).unreadable())
    if (core.clock.read() - last.at <= shown_for_ms)
      to.push_back({"unreadable", group,
                    detail::escaped(here + '\'' + group + "' has unreadable records: " + last.why,
                                    detail::escape_style::line)});
  for (const std::string& id : detail::durable_registry::of(core).inspectable_groups()) {
    const std::string path = detail::durable_registry::of(core).index_named(id).path();
    if (const auto found =
            path.empty() ? std::nullopt : core.health.problem_at(path, core.clock.read());
        found && found->path == path)
      to.push_back({"index", id, (here + path).append(" ").append(found->what) + "; see its log"});
  }
  for (const std::string& zone : detail::missing_zones::of(core).list(core.clock.read()))
    to.push_back(
        {"time_zone", zone,
         detail::escaped(here + detail::missing_zone_text(zone), detail::escape_style::line)});
  detail::node_context& context = detail::context_of(core);
  if (const auto percentage = context.get_or_create(context.responses)
                                  .high_failure_percentage(std::chrono::steady_clock::now()))
    to.push_back({"http_errors",
                  {},
                  here + std::to_string(percentage) +
                      " % of the HTTP responses and frames in the last 30 s were 5xx"});
}

result<std::string> api_view::catalog(bool with_store) {
  detail::catalog_report report{detail::describe_build(detail::core_of(*of_.home))};
  if (!with_store || !of_.store->is_open()) return encode_report(report);
  const bool was_complete = of_.catalog.is_complete();
  auto scan = detail::catalog_scan::sample(shard_count());
  while (auto question = scan.question()) {
    const auto page = read_shard(scan.shard(), std::move(*question));
    if (!page) return page.error();
    scan.take(*page);
  }
  report.stored = scan.summary(was_complete);
  return encode_report(report);
}

result<void> api_view::accept_unreadable() {
  of_.catalog.accept_unreadable();
  return {};
}

template <class E>
result<typename E::reply> api_view::ask_editor(E request, std::uint32_t shards) {
  if (!of_.store->is_open()) return error{errc::not_found, "this node has no durable group"};
  if (const auto usable = check_shards_answer(shards); !usable) return usable.error();
  auto reply = outside{*of_.home}.ask(detail::start_record_editor(*of_.home), std::move(request),
                                      std::chrono::seconds{15});
  if (!reply) return detail::naming_silent_shards(reply.error(), silent_shards() & shards);
  return reply;
}

result<http::migration_step> api_view::migrate_state(const std::string& group,
                                                     const std::string& after) {
  result<http::migration_step> step = http::migration_step{.next = after};
  work_for_a_moment([&] {
    const auto page = ask_editor(detail::convert_records{group, step->next});
    if (!page) {
      step = page.error();
      return false;
    }
    step->examined += page->examined;
    step->converted += page->converted;
    step->failures.insert(step->failures.end(), page->failures.begin(), page->failures.end());
    step->next = page->next;
    return !page->next.empty();
  });
  return step;
}

result<bool> api_view::refresh_catalog(const std::string& id, bool is_first_step,
                                       bool is_broker_drained) {
  result<detail::refresh_progress> step = detail::refresh_progress{};
  work_for_a_moment([&] {
    step = ask_editor(
        detail::refresh_catalog{id, std::exchange(is_first_step, false), is_broker_drained});
    return step && !step->is_done;
  });
  if (!step) return step.error();
  if (step->is_done) of_.catalog.compare_again();
  return step->is_done;
}

result<void> api_view::erase_state(const std::string& group, const std::string& key,
                                   bool only_reloads) {
  result<void> outcome;
  if (!only_reloads) {
    const result<done> erased =
        ask_editor(detail::erase_record{group, key}, 1U << shard_of_actor(group, key));
    if (!erased) outcome = erased.error();
  }
  // After a timeout it may have been erased too.
  detail::reload_actor(detail::core_of(*of_.home), group, key);
  of_.catalog.compare_again();
  return outcome;
}

}  // namespace coppice
