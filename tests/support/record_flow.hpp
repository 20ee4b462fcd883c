// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Sources that send numbered records without flow control, and stages that check their order.
namespace record_flow {

struct record {
  static constexpr std::string_view name = "flow.record";
  std::uint32_t source = 0, number = 0;
  std::string topic = "all", payload{};
  static constexpr auto key = &record::topic;
};
struct produced {};
struct produce {
  using reply = produced;
};

struct ledger {
  std::atomic<std::uint64_t> handled{0}, out_of_order{0};
};

class stage : public coppice::actor<record, produce> {
 public:
  using actor::stop;
  using hook = std::function<void(stage&)>;

  explicit stage(ledger* book, coppice::ref<record> next = {}, hook on_record = {})
      : book_(book), next_(std::move(next)), on_record_(std::move(on_record)) {}

  void on(const record& r) {
    if (r.source >= last_.size()) last_.resize(r.source + 1);
    if (std::exchange(last_[r.source], r.number) >= r.number) ++book_->out_of_order;
    if (on_record_) on_record_(*this);
    if (next_) send(next_, r);
    else ++book_->handled;
  }
  produced on(produce) { return {}; }

 private:
  ledger* book_;
  coppice::ref<record> next_;
  hook on_record_;
  std::vector<std::uint32_t> last_;
};

/// What runs the steps of a source.
enum class driver : std::uint8_t { own_messages, awaited_replies, continuations, timers, timeouts };

struct source_plan {
  coppice::ref<record> to{};
  driver by = driver::own_messages;
  std::uint32_t steps = 100, burst = 1, payload_bytes = 0;
  std::function<void()> work{};  ///< before each record
};

struct next_step {};
struct unanswered {
  using reply = produced;
};

class source : public coppice::actor<produce, next_step, unanswered> {
 public:
  source(std::uint32_t index, source_plan plan, coppice::ref<produce> service)
      : index_(index), plan_(std::move(plan)), service_(std::move(service)) {}

  coppice::task<produced> on(produce) {
    using namespace std::chrono_literals;
    for (std::uint32_t i = 0; i < plan_.steps; ++i) {
      if (plan_.by == driver::own_messages) send(self(), next_step{});
      if (plan_.by == driver::timers) send_after(1ms, next_step{});
      if (plan_.by == driver::continuations)
        ask(service_, produce{}, 10min).then([this](const coppice::result<produced>&) {
          on(next_step{});
        });
      if (plan_.by == driver::timeouts)
        ask(self(), unanswered{}, 1ms).then([this](const coppice::result<produced>&) {
          on(next_step{});
        });
      if (plan_.by != driver::awaited_replies) continue;
      auto asked = ask(service_, produce{}, 10min);
      const auto reply = co_await asked;
      reply.value();
      on(next_step{});
    }
    co_return produced{};
  }
  void on(unanswered, coppice::reply_slot<produced> slot) { slots_.push_back(std::move(slot)); }
  void on(next_step) {
    for (std::uint32_t i = 0; i < plan_.burst; ++i) {
      if (plan_.work) plan_.work();
      send(plan_.to, record{.source = index_,
                            .number = ++sent_,
                            .payload = std::string(plan_.payload_bytes, 'x')});
    }
  }

 private:
  std::uint32_t index_, sent_ = 0;
  source_plan plan_;
  std::vector<coppice::reply_slot<produced>> slots_;
  coppice::ref<produce> service_;
};

/// Makes all sources ready in one handler.
class starter : public coppice::actor<next_step> {
 public:
  explicit starter(std::vector<coppice::ref<produce>> sources) : sources_(std::move(sources)) {
    send(self(), next_step{});
  }
  void on(next_step) {
    for (const auto& each : sources_) send(each, produce{});
  }

 private:
  std::vector<coppice::ref<produce>> sources_;
};

/// Returns the number of records that the sources will send.
inline std::uint64_t start_sources(coppice::system& home, std::uint32_t count,
                                   const source_plan& plan) {
  const auto service = home.spawn<stage>({.id = "service"}, nullptr);
  std::vector<coppice::ref<produce>> all;
  all.reserve(count);
  for (std::uint32_t i = 0; i < count; ++i)
    all.emplace_back(home.spawn<source>({.id = "source"}, i, plan, service));
  home.spawn<starter>({.id = "starter"}, all);
  return std::uint64_t{count} * plan.steps * plan.burst;
}

inline std::uint64_t dead_letters(const coppice::system& home) {
  std::uint64_t all = 0;
  for (const std::uint64_t count : home.dead_letters()) all += count;
  return all;
}

}  // namespace record_flow
