// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/single/detail/lease_holder.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/single/lease_format_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <stdexcept>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::chrono::milliseconds term_retry_delay{100};

/// Keeps coroutines and continuations from resuming after the lease.
class lease_gate final : public attachment {
 public:
  explicit lease_gate(lease_ptr held) : held_(std::move(held)) {}
  bool may_resume() noexcept override { return held_->enter(); }

 private:
  lease_ptr held_;
};

/// At least `term`, and above the previous result.
std::uint64_t next_in_process(std::atomic<std::uint64_t>& last, std::uint64_t term) {
  std::uint64_t seen = last;
  while (!last.compare_exchange_weak(seen, std::max(seen + 1, term))) continue;
  return std::max(seen + 1, term);
}

}  // namespace

store::address store_for_terms(const cell& here) {
  const auto& open_store = durable_registry::of(here.home()).open_store;
  const auto& has_store = context_of(here).has_store;
  return open_store && (!has_store || has_store()) ? open_store() : store::address{};
}

lease_holder::~lease_holder() {
  if (held_) held_->over = true;
  if (manager_) send(manager_, release_lease{path()});
}

task<std::uint64_t> lease_holder::acquire(bool needs_term) {
  const cell_ptr manager = lease_manager_of(*cell_);
  store::address at;
  std::uint64_t term = 0;
  if (needs_term) {
    at = manager ? durable_registry::of(cell_->home()).open_store() : store_for_terms(*cell_);
    auto lowest = min_term(at);
    term = co_await lowest;
  }
  if (manager) {
    manager_ = detail_ref::make<ref<acquire_lease, release_lease>>(manager.get());
    auto asked = ask(manager_, acquire_lease{path(), cell_ptr{cell_}, term}, longest_wait);
    auto held = co_await asked;
    held_ = held.value();
    require(!cell_->attachments(), "a singleton's lease must be its first attachment");
    attachment::of<lease_gate>(*cell_, held_);
    if (!enter()) throw std::runtime_error{"the singleton's lease expired before it could start"};
    term = held_->term;
  } else if (at) {
    auto recorded = record_term(at, term);
    term = co_await recorded;
  }
  co_return term;
}

task<std::uint64_t> lease_holder::min_term(store::address at) {
  constexpr std::uint32_t leases_per_scan = 1'000;
  std::uint64_t term = 0;
  store::look page{{}, leases_per_scan, first_lease_key, end_lease_key};
  while (at) {
    auto reading = read(at, page);
    const store::record found = co_await reading;
    if (found.rows.empty()) break;
    for (const store::piece& row : found.rows)
      term = std::max(term, decode_lease(row.value).term + 1);
    page.from = found.rows.back().key + '\0';
  }
  const std::int64_t now = wall_time(*this).time_since_epoch() / std::chrono::microseconds{1};
  if (now > 0) term = std::max(term, static_cast<std::uint64_t>(now));
  co_return next_in_process(context_of(*cell_).last_term, term);
}

/// Keeps the lease's holder: a node of the former cluster may still run the singleton, and its
/// peers must wait for that lease to expire.
task<std::uint64_t> lease_holder::record_term(store::address at, std::uint64_t term) {
  const std::string key = lease_key(path());
  for (;;) {
    auto reading = read(at, store::look{key});
    const store::record found = co_await reading;
    lease_record record = decode_lease(found.value);
    record.term = std::max(record.term + 1, term);
    auto asked = ask(at, store::change{key, found.version, encode_lease(record)}, longest_wait);
    const result<store::written> outcome = co_await asked;
    if (outcome && outcome->version != 0) co_return record.term;
    auto waiting = pause(term_retry_delay);
    co_await waiting;
  }
}

task<store::record> lease_holder::read(store::address at, store::look question) {
  for (;;) {
    auto asked = ask(at, question, longest_wait);
    result<store::record> found = co_await asked;
    if (found) co_return std::move(*found);
    auto waiting = pause(term_retry_delay);
    co_await waiting;
  }
}

}  // namespace coppice::detail
