// SPDX-License-Identifier: BSD-3-Clause
#include "coppice_scale_rows.hpp"

#include "coppice_house.hpp"

#include <coppice/supervision/spawn_child.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace coppice::bench {

namespace {

constexpr std::uint64_t come_and_gone = 1'000'000, batch = 500, rounds = 21;

using samples = std::map<std::string, std::vector<double>>;  ///< microseconds, by operation

template <class Request>
double micros_each(house& all, const ref<Request>& to, const Request& request) {
  const double before = cpu_seconds();
  all.ask(to, request);
  return 1e6 * (cpu_seconds() - before) / static_cast<double>(request.count);
}

template <class Measure>
void report_growth(const std::string& row, const Measure& measure) {
  samples small = measure(1'000), large = measure(100'000);
  double growth = 0;
  for (auto& [operation, times] : small) {
    const double few = percentile(times, 50), many = percentile(large.at(operation), 50);
    report(row + "_" + operation + "_1k", few, "us");
    report(row + "_" + operation + "_100k", many, "us");
    growth = std::max(growth, many / few);
  }
  report(row, growth, "times");
}

// ---- beside other actors ----------------------------------------------------------------------

enum class family : std::uint8_t { dynamic, named, owned, keyed, roots };
enum class operation : std::uint8_t { populate, start, watch, timer, ask, restart, stop };

struct doze {};
struct check_in {
  std::string id{};
  bool is_last = false;
  static constexpr auto key = &check_in::id;
  using reply = ref<check_in, doze, crash>;
};
using member_ref = check_in::reply;
struct add_member {
  using reply = member_ref;
};

/// Each member has an entry in the timing wheel, which is removed when the member ends.
class member : public actor<check_in, doze, crash> {
 public:
  explicit member(add_member = {}) { send_after(1h, doze{}); }
  member_ref on(const check_in& event) {
    if (event.is_last) stop();
    return self();
  }
  task<> on(const doze&) {
    auto dozing = pause(1ms);
    co_await dozing;
  }
  void on(const crash&) { throw std::runtime_error("boom"); }
};

struct perform {
  operation what;
  std::uint64_t count = batch;
  using reply = done;
};

struct parents {
  ref<add_member> dynamic;
  supervisor_ref named;
  ref<check_in> keyed;
  coppice::system* const* home;  ///< of the roots; set once the tree is up
};

/// Applies one operation to a batch of members. Every batch has the same ids.
class member_driver : public actor<perform, ended> {
 public:
  member_driver(family kind, parents above) : kind_(kind), above_(std::move(above)) {}

  task<done> on(const perform& order) {
    // The members wait for their timers, and keyed ones for their backoff, all at the same time.
    if (order.what == operation::restart)
      for (const member_ref& each : batch_) send(each, crash{});
    if (order.what == operation::timer)
      for (const member_ref& each : batch_) send(each, doze{});
    for (std::uint64_t i = 0; i < order.count; ++i) {
      if (order.what == operation::populate) {
        auto starting = start(child_id(batch + i));
        const member_ref staying = co_await starting;
        watch(staying);
      } else if (order.what == operation::start) {
        auto starting = start(child_id(i));
        const member_ref started = co_await starting;
        batch_[i] = started;
      } else {
        auto applying = apply(order.what, i);
        co_await applying;
      }
    }
    co_return done{};
  }
  void on(const ended&) {}

 private:
  task<member_ref> start(std::string id) {
    ref<check_in> started = above_.keyed;
    if (kind_ == family::dynamic) {
      auto adding = ask(above_.dynamic, add_member{}, 30s);
      const auto added = co_await adding;
      started = added.value();
    } else if (kind_ == family::named) {
      auto adding = ask(above_.named, start_child<member>({.id = id, .restart = transient}), 30s);
      const auto added = co_await adding;
      started = added.value().as<member>();
    } else if (kind_ == family::owned) {
      started = spawn_child<member>(*this, {.id = id, .restart = transient}).value();
    } else if (kind_ == family::roots) {
      started = (*above_.home)->spawn<member>({.id = id});
    }
    auto asking = ask(started, check_in{id}, 30s);
    const auto reply = co_await asking;
    co_return reply.value();
  }

  /// Includes a request, whose reply shows that the member has done its part.
  task<> apply(operation what, std::uint64_t i) {
    if (what == operation::watch) {
      watch(batch_[i]);
      unwatch(batch_[i]);
    }
    auto asking = ask(batch_[i], check_in{.is_last = what == operation::stop}, 30s);
    const auto reply = co_await asking;
    reply.value();
    if (what != operation::stop || kind_ != family::named) co_return;
    auto deleting = ask(above_.named, delete_child{child_id(i)}, 30s);
    const auto deleted = co_await deleting;
    deleted.value();
  }

  family kind_;
  parents above_;
  std::vector<member_ref> batch_{batch};
};

samples measure_actors(family kind, std::uint64_t others) {
  ref<perform> driver;
  coppice::system* home = nullptr;
  const auto build = [&](children& top) {
    top.intensity(endless_restarts, 1s);
    const parents above{
        top.dynamic<member, add_member>({.own = {.id = "dynamic"},
                                         .child = {.restart = transient},
                                         .supervisor = {.intensity = {endless_restarts, 1s}}}),
        top.self(),
        top.keyed<member>({.id = "keyed",
                           .child = {.restart = transient},
                           .passivate_after = 1h,
                           .capacity = 200'000}),
        &home};
    driver = top.add<member_driver>("driver", kind, above);
  };
  house all{build, 1};
  home = &all.system();
  const auto time = [&](operation what) { return micros_each(all, driver, perform{what}); };
  all.ask(driver, perform{operation::populate, others});
  for (std::uint64_t i = 0; i < come_and_gone; i += batch)
    for (const operation what : {operation::start, operation::stop}) time(what);
  samples times;
  for (std::uint64_t round = 0; round < rounds; ++round) {
    times["start"].push_back(time(operation::start));
    times["watch"].push_back(time(operation::watch));
    times["timer"].push_back(time(operation::timer));
    times["ask"].push_back(time(operation::ask));
    if (kind != family::roots) times["restart"].push_back(time(operation::restart));
    times["stop"].push_back(time(operation::stop));
  }
  all.check_nothing_lost();
  return times;
}

void actors_row(const char* row, family kind) {
  report_growth(row, [kind](std::uint64_t others) { return measure_actors(kind, others); });
}

// ---- beside one actor's other requests and timers ---------------------------------------------

struct question {
  bool stays_pending = false;
  using reply = done;
};

class answerer : public actor<question> {
 public:
  void on(const question& q, reply_slot<done> slot) {
    if (q.stays_pending) pending_.push_back(std::move(slot));
    else slot.answer(done{});
  }

 private:
  std::vector<reply_slot<done>> pending_;
};

struct exercise {
  enum class kind : std::uint8_t { populate, ask, named_timer, wake };
  kind what;
  std::uint64_t count = batch;
  using reply = done;
};

class wait_driver : public actor<exercise, doze> {
 public:
  explicit wait_driver(ref<question> to) : to_(std::move(to)) {}

  task<done> on(const exercise& order) {
    for (std::uint64_t i = 0; i < order.count; ++i) {
      if (order.what == exercise::kind::populate) {
        ask(to_, question{true}, 1h).then([](const result<done>&) {});
        send_after(child_id(batch + i), 1h, doze{});
      }
      if (order.what == exercise::kind::named_timer) {
        check(cancel(send_after(child_id(i), 1h, doze{})), "a timer was not set");
      } else if (order.what == exercise::kind::wake) {
        auto dozing = pause(1ms);
        co_await dozing;
      } else {
        auto asking = ask(to_, question{}, 30s);
        const auto reply = co_await asking;
        reply.value();
      }
    }
    co_return done{};
  }
  void on(const doze&) {}

 private:
  ref<question> to_;
};

samples measure_waits(std::uint64_t others) {
  using kind = exercise::kind;
  ref<exercise> driver;
  const auto build = [&](children& top) {
    driver = top.add<wait_driver>("driver", top.add<answerer>("answerer"));
  };
  house all{build, 1};
  all.ask(driver, exercise{kind::populate, others - 1});  // the limits include the measured one
  all.ask(driver, exercise{kind::ask, come_and_gone});
  samples times;
  for (std::uint64_t round = 0; round < rounds; ++round) {
    times["ask"].push_back(micros_each(all, driver, exercise{kind::ask}));
    times["named_timer"].push_back(micros_each(all, driver, exercise{kind::named_timer}));
    times["wake"].push_back(micros_each(all, driver, exercise{kind::wake, 20}));
  }
  all.check_nothing_lost();
  return times;
}

}  // namespace

void scale_dynamic() { actors_row("scale_dynamic", family::dynamic); }
void scale_named() { actors_row("scale_named", family::named); }
void scale_owned() { actors_row("scale_owned", family::owned); }
void scale_keyed() { actors_row("scale_keyed", family::keyed); }
void scale_roots() { actors_row("scale_roots", family::roots); }
void scale_waits() { report_growth("scale_waits", measure_waits); }

}  // namespace coppice::bench
