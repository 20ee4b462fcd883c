// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/outage_private.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using coppice::store::availability;
using coppice::store::outage;

namespace {

constexpr outage::time_point start{1h};

}  // namespace

TEST_CASE("failures are an outage after a second, until a request succeeds") {
  outage store;
  store.report(availability::unreachable, "refused", start);
  CHECK(store.at(start + 900ms).state == availability::available);
  store.await(start + 950ms);
  store.report(availability::unreachable, "reset", start + 960ms);
  CHECK(store.at(start + 1s).reason == "reset");
  store.report(availability::available, {}, start + 2s);
  CHECK(store.at(start + 1h).state == availability::available);
}

TEST_CASE("a store that hangs is unreachable, and stays so when the request times out") {
  outage store;
  store.await(start);
  CHECK(store.at(start + 2s).state == availability::available);
  CHECK(store.at(start + 3s).state == availability::unreachable);
  store.report(availability::unreachable, "timeout", start + 5s);
  CHECK(store.at(start + 5s).reason == "timeout");
}

TEST_CASE("a full store that answers reads is full until it refuses no more writes") {
  outage store;
  store.report(availability::full, "no space", start);
  CHECK(store.at(start + 1min).state == availability::full);
  store.report(availability::available, {}, start + 1min);
  CHECK(store.at(start + 61s).reason == "no space");
  CHECK(store.at(start + 63s).state == availability::available);
}

TEST_CASE("a server is connecting until its first answer or outage") {
  outage broker;
  CHECK(broker.at(start).connecting);
  broker.report(availability::unreachable, "refused", start);
  CHECK(broker.at(start + 900ms).connecting);
  CHECK_FALSE(broker.at(start + 1s).connecting);
  broker.report(availability::available, {}, start + 2s);
  broker.report(availability::unreachable, "reset", start + 3s);
  CHECK_FALSE(broker.at(start + 3s).connecting);
}
