// SPDX-License-Identifier: BSD-3-Clause
// A single on three real nodes: killed, and stopped in the middle of its work.
#include <coppice/runtime/cluster/registry.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <doctest/doctest.h>

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <optional>
#include <sstream>
#include <thread>
#include <vector>

#include "site.hpp"

namespace {

struct line {
  std::string node;
  std::uint64_t term = 0;
  std::string what;
};
std::vector<line> lines_in(const std::string& file) {
  std::vector<line> all;
  std::ifstream in{file};
  for (std::string text; std::getline(in, text) && !in.eof();) {
    std::istringstream parts{text};
    line& l = all.emplace_back();
    parts >> l.node >> l.term >> l.what;
  }
  return all;
}

struct tick {};
/// Writes when it begins and ends a turn. What it keeps in another file takes nothing of a term
/// before its last one's: so nobody writes there whose claim is over.
class worker : public coppice::singleton_actor<tick> {
 public:
  worker(std::string to, std::string node) : to_(std::move(to)), node_(std::move(node)) {}
  void started() { send_every(1ms, tick{}); }
  void on(const tick&) {
    tell("begins");
    if (std::filesystem::remove(to_ + ".hold")) {
      tell("holds");
      // In steps, so that the time in which its process is paused does not end the handler.
      for (int i = 0; i < 3'000; ++i) std::this_thread::sleep_for(10ms);
    }
    std::this_thread::sleep_for(20ms);
    tell("ends");
  }

 private:
  void tell(const char* what) {
    const std::string text = node_ + ' ' + std::to_string(fencing_token(*this)) + ' ' + what + '\n';
    const std::string kept = to_ + ".kept";
    const int guard = ::open(kept.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    ::flock(guard, LOCK_EX);
    const auto all = lines_in(kept);
    if (all.empty() || all.back().term <= fencing_token(*this))
      std::ofstream{kept, std::ios::app} << text;
    ::close(guard);
    std::ofstream{to_, std::ios::app} << text;
  }
  const std::string to_, node_;
};

struct works : site {
  std::string told = folder / "told";
  std::unique_ptr<tools::process> store = start_store();
  std::vector<std::unique_ptr<tools::process>> running;

  works() {
    for (const std::string& each : nodes) running.push_back(start(each));
  }
  std::unique_ptr<tools::process> start(const std::string& node) const {
    return std::make_unique<tools::process>([this, node] {
      coppice::node here{options(node), [&](coppice::children& all) {
                           all.singleton<worker>("worker", told, node);
                         }};
      if (!here.start()) return 1;
      std::this_thread::sleep_for(600s);
      return 0;
    });
  }
  std::vector<line> lines() const { return lines_in(told); }
  /// Waits until another node than that one works.
  line next_after(const std::string& node) const {
    const auto until = std::chrono::steady_clock::now() + 60s;
    while (std::chrono::steady_clock::now() < until) {
      const auto all = lines();
      if (!all.empty() && all.back().node != node) return all.back();
      std::this_thread::sleep_for(5ms);
    }
    return {};
  }
  std::size_t place_of(const std::string& node) const {
    return static_cast<std::size_t>(std::find(std::begin(nodes), std::end(nodes), node) - nodes);
  }
};

enum class pending { nothing, coroutine, child, blocking_destructor, entry };

/// Reports an instance once its node has had many turns in which to find it idle.
class reporter : public coppice::actor<tick> {
 public:
  coppice::task<> on(tick) {
    for (int i = 0; i < 10; ++i) {
      auto step = pause(50ms);
      co_await step;
    }
    ::dprintf(STDOUT_FILENO, "instance %d\n", ++instances_);
  }

 private:
  int instances_ = 0;
};

struct on_duty {
  static constexpr std::string_view name = "site.on_duty";
  int shift = 0;
  static constexpr auto key = &on_duty::shift;
};

class resting : public coppice::singleton_actor<tick> {
 public:
  resting(pending what, coppice::ref<tick> to, const coppice::registry_ref<on_duty>& duties)
      : what_(what), reporter_(std::move(to)) {
    if (what == pending::entry) register_entry(*this, duties, {});
  }
  ~resting() {
    // An owner that ended before the watchdog woke up would spare its node.
    if (what_ == pending::blocking_destructor || what_ == pending::child)
      std::this_thread::sleep_for(600s);
  }
  void started() { send_after(1ms, tick{}); }
  coppice::task<> on(tick) {
    if (what_ == pending::child) coppice::spawn_child<reporter>(*this, {}).value();
    auto rest = pause(what_ == pending::coroutine ? 1h : 0h);
    send(reporter_, tick{});
    co_await rest;
  }

 private:
  const pending what_;
  const coppice::ref<tick> reporter_;
};

/// Only one of its nodes runs.
struct resting_site : site {
  explicit resting_site(pending what)
      : node{[this, what] {
          coppice::node here{options("alpha"), [what](coppice::children& all) {
                               const auto duties = all.add<coppice::registry<on_duty>>("duties");
                               all.singleton<resting>("resting", what,
                                                      all.add<reporter>("reporter"), duties);
                             }};
          if (!here.start()) return 1;
          std::this_thread::sleep_for(600s);
          return 0;
        }} {}

  std::unique_ptr<tools::process> store = start_store();
  tools::process node;
};

}  // namespace

TEST_CASE(
    "after a pause beyond its lease an idle singleton restarts, and any other ends its node") {
  resting_site idle{pending::nothing}, blocked{pending::blocking_destructor};
  resting_site awaits{pending::coroutine}, owns{pending::child}, listed{pending::entry};
  const auto all = {&idle, &blocked, &awaits, &owns, &listed};
  for (resting_site* each : all) {
    REQUIRE(each->node.printed("instance 1"));
    each->node.signal(SIGSTOP);
  }
  std::this_thread::sleep_for(5s);
  for (resting_site* each : all) each->node.signal(SIGCONT);

  CHECK(owns.node.exit_code() == 70);
  CHECK(owns.node.printed("was not idle when its lease expired"));
  CHECK(blocked.node.exit_code() == 70);
  CHECK(blocked.node.printed("was not destroyed within 2 s"));
  for (resting_site* each : {&idle, &awaits, &listed})
    CHECK_MESSAGE(each->node.printed("instance 2"), each->node.output());
}

TEST_CASE("a single that stood still in a handler ends with its process when it wakes") {
  works w;
  line first = w.next_after("");
  REQUIRE(first.term > 0);
  REQUIRE(std::ofstream{w.told + ".hold"}.is_open());
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  while (first.what != "holds" && std::chrono::steady_clock::now() < deadline)
    first = w.lines().back();
  REQUIRE(first.what == "holds");
  tools::process& old = *w.running[w.place_of(first.node)];
  old.signal(SIGSTOP);
  const line second = w.next_after(first.node);
  REQUIRE(second.term > first.term);
  old.signal(SIGCONT);
  const auto woken = std::chrono::steady_clock::now();
  CHECK(old.exit_code() == 70);
  MESSAGE("gone after " << (std::chrono::steady_clock::now() - woken) / 1ms << " ms");
  CHECK(old.output().find("/site/worker/0 was not idle when its lease expired") !=
        std::string::npos);
  bool is_over = false;
  for (const line& l : w.lines()) {
    is_over = is_over || l.term == second.term;
    CHECK_FALSE((is_over && l.term == first.term && l.what == "begins"));
  }
  const auto kept = lines_in(w.told + ".kept");
  CHECK(std::is_sorted(kept.begin(), kept.end(),
                       [](const line& a, const line& b) { return a.term < b.term; }));
}

TEST_CASE("a single whose node was killed begins on another one") {
  works w;
  const line first = w.next_after("");
  tools::process& old = *w.running[w.place_of(first.node)];
  old.signal(SIGKILL);
  const line second = w.next_after(first.node);
  CHECK(second.term > first.term);
  CHECK(old.exit_code() == -2);
}
