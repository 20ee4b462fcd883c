// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/reentrant.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <chrono>

using namespace std::chrono_literals;

namespace {

struct slow_job {};
struct refresh_due {};

template <class Base>
class refreshing : public Base {
 public:
  explicit refreshing(int* refreshes) : refreshes_(*refreshes) {}
  void started() { this->send_every(1s, refresh_due{}); }
  coppice::task<> on(const slow_job&) {
    auto working = this->pause(100ms);
    co_await working;
  }
  void on(const refresh_due&) { ++refreshes_; }

 private:
  int& refreshes_;
};

/// Sends overlapping jobs for 10.5 s.
template <class Base>
int refreshes_under_load() {
  int refreshes = 0;
  coppice::testing::executor run;
  const auto server = run.system().spawn<refreshing<Base>>({.id = "server"}, &refreshes);
  for (int i = 0; i < 210; ++i) {
    run.send(server, slow_job{});
    run.advance(50ms);
  }
  return refreshes;
}

}  // namespace

TEST_CASE("a reentrant actor's timer runs while its turns overlap, unlike an ordinary event") {
  CHECK(refreshes_under_load<coppice::reentrant_actor<slow_job, refresh_due>>() == 10);
  CHECK(refreshes_under_load<coppice::actor<coppice::interleaved<slow_job>, refresh_due>>() == 0);
}
