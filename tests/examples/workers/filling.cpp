// SPDX-License-Identifier: BSD-3-Clause
// The service of ../exhaustion.py, which fills its memory with a backlog or a leak on request.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace http = coppice::http;

namespace {

struct job {
  static constexpr std::string_view name = "filling.job";
  int number = 0;
  static constexpr auto key = &job::number;
  using reply = coppice::done;
};
struct add_jobs {
  static constexpr std::string_view name = "filling.add_jobs";
  int producer = 1, count = 0;
  static constexpr auto key = &add_jobs::producer;
  using reply = coppice::done;
};
struct leak {
  std::uint64_t bytes = 0;
  using reply = coppice::done;
};
struct produced {
  int jobs = 0;
};

class producer : public coppice::durable<produced, add_jobs> {
 public:
  explicit producer(coppice::ref<job> queue) : queue_(std::move(queue)) {}
  coppice::done on(const add_jobs& x) {
    for (int i = 0; i < x.count; ++i) deliver(*this, queue_, job{++change().jobs});
    return {};
  }

 private:
  coppice::ref<job> queue_;
};

/// Each job needs a new actor, for which a full node has to make room.
struct consumer : coppice::actor<job> {
  coppice::done on(const job&) { return {}; }
};

struct leaker : coppice::actor<leak> {
  coppice::done on(const leak& x) {
    held.append(x.bytes, 'x');
    return {};
  }
  std::string held;
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program service{"filling", "A service for tests of the memory limit."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where it listens");
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto consumers = top.keyed<consumer>({.id = "consumers", .capacity = 1'000});
    const auto jobs = top.queue<job>("jobs", consumers);
    http::routes api{{.deadline = std::chrono::seconds{30}}};
    api.post<add_jobs>("/jobs", top.keyed<producer>("producers", jobs));
    api.post<leak>("/leak", top.add<leaker>("leaker"));
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
