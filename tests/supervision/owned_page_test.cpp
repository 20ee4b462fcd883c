// SPDX-License-Identifier: BSD-3-Clause
// The owned children of docs/concepts/supervision.md.
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <doctest/doctest.h>

#include <string>

namespace {

struct reading {
  int celsius = 0;
};
struct measure {
  using reply = reading;
};
struct sensor : coppice::actor<measure> {
  explicit sensor(int celsius) : last{celsius} {}
  reading on(const measure&) const { return last; }
  reading last;
};
struct track {
  std::string room;
  int celsius = 0;
  using reply = sensor::address;
};
struct forget {
  std::string room;
};

class building : public coppice::actor<track, forget> {
 public:
  coppice::result<sensor::address> on(const track& t) {
    if (auto known = coppice::find_child<sensor>(*this, t.room)) return known;
    return coppice::spawn_child<sensor>(*this, {.id = t.room}, t.celsius);
  }
  void on(const forget& f) { coppice::stop_child(*this, f.room); }
};

}  // namespace

TEST_CASE("the guide's building has one sensor for each room") {
  coppice::testing::executor run;
  const auto house = run.system().spawn<building>({.id = "building"});
  const sensor::address hall = run.ask(house, track{"hall", 18}).value();
  CHECK(run.ask(house, track{"hall", 0}).value() == hall);
  CHECK(run.ask(hall, measure{}).value().celsius == 18);
  run.send(house, forget{"hall"});
  CHECK(run.ask(house, track{"hall", 0}).value() != hall);
}
