// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "tally.hpp"
#include "workloads.hpp"

#include <coppice/actors/actor.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/supervision/calls.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/options.hpp>

#include <chrono>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

/// The Coppice rows, and the actors that several of their files use.
namespace savina {

using coppice::actor, coppice::children, coppice::done, coppice::ref, coppice::task;

/// Both objects outlive all actors.
struct environment {
  tally* results = nullptr;
  coppice::system* system = nullptr;
};

struct coppice_row {
  std::string_view name;
  void (*build)(children&, environment);  ///< adds the actors of one run to a new supervisor
};

std::vector<coppice_row> messaging_rows();
std::vector<coppice_row> creation_rows();
std::vector<coppice_row> owned_rows();  ///< the only ones that need release 0.7

inline constexpr std::chrono::seconds deadline{60};

struct go {};
struct finish {};
struct number {
  std::int64_t value = 0;
};

/// The last child of a row. It sends `go` to the given actors once all children have started.
class starter : public actor<go> {
 public:
  explicit starter(std::vector<ref<go>> all) : all_(std::move(all)) {}
  void started() { send(self(), go{}); }
  void on(go) {
    for (const auto& to : all_) send(to, go{});
  }

 private:
  std::vector<ref<go>> all_;
};

inline void start(children& c, const std::vector<ref<go>>& all) { c.add<starter>("starter", all); }

struct start_job {
  using reply = ref<number>;
};

/// Handles one message, and stops.
class job : public actor<number> {
 public:
  explicit job(tally* results, start_job = {}) : results_(results) {}
  void on(const number& n) {
    results_->report(after_sine(n.value));
    stop();
  }

 private:
  tally* results_;
};

struct deposit {
  std::int64_t amount = 0;
  using reply = done;
};
struct transferred {};
struct transfer {
  std::int64_t amount = 0;
  ref<deposit> to;
  ref<transferred> notify{};  ///< empty if the transfer is a request
  using reply = done;
};

class account : public actor<deposit, transfer, finish> {
 public:
  account(tally* results, std::uint32_t index) : results_(results), index_(index) {}
  done on(const deposit& d) {
    balance_ += d.amount;
    return {};
  }
  task<done> on(const transfer& t) {
    balance_ -= t.amount;
    auto depositing = ask(t.to, deposit{t.amount}, deadline);
    const auto outcome = co_await depositing;
    if (t.notify) send(t.notify, transferred{});
    co_return outcome.value();
  }
  void on(finish) { results_->report(index_ * balance_); }

 private:
  tally* results_;
  std::int64_t index_, balance_ = 0;
};

}  // namespace savina
