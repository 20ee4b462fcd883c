// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "stage.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/actors/priority.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <vector>

/// An open-loop load in virtual time, and a record of what became of each request.
namespace offered_load {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

struct result_of_job {};
template <coppice::priority P>
struct job_with {
  std::size_t number = 0;
  std::string account = "hot";
  static constexpr auto key = &job_with::account;
  static constexpr auto priority = P;
  using reply = result_of_job;
};
using job = job_with<coppice::priority::normal>;
using critical_job = job_with<coppice::priority::critical>;
using optional_job = job_with<coppice::priority::optional>;
using job_ref = coppice::ref<job, critical_job, optional_job>;

struct record {
  coppice::priority priority;
  milliseconds sent, deadline;
  std::optional<milliseconds> started{}, finished{}, answered{};
  std::optional<coppice::error> failure{};

  bool succeeded() const { return answered && !failure; }
  bool was_shed() const { return failure && failure->code() == coppice::errc::overloaded; }
  bool finished_late() const { return finished && *finished > sent + deadline; }
};

struct ledger {
  milliseconds service_time = 50ms;
  std::string slow_replica;  ///< the path of one that needs 600 ms instead
  std::deque<record> records;
};

class server : public coppice::actor<job, critical_job, optional_job> {
 public:
  explicit server(ledger* book) : book_(book) {}
  coppice::task<result_of_job> on(const job& j) { return serve(j.number); }
  coppice::task<result_of_job> on(const critical_job& j) { return serve(j.number); }
  coppice::task<result_of_job> on(const optional_job& j) { return serve(j.number); }

 private:
  coppice::task<result_of_job> serve(std::size_t number) {
    book_->records[number].started = milliseconds{cell_->now()};
    const bool is_slow = !book_->slow_replica.empty() && path() == book_->slow_replica;
    auto working =
        pause((is_slow ? 600ms : book_->service_time) - 1ms);  // a pause is rounded up by one tick
    co_await working;
    book_->records[number].finished = milliseconds{cell_->now()};
    co_return result_of_job{};
  }
  ledger* book_;
};

struct submit {
  std::size_t number;
  std::string account;
};
class caller : public coppice::actor<submit> {
 public:
  caller(job_ref to, ledger* book) : to_(std::move(to)), book_(book) {}
  void on(const submit& s) {
    switch (book_->records[s.number].priority) {
      case coppice::priority::optional: return start(optional_job{s.number, s.account});
      case coppice::priority::critical: return start(critical_job{s.number, s.account});
      default: return start(job{s.number, s.account});
    }
  }

 private:
  template <class Job>
  void start(Job j) {
    record& r = book_->records[j.number];
    ask(to_, std::move(j), r.deadline).then([this, &r](const coppice::result<result_of_job>& got) {
      r.answered = milliseconds{cell_->now()};
      if (!got) r.failure = got.error();
    });
  }
  job_ref to_;
  ledger* book_;
};

/// A base class, so that the ledger outlives the actors.
struct with_ledger {
  ledger book;
};

/// A tree with a caller and the receiver that `add` adds.
struct service : with_ledger, stage::world {
  template <class Add>
  explicit service(Add add, std::uint64_t seed = 1) : world(seed), random(seed) {
    open([this, add](coppice::children& top) {
      receiver = add(top, &book);
      client = top.add<caller>("caller", receiver, &book);
    });
  }

  const record& send(coppice::priority priority = coppice::priority::normal,
                     std::string account = "hot") {
    book.records.push_back({priority, run.now(), deadline});
    run.send(client, submit{book.records.size() - 1, std::move(account)});
    run.run_until_idle();
    return book.records.back();
  }
  /// Poisson arrivals, of which the given shares are critical and optional.
  void offer(double per_second, milliseconds duration, double critical = 0, double optional = 0) {
    std::exponential_distribution<double> gap{per_second / 1'000};
    const auto end = static_cast<double>((run.now() + duration).count());
    for (double at = static_cast<double>(run.now().count()) + gap(random); at < end;
         at += gap(random)) {
      run.advance(milliseconds{static_cast<std::int64_t>(at)} - run.now());
      const double kind = std::uniform_real_distribution<double>{}(random);
      send(kind < critical              ? coppice::priority::critical
           : kind < critical + optional ? coppice::priority::optional
                                        : coppice::priority::normal);
    }
    run.advance(milliseconds{static_cast<std::int64_t>(end)} - run.now());
  }
  void burst(int requests) {
    for (int i = 0; i < requests; ++i) send();
  }

  /// Counts among the requests that were sent at `from` or later.
  template <class Test>
  double count(Test test, milliseconds from = 0ms) const {
    return static_cast<double>(
        std::count_if(book.records.begin(), book.records.end(),
                      [&](const record& r) { return r.sent >= from && std::invoke(test, r); }));
  }
  double success_share(coppice::priority priority, milliseconds from = 0ms) const {
    return count([&](const record& r) { return r.priority == priority && r.succeeded(); }, from) /
           count([&](const record& r) { return r.priority == priority; }, from);
  }
  /// Successful replies per second.
  double goodput(milliseconds from, milliseconds to) const {
    return count([&](const record& r) {
             return r.succeeded() && *r.answered >= from && *r.answered < to;
           }) /
           std::chrono::duration<double>(to - from).count();
  }
  /// The log records that contain `text`.
  std::vector<std::string> logged(const std::string& text) const {
    std::vector<std::string> lines = run.logged();
    std::erase_if(lines, [&](const std::string& line) { return line.find(text) == line.npos; });
    return lines;
  }
  double metric(std::string_view name, coppice::metrics::labels labels) {
    return coppice::metrics::value(run.system(), name, labels).value_or(0);
  }

  milliseconds deadline = 1s;
  std::mt19937_64 random;
  job_ref receiver;
  coppice::ref<submit> client;
};

}  // namespace offered_load
