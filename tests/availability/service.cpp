// SPDX-License-Identifier: BSD-3-Clause
// The service of matrix.py. Every node keeps calling every kind of group without waiting for the
// replies. It writes one line for each kind and tenth of a second to NODE.waits: the time, the
// kind, the longest wait in milliseconds, and the numbers of replies and failures.
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace {

using namespace std::chrono_literals;
using coppice::done;
using coppice::ref;
using coppice::result;

/// All nodes run on one machine, so they share this clock.
std::int64_t now_ms() { return std::chrono::steady_clock::now().time_since_epoch() / 1ms; }

struct lookup {
  static constexpr std::string_view name = "availability.lookup";
  static constexpr bool idempotent = true;
  using reply = done;
};
struct increment {
  static constexpr std::string_view name = "availability.increment";
  std::string id, from;
  std::int64_t number = 0;  ///< counts that sender's requests for the key
  static constexpr auto key = &increment::id;
  using reply = done;
};
struct chore {
  static constexpr std::string_view name = "availability.chore";
  std::string id, from;
  std::int64_t sent_at = 0;
  static constexpr auto key = &chore::id;
  using reply = done;
};
struct tick {};

class wait_log {
 public:
  void note(const std::string& kind, std::int64_t began, bool has_failed = false) {
    const std::lock_guard lock{mutex_};
    tally& of = kinds_[kind];
    of.longest = std::max(of.longest, now_ms() - began);
    ++(has_failed ? of.failures : of.replies);
  }
  void write(std::ostream& to) {
    const std::lock_guard lock{mutex_};
    for (const auto& [kind, of] : std::exchange(kinds_, {}))
      to << now_ms() << ' ' << kind << ' ' << of.longest << ' ' << of.replies << ' ' << of.failures
         << '\n';
    to.flush();
  }

 private:
  struct tally {
    std::int64_t longest = 0, replies = 0, failures = 0;
  };
  std::mutex mutex_;
  std::map<std::string, tally> kinds_;
};

class finder : public coppice::actor<lookup> {
 public:
  done on(const lookup&) { return {}; }
};

struct last_numbers {
  std::map<std::string, std::int64_t> by_sender;
};
/// Fails a request that was lost, repeated or overtaken.
class counter : public coppice::durable<last_numbers, increment> {
 public:
  result<done> on(const increment& x) {
    if (std::exchange(change().by_sender[x.from], x.number) + 1 == x.number) return done{};
    return coppice::fail("a request is out of sequence");
  }
};

class lone_counter : public counter {
 public:
  void started() { log(*this, coppice::log_level::info, "the singleton has started", {}); }
};

class consumer : public coppice::actor<chore> {
 public:
  explicit consumer(wait_log* waits) : waits_(*waits) {}
  done on(const chore& x) {
    waits_.note("consumer:" + x.from + ':' + std::to_string(x.sent_at), x.sent_at);
    return {};
  }

 private:
  wait_log& waits_;
};

/// Occupies a worker for as long as the file NODE.stuck exists.
class blocker : public coppice::actor<tick> {
 public:
  explicit blocker(std::string file) : file_(std::move(file)) {}
  void started() { send_every(50ms, tick{}); }
  void on(const tick&) {
    while (std::filesystem::exists(file_)) std::this_thread::sleep_for(20ms);
  }

 private:
  const std::string file_;
};

struct workload {
  std::string node;
  std::uint32_t keys = 60, rate = 100, key_rate = 100;
  ref<lookup> finders{};
  ref<increment> counters{}, singleton{};
  ref<chore> chores{};
};

class caller : public coppice::actor<tick> {
 public:
  caller(workload load, wait_log* waits)
      : load_(std::move(load)),
        waits_(*waits),
        sent_(load_.keys),
        file_(load_.node + ".waits", std::ios::app) {}
  void started() { send_every(10ms, tick{}); }
  void on(const tick&) {
    if (++ticks_ % 10 == 0) {
      waits_.write(file_);
      is_on_ = std::filesystem::exists("load");
    }
    if (!is_on_) return;
    for (std::uint32_t i = 0; i < load_.rate / 100; ++i) {
      call("replicas", load_.finders, lookup{});
      call("singleton", load_.singleton, increment{"x", sender_, ++sent_to_singleton_});
      call("enqueue", load_.chores, chore{std::to_string(ticks_ % 60), load_.node, now_ms()});
    }
    for (std::uint32_t i = 0; i < load_.key_rate / 100; ++i) {
      const std::size_t key = next_key_++ % load_.keys;
      call("keys", load_.counters, increment{std::to_string(key), sender_, ++sent_[key]});
    }
  }

 private:
  template <class Event>
  void call(const char* kind, const ref<Event>& to, Event what) {
    ask(to, std::move(what), 60s).then([this, kind, began = now_ms()](const result<done>& reply) {
      waits_.note(kind, began, !reply);
      if (!reply) log(*this, coppice::log_level::error, reply.error().message(), {{"kind", kind}});
    });
  }

  const workload load_;
  const std::string sender_ = load_.node + std::to_string(now_ms());  ///< differs after a restart
  wait_log& waits_;
  std::vector<std::int64_t> sent_;
  std::int64_t sent_to_singleton_ = 0;
  std::size_t next_key_ = 0, ticks_ = 0;
  bool is_on_ = false;
  std::ofstream file_;
};

}  // namespace

int main(int argc, char** argv) {
  constexpr int blockers = 16;  // more than the workers and their spares
  coppice::program service{"availability", "Calls its own groups, and records the waits."};
  workload load;
  wait_log waits;
  service.option("--name", load.node, "of this node");
  service.option("--keys", load.keys, "durable keys");
  service.option("--key-rate", load.key_rate, "requests for them per second");
  return service.run(argc, argv, [&](coppice::children& top) {
    load.finders = top.replicas<finder>({.id = "finders", .role = "finder"});
    load.counters = top.keyed<counter>({.id = "counters", .capacity = 1'000'000});
    load.singleton = top.singleton<lone_counter>({.id = "leader", .role = "finder"});
    load.chores = top.queue<chore>("chores", top.add<consumer>("consumer", &waits));
    for (int i = 0; i < blockers; ++i)
      top.add<blocker>("blocker-" + std::to_string(i), load.node + ".stuck");
    top.add<caller>("caller", load, &waits);
  });
}
