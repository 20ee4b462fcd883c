// SPDX-License-Identifier: BSD-3-Clause
// The rows that use `spawn_child` and `reply_set`, which release 0.6 does not have.
#include "coppice_rows.hpp"

#include <coppice/actors/reply_set.hpp>
#include <coppice/supervision/spawn_child.hpp>

namespace savina {
namespace {

using coppice::reply_set, coppice::spawn_child;

class creator : public actor<go> {
 public:
  explicit creator(tally* results) : results_(results) {}
  void on(go) {
    for (std::uint32_t i = 0; i < created; ++i)
      send(spawn_child<job>(*this, {}, results_).value(), number{i});
  }

 private:
  tally* results_;
};

struct fibonacci {
  std::uint32_t n = 0;
  using reply = number;
};

class branch : public actor<fibonacci> {
 public:
  task<number> on(const fibonacci& f) {
    number sum{1};
    if (f.n > 2) {
      reply_set<number> replies{*this};
      replies.ask(spawn_child<branch>(*this, {}).value(), fibonacci{f.n - 1}, deadline);
      replies.ask(spawn_child<branch>(*this, {}).value(), fibonacci{f.n - 2}, deadline);
      auto waiting = replies.all();
      const auto parts = co_await waiting;
      sum.value = parts[0].value().value + parts[1].value().value;
    }
    stop();
    co_return sum;
  }
};

struct sum_leaves {
  std::uint32_t first = 0, count = 0;
  using reply = number;
};

class subtree : public actor<sum_leaves> {
 public:
  task<number> on(const sum_leaves& leaves) {
    number sum{leaves.count == 1 ? leaves.first : 0};
    if (leaves.count > 1) {
      const std::uint32_t each = leaves.count / skynet_fan_out;
      reply_set<number> replies{*this};
      for (std::uint32_t i = 0; i < skynet_fan_out; ++i)
        replies.ask(spawn_child<subtree>(*this, {}).value(),
                    sum_leaves{leaves.first + i * each, each}, deadline);
      auto waiting = replies.all();
      const auto parts = co_await waiting;
      for (const auto& part : parts) sum.value += part.value().value;
    }
    stop();
    co_return sum;
  }
};

/// Reports the reply of a new `Root` to `Request`.
template <class Root, auto Request>
class tree_caller : public actor<go> {
 public:
  explicit tree_caller(tally* results) : results_(results) {}
  task<> on(go) {
    auto asked = ask(spawn_child<Root>(*this, {}).value(), Request, deadline);
    const auto sum = co_await asked;
    results_->report(sum.value().value);
  }

 private:
  tally* results_;
};

class teller : public actor<go> {
 public:
  explicit teller(tally* results) {
    for (std::uint32_t i = 0; i < accounts; ++i)
      all_.push_back(spawn_child<account>(*this, {}, results, i).value());
  }
  task<> on(go) {
    reply_set<done> replies{*this};
    generator random;
    for (std::uint32_t i = 0; i < transfers; ++i) {
      const payment p = next_payment(random);
      replies.ask(all_[p.from], transfer{p.amount, all_[p.to]}, deadline);
    }
    auto waiting = replies.all();
    const auto outcomes = co_await waiting;
    for (const auto& each : outcomes) each.value();
    for (const auto& each : all_) send(each, finish{});
  }

 private:
  std::vector<account::address> all_;
};

template <class Parent>
void build(children& c, environment env) {
  start(c, {c.add<Parent>("parent", env.results)});
}

}  // namespace

std::vector<coppice_row> owned_rows() {
  return {
      {"create", build<creator>},
      {"fib", build<tree_caller<branch, fibonacci{fib_of}>>},
      {"banking", build<teller>},
      {"skynet", build<tree_caller<subtree, sum_leaves{0, skynet_leaves}>>},
  };
}

}  // namespace savina
