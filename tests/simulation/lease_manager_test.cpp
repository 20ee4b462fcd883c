// SPDX-License-Identifier: BSD-3-Clause
// What the lease manager writes if a singleton stops while a write for its lease is in flight.
#include <coppice/runtime/single/detail/lease_manager.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/single/lease_format_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <string>

namespace {

using namespace std::chrono_literals;
using coppice::detail::lease_record;

/// A node that reaches one peer, and wants the lease of one singleton.
class candidate {
 public:
  explicit candidate(std::uint64_t seed) : store_({.seed = seed, .max_latency = 10ms}) {
    store_.connect(run_);
    auto& home = coppice::detail::core_of(run_.system());
    coppice::detail::context_of(home).reachable.set("peer", true);
    manager_ = run_.system().spawn<coppice::detail::lease_manager>(
        {.id = "leases"}, coppice::detail::durable_registry::of(home).open_store(),
        coppice::detail::lease_time{5'000},
        coppice::detail::lease_clock{[&home] { return home.clock.now() + 1; }},
        std::shared_ptr<coppice::detail::lease_watchdog>{});
  }

  /// Stores the record as another process would.
  void write(const lease_record& record) {
    store_.records().write({key_, store_.records().read({key_}).version, encode_lease(record)});
  }
  lease_record read() { return coppice::detail::decode_lease(store_.records().read({key_}).value); }

  void acquire() {
    run_.begin_ask(manager_, coppice::detail::acquire_lease{path_, {}}, 1h).answered();
    run_.run_until_idle();
  }
  void advance(std::chrono::milliseconds time) { run_.advance(time); }
  /// Releases the lease as soon as the store has applied the manager's next write.
  void release_during_next_write() {
    const std::uint64_t version = store_.records().read({key_}).version;
    for (int ms = 0; ms < 1'000 && store_.records().read({key_}).version == version; ++ms)
      run_.advance(1ms);
    REQUIRE(store_.records().read({key_}).version != version);
    run_.send(manager_, coppice::detail::release_lease{path_});
    run_.advance(1s);
  }

 private:
  const std::string path_ = "/app/nightly", key_ = coppice::detail::lease_key(path_);
  coppice::testing::memory_store store_;
  coppice::testing::executor run_;
  coppice::detail::lease_manager::address manager_;
};

}  // namespace

TEST_CASE("a candidate that stops while it asks for a lease leaves it with its holder") {
  const lease_record held{.holder = "other#1", .term = 7, .lasts = 5'000, .reach = 1};
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    candidate c{seed};
    c.write(held);
    c.acquire();
    c.advance(500ms);
    c.write(held);  // a renewal, after which the candidate asks
    c.release_during_next_write();
    CHECK(c.read().holder == held.holder);
    CHECK(c.read().wanted == 2);
  }
}

TEST_CASE("a candidate that stops while it takes a lease frees it again") {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    candidate c{seed};
    c.write({.term = 7, .lasts = 5'000});
    c.acquire();
    c.release_during_next_write();
    CHECK(c.read().holder.empty());
    CHECK(c.read().term == 8);
  }
}
