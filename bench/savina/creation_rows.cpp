// SPDX-License-Identifier: BSD-3-Clause
// The rows that create dynamic children, or unsupervised actors with `system::spawn`.
#include "coppice_rows.hpp"

namespace savina {
namespace {

/// Starts `idle` children that stay, and then the short-lived ones.
class churner : public actor<go> {
 public:
  churner(ref<start_job> pool, std::uint32_t idle) : pool_(std::move(pool)), idle_(idle) {}
  task<> on(go) {
    for (std::uint32_t i = 0; i < idle_ + short_lived; ++i) {
      auto starting = ask(pool_, start_job{}, deadline);
      const auto outcome = co_await starting;
      const ref<number>& child = outcome.value();
      if (i >= idle_) send(child, number{i - idle_});
    }
  }

 private:
  ref<start_job> pool_;
  std::uint32_t idle_;
};

template <std::uint32_t Idle>
void churn(children& c, environment env) {
  const auto pool = c.dynamic<job, start_job>(
      coppice::dynamic_options{.own = {.id = "pool"}, .child = {.restart = coppice::temporary}},
      env.results);
  start(c, {c.add<churner>("churner", pool, Idle)});
}

class spawner : public actor<go> {
 public:
  explicit spawner(environment env) : env_(env) {}
  void on(go) {
    for (std::uint32_t i = 0; i < created; ++i)
      send(env_.system->spawn<job>({.id = "job"}, env_.results), number{i});
  }

 private:
  environment env_;
};

void create_spawn(children& c, environment env) { start(c, {c.add<spawner>("spawner", env)}); }

class branch : public actor<go, number> {
 public:
  branch(environment env, std::uint32_t n, ref<number> parent)
      : env_(env), n_(n), parent_(std::move(parent)) {}
  void on(go) {
    if (n_ <= 2) return finish_with(1);
    for (const std::uint32_t part : {n_ - 1, n_ - 2})
      send(env_.system->spawn<branch>({.id = "branch"}, env_, part, self()), go{});
  }
  void on(const number& part) {
    sum_ += part.value;
    if (++seen_ == 2) finish_with(sum_);
  }

 private:
  void finish_with(std::int64_t value) {
    if (parent_) send(parent_, number{value});
    else env_.results->report(value);
    stop();
  }

  environment env_;
  std::uint32_t n_, seen_ = 0;
  ref<number> parent_;
  std::int64_t sum_ = 0;
};

void fib_spawn(children& c, environment env) {
  start(c, {env.system->spawn<branch>({.id = "branch"}, env, fib_of, ref<number>{})});
}

}  // namespace

std::vector<coppice_row> creation_rows() {
  return {{"churn", churn<long_lived>},
          {"churn_control", churn<0>},
          {"create_spawn", create_spawn},
          {"fib_spawn", fib_spawn}};
}

}  // namespace savina
