// SPDX-License-Identifier: BSD-3-Clause
// The service of ../scaling.py, ../chaos.py and ../streams.py: durable counters, a queue into more
// of them, a pool of handlers that wait, and a topic with an event stream.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/topic.hpp>

using namespace std::chrono_literals;
namespace http = coppice::http;

namespace {

struct total {
  std::int64_t value = 0;
};
struct add {
  static constexpr std::string_view name = "workers.add";
  std::string id, request;
  static constexpr auto key = &add::id;
  static constexpr auto idempotency_key = &add::request;
  using reply = coppice::done;
};
struct look {
  static constexpr std::string_view name = "workers.look";
  std::string id;
  static constexpr auto key = &look::id;
  using reply = total;
};
struct note {
  static constexpr std::string_view name = "workers.note";
  std::string id, text;
  static constexpr auto key = &note::id;
  using reply = coppice::done;
};
struct flush {};
struct worked {
  std::string node;
};
struct work {
  static constexpr std::string_view name = "workers.work";
  static constexpr bool idempotent = true;
  using reply = worked;
};

class tally : public coppice::durable<total, add, look, flush> {
 public:
  explicit tally(bool lossy) : lossy_(lossy) {}
  coppice::done on(const add&) {
    // The planted loss: it acknowledges first, and commits a second later.
    if (lossy_) send_after(1s, flush{});
    else ++change().value;
    return {};
  }
  void on(const flush&) { ++change().value; }
  total on(const look&) { return state(); }

 private:
  bool lossy_;
};

class waiter : public coppice::actor<work> {
 public:
  explicit waiter(std::string node) : node_(std::move(node)) {}
  coppice::task<worked> on(const work&) {
    auto waiting = pause(20ms);
    co_await waiting;
    co_return worked{node_};
  }

 private:
  std::string node_;
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program service{"workers", "A service for tests of scaling and of coppice chaos."};
  http::listener_options door;
  bool lossy = false, with_notes = false;
  service.option("--listen", door.address, "where it listens");
  service.flag("--lossy", lossy, "acknowledge before committing");
  service.flag("--notes", with_notes, "add the topic");
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto counters = top.keyed<tally>("counters", lossy);
    const auto consumers = top.keyed<tally>("consumers", false);
    const auto pool = top.replicas<waiter>({.id = "pool", .replicas = 4, .max_in_flight = 1},
                                           service.cluster().self());
    http::routes api{{.deadline = 30s}};
    api.post<add>("/counters/{id}", counters);
    api.get<look>("/counters/{id}", counters);
    api.post<add>("/jobs/{id}", top.queue<add>("jobs", consumers));
    api.get<look>("/jobs/{id}", consumers);
    api.get<work>("/work", pool);
    if (with_notes) {
      const auto notes = top.topic<note>("notes");
      api.post<note>("/notes/{id}", notes);
      api.events("/notes/{id}/feed", notes);
    }
    top.add<http::listener>({.id = "door", .backoff = {}}, door, top.add<http::router>("api", api));
  });
}
