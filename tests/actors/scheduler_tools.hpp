// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <stdexcept>

/// Actors and counters for the tests of the scheduler and of its stall detection.
namespace scheduler_tools {

/// How long a test waits for what should come at once.
inline constexpr std::chrono::seconds hang{60};

/// Counts, and lets others wait for a count.
class tally {
 public:
  void add() {
    std::lock_guard lock{guard_};
    ++count_;
    changed_.notify_all();
  }
  bool wait_for(int count, std::chrono::milliseconds limit = hang) {
    std::unique_lock lock{guard_};
    return changed_.wait_for(lock, limit, [&] { return count_ >= count; });
  }
  int count() {
    std::lock_guard lock{guard_};
    return count_;
  }

 private:
  std::mutex guard_;
  std::condition_variable changed_;
  int count_ = 0;
};
using shared_tally = std::shared_ptr<tally>;

struct pong {
  int number;
};
struct ping {
  int number;
  using reply = pong;
};

/// Answers at once.
class echo : public coppice::actor<ping> {
 public:
  pong on(const ping& p) { return {p.number + 1}; }
};

/// Holds the thread that runs it until `until` has reached `count`.
struct hold {
  shared_tally entered, until;
  int count;
};

class holder : public coppice::actor<hold> {
 public:
  void on(const hold& h) {
    h.entered->add();
    if (!h.until->wait_for(h.count, 2 * hang)) throw std::runtime_error{"held for ever"};
  }
};

struct note {
  shared_tally seen;
};

class noting : public coppice::actor<note> {
 public:
  void on(const note& n) { n.seen->add(); }
};

}  // namespace scheduler_tools
