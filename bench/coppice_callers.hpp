// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "coppice_house.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/store/batcher_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

/// Callers who each ask again as soon as they have an answer, and durable actors to be asked.
namespace coppice::bench {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

inline constexpr auto measured = 2s;

struct total {
  std::uint64_t count = 0;
  std::string padding = std::string(100, 'x');
};
struct hit {
  std::uint64_t of = 0;
  static constexpr auto key = &hit::of;
  using reply = total;
};
class page : public durable<total, hit> {
 public:
  total on(const hit&) {
    ++change().count;
    return {state().count, {}};
  }
};

struct go_on {};
template <class E>
class caller : public actor<go_on> {
 public:
  caller(ref<E> to, std::uint64_t number, std::atomic<std::uint64_t>* answers)
      : to_(std::move(to)), number_(number), answers_(answers) {}
  void started() { next(); }
  void on(const go_on&) { next(); }

 private:
  void next() {
    ask(to_, E{number_}, 30s).then([this](const result<typename E::reply>& answer) {
      if (!answer && answer.error().code() == errc::limit) return void(send_after(100ms, go_on{}));
      if (!answer) throw std::runtime_error{answer.error().message()};
      answers_->fetch_add(1, std::memory_order_relaxed);
      next();
    });
  }

  ref<E> to_;
  std::uint64_t number_;
  std::atomic<std::uint64_t>* answers_;
};

inline auto file_engine(const std::string& file, const store::log_limits& limits = {}) {
  return [file, limits](coppice::system& home) {
    return home.spawn<store::batcher>(
        {.id = "store", .capacity = 60'000, .own_thread = true},
        std::shared_ptr<store::sqlite_file>{
            std::move(store::sqlite_file::open(file, 0ms, {}, {}, limits).value())},
        std::make_shared<store::health>());
  };
}

/// What `watch` finds of the number of answers, while they are given. `engine`: makes the store of
/// a system; `build` the tree, in which something counts.
template <class Engine, class Build, class Watch>
auto while_they_ask(Engine engine, Build build, Watch watch) {
  std::atomic<std::uint64_t> answers{0};
  coppice::system home;
  const auto store = engine(home);
  detail::durable_registry::of(detail::core_of(home)).open_store = [store] {
    return coppice::store::address{store};
  };
  supervised_tree tree{home, "bench", [&](children& all) { build(all, &answers); }};
  tree.wait_until_up(30s).value();
  std::this_thread::sleep_for(300ms);
  return watch(answers);
}

template <class Engine, class Build>
double per_second(Engine engine, Build build) {
  return while_they_ask(engine, build, [](const std::atomic<std::uint64_t>& answers) {
    // Actors that fill their tables take longer to start.
    for (int i = 0; i < 500 && answers < 1'000; ++i) std::this_thread::sleep_for(10ms);
    const std::uint64_t before = answers;
    const auto since = clock::now();
    std::this_thread::sleep_for(measured);
    const std::uint64_t after = answers;
    const std::chrono::duration<double> took = clock::now() - since;
    return static_cast<double>(after - before) / took.count();
  });
}

/// So many callers, each of a durable actor of its own.
inline auto callers_of_pages(std::uint64_t callers) {
  return [callers](children& all, std::atomic<std::uint64_t>* answers) {
    const auto pages = all.keyed<page>("pages");
    for (std::uint64_t i = 0; i < callers; ++i)
      all.add<caller<hit>>(child_id(i), pages, i, answers);
  };
}
template <class Engine>
double asks_per_second(std::uint64_t callers, Engine engine) {
  return per_second(engine, callers_of_pages(callers));
}

}  // namespace coppice::bench
