// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/outside.hpp>
#include <coppice/runtime/engines/rabbitmq/rabbitmq_private.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <mutex>
#include <optional>
#include <set>

#include "rabbitmq_servers.hpp"
#include "site.hpp"

/// A node with a queue of jobs that wait with RabbitMQ, and a worker who remembers them.
namespace broker_tools {

struct job {
  static constexpr std::string_view name = "broker.job";
  int number = 0;
  using reply = coppice::done;
};
struct witness {
  std::mutex guard;
  std::multiset<int> handled;
  int refuses = 0;  ///< so many of the first ones

  std::size_t count() {
    const std::lock_guard lock{guard};
    return std::set<int>(handled.begin(), handled.end()).size();
  }
};
class worker : public coppice::actor<job> {
 public:
  explicit worker(witness* w) : w_(w) {}
  coppice::result<coppice::done> on(const job& j) {
    const std::lock_guard lock{w_->guard};
    if (w_->refuses > 0) {
      --w_->refuses;
      return coppice::error{coppice::errc::failed, "not this one"};
    }
    w_->handled.insert(j.number);
    return coppice::done{};
  }

 private:
  witness* w_;
};

struct shop {
  site place;
  witness w;
  std::optional<coppice::node> node;
  coppice::ref<job> jobs;

  explicit shop(coppice::queue_config jobs_at, std::size_t nodes = 1) {
    coppice::cluster_config c = *place.config;
    c.nodes.resize(nodes);
    c.queues.push_back(std::move(jobs_at));
    place.config = std::make_shared<const coppice::cluster_config>(std::move(c));
  }
  static coppice::ref<job> add_to(coppice::children& all, witness* by, bool handles = true) {
    const auto consumer = all.add<worker>("worker", by);
    return all.queue<job>({.id = "jobs", .retry = {.initial_delay = 10ms, .max_delay = 100ms}},
                          handles ? consumer : coppice::ref<job>{});
  }
  void start(bool handles = true) {
    node.emplace(place.options("alpha"),
                 [this, handles](coppice::children& all) { jobs = add_to(all, &w, handles); });
    const auto up = node->start();
    REQUIRE_MESSAGE(up, (up ? "" : up.error().message()));
  }
  void put(int first, int count) {
    for (int i = first; i < first + count; ++i) {
      const auto kept = node->outside().ask(jobs, job{i}, 30s);
      REQUIRE_MESSAGE(kept, (kept ? "" : kept.error().message()));
    }
  }
  std::size_t handled() { return w.count(); }
};

}  // namespace broker_tools
