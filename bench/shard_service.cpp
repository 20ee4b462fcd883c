// SPDX-License-Identifier: BSD-3-Clause
// The service that shard_rows.py measures. Its callers are inside the nodes.
//
// POST /WORK?callers=N&ms=T   runs closed loops of `increments`, `queued` or `transfers` for T ms,
//                             or of `activate` until every account is written
// GET /                       the running callers, and the accepted and applied operations

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <random>
#include <string>
#include <string_view>
#include <utility>

namespace {

using namespace std::chrono_literals;
using coppice::done;
using coppice::ref;
using std::chrono::steady_clock;
namespace http = coppice::http;

/// Far more than the callers, so that two operations rarely share a write.
constexpr unsigned keys = 10'000;
constexpr std::uint32_t max_in_flight = 1'024;

struct balance {
  std::int64_t cents = 0;
};
struct credit {
  static constexpr std::string_view name = "bench.credit";
  std::string to;
  static constexpr auto key = &credit::to;
  using reply = done;
};
struct transfer {
  static constexpr std::string_view name = "bench.transfer";
  std::string from, to;
  static constexpr auto key = &transfer::from;
  using reply = done;
};
struct credited {};

class tally : public coppice::actor<credited> {
 public:
  explicit tally(std::atomic<std::uint64_t>* applied) : applied_(applied) {}
  void on(const credited&) { ++*applied_; }

 private:
  std::atomic<std::uint64_t>* applied_;
};

class account : public coppice::durable<balance, credit, transfer> {
 public:
  explicit account(ref<credited> counter) : tally_(std::move(counter)) {}

  done on(const credit&) {
    ++change().cents;
    send(tally_, credited{});  // leaves after the commit
    return {};
  }
  done on(const transfer& t) {
    --change().cents;
    deliver(*this, accounts_, credit{t.to});
    return {};
  }

 private:
  ref<credited> tally_;
  ref<credit> accounts_ = coppice::own_group<credit>(*this);
};

class callers : public coppice::actor<http::request> {
 public:
  callers(ref<credit, transfer> accounts, ref<credit> queue,
          const std::atomic<std::uint64_t>* applied, std::uint64_t seed)
      : accounts_(std::move(accounts)),
        queue_(std::move(queue)),
        applied_(applied),
        random_(seed) {}

  http::response on(const http::request& request) {
    if (request.method == "POST") {
      work_ = request.path;
      end_ = steady_clock::now() + std::chrono::milliseconds{std::stol(request.query.at("ms"))};
      for (int left = std::stoi(request.query.at("callers")); left > 0; --left) call_next();
    }
    if (!error_.empty()) return http::refusal(503, error_);
    return {.body = std::to_string(running_) + ' ' + std::to_string(accepted_) + ' ' +
                    std::to_string(*applied_)};
  }

 private:
  static std::string key(std::uint64_t number) { return 'a' + std::to_string(number % keys); }

  void call_next() {
    if (work_ == "/activate") {
      if (activated_ < keys) call(accounts_, credit{key(activated_++)});
      return;
    }
    if (steady_clock::now() >= end_) return;
    if (work_ == "/increments") call(accounts_, credit{key(random_())});
    else if (work_ == "/queued") call(queue_, credit{key(random_())});
    else if (work_ == "/transfers") call(accounts_, transfer{key(random_()), key(random_())});
    else error_ = "unknown path " + work_;
  }

  template <class Receiver, class Event>
  void call(const Receiver& to, Event event) {
    ++running_;
    ask(to, std::move(event), 60s).then([this](const coppice::result<done>& reply) {
      --running_;
      if (!reply) return void(error_ = reply.error().message());
      ++accepted_;
      call_next();
    });
  }

  ref<credit, transfer> accounts_;
  ref<credit> queue_;
  const std::atomic<std::uint64_t>* applied_;
  std::mt19937_64 random_;
  std::string work_, error_;
  steady_clock::time_point end_;
  std::uint64_t running_ = 0, accepted_ = 0, activated_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program service{"accounts", "Increments, queued messages and transfers."};
  http::listener_options listener;
  std::uint64_t seed = 1;
  service.option("--listen", listener.address, "the address of the HTTP listener");
  service.option("--seed", seed, "for the choice of accounts");
  std::atomic<std::uint64_t> applied{0};
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto accounts = top.keyed<account>(
        {.id = "accounts", .passivate_after = 1h, .inbox = {.max_in_flight = max_in_flight}},
        top.add<tally>({.id = "tally", .capacity = 60'000}, &applied));
    const auto queue =
        top.queue({.id = "jobs", .max_in_flight = max_in_flight}, ref<credit>{accounts});
    top.add<http::listener>("listener", listener,
                            top.add<callers>("callers", accounts, queue, &applied, seed));
  });
}
