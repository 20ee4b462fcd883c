// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/dispatcher_private.hpp>

#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/dashboard/reply_cache_private.hpp>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

namespace coppice::dashboard {

namespace {

/// The longer wait is for a view that has just been opened, and has nothing to show yet.
constexpr std::chrono::milliseconds poll_wait{400}, first_read_wait{2'000};
/// A node that misses `poll_wait` counts as slow only if its previous reply is this old.
constexpr std::chrono::milliseconds outdated_after{4'000};

std::optional<node_reply> refusal_if_away(const std::vector<member>& members,
                                          const std::string& node) {
  for (const member& m : members)
    if (m.name == node && m.opinion != opinion::up && m.opinion != opinion::suspect)
      return error_reply(502, m.opinion == opinion::left
                                  ? "node " + m.reason
                                  : "node " + node + " is " + std::string{name(m.opinion)} +
                                        (m.reason.empty() ? "" : ": " + m.reason));
  return std::nullopt;
}

node_result result_of(const node_entry& node, const reply_cache::entry* cached) {
  if (!cached)
    return {&node, error_reply(503, "too many different dashboard requests", "try again later")};
  if (!cached->reply)
    return {&node, error_reply(504, "node " + node.name + " has not answered yet"), true};
  const auto age = std::chrono::steady_clock::now() - cached->replied_at;
  return {&node, *cached->reply, cached->ticket != 0 && age >= outdated_after,
          std::chrono::duration_cast<std::chrono::milliseconds>(age)};
}

}  // namespace

struct dispatcher::shared_state {
  std::mutex mutex;
  std::condition_variable replied;
  reply_cache cache;
};

dispatcher::dispatcher(cluster_shell& cluster, const node_sources& sources)
    : cluster_(cluster),
      here_(sources),
      peers_(cluster, here_, sources.timeline),
      state_(std::make_shared<shared_state>()) {}

void dispatcher::submit(const std::string& node, node_request request, reply_handler done) {
  if (node == cluster_.options().node) here_.submit(std::move(request), done);
  else peers_.submit(node, std::move(request), std::move(done));
}

std::vector<node_result> dispatcher::read(std::span<const node_entry> from,
                                          const node_request& request) {
  using std::chrono::steady_clock;
  const std::vector<member> members = cluster_.members();
  reply_cache& cache = state_->cache;
  for (const node_entry& node : from) {
    if (refusal_if_away(members, node.name)) continue;
    const reply_cache::key key{node.name, request.route, request.query};
    std::unique_lock lock{state_->mutex};
    const auto ticket = cache.begin(key, steady_clock::now());
    lock.unlock();
    if (!ticket) continue;
    submit(node.name, request, [state = state_, key, number = *ticket](node_reply reply) {
      const std::lock_guard finishing{state->mutex};
      state->cache.finish(key, number, std::move(reply), steady_clock::now());
      state->replied.notify_all();
    });
  }

  std::vector<node_result> results;
  std::unique_lock lock{state_->mutex};
  for (const node_entry& node : from) {
    if (auto refused = refusal_if_away(members, node.name)) {
      const auto is_absent = [&node](const member& m) { return m.absent && m.name == node.name; };
      results.push_back({.node = &node,
                         .reply = std::move(*refused),
                         .is_absent = std::any_of(members.begin(), members.end(), is_absent)});
      continue;
    }
    const reply_cache::key key{node.name, request.route, request.query};
    const reply_cache::entry* const cached = cache.find(key);
    if (const auto since = cache.waiting_since(key); cached && since) {
      const bool is_poll = cached->reply || find_route(request.route)->lane == lane::overview;
      state_->replied.wait_until(lock, *since + (is_poll ? poll_wait : first_read_wait),
                                 [cached] { return cached->ticket == 0; });
    }
    results.push_back(result_of(node, cached));
  }
  return results;
}

node_reply dispatcher::act(const node_entry& on, node_request request) {
  if (auto refused = refusal_if_away(cluster_.members(), on.name)) return std::move(*refused);
  const auto outcome = std::make_shared<std::optional<node_reply>>();
  submit(on.name, std::move(request), [state = state_, outcome](node_reply reply) {
    const std::lock_guard finishing{state->mutex};
    *outcome = std::move(reply);
    state->replied.notify_all();
  });
  std::unique_lock lock{state_->mutex};
  state_->replied.wait_for(lock, request_timeout, [&outcome] { return outcome->has_value(); });
  state_->cache.clear();
  if (*outcome && (*outcome)->status != 504) return **outcome;
  return error_reply(504, "node " + on.name + " did not answer in time, and may still execute this",
                     "check its timeline before you try again");
}

}  // namespace coppice::dashboard
