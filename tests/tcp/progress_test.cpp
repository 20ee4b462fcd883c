// SPDX-License-Identifier: BSD-3-Clause
// The pure rules for slow peers: what is progress, what a socket tolerates, and who loses its
// buffer.
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/base/peer_progress_private.hpp>
#include <coppice/runtime/tcp/socket_state_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

using namespace std::chrono_literals;
using coppice::detail::buffer_budget;
using coppice::detail::pace;
using coppice::detail::peer_progress;
using coppice::tcp::close_reason;
using coppice::tcp::socket_state;

namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20;

/// A socket of a real network, whose kernel takes nothing.
struct blocked_socket {
  blocked_socket() {
    settle();
    state.on_attached(false, now);
  }
  void settle() {
    std::string payload;
    using enum socket_state::action;
    for (auto due = state.next(now, payload); due != none && due != retire;
         due = state.next(now, payload))
      has_place = has_place && due != give_up_place;
  }
  void write(std::size_t bytes) {
    state.write(std::string(bytes, 'x'), now);
    settle();
  }
  /// The peer acknowledges `bytes` each second.
  void pass(std::chrono::seconds time, std::uint64_t bytes) {
    for (auto left = time; left > 0s; --left) {
      now += 1'000;
      acknowledged += bytes;
      if (now >= state.next_progress_check()) state.on_acknowledged(acknowledged, now);
      settle();
    }
  }

  const coppice::tcp::socket_rules rules{.frames = {},
                                         .max_unsent_bytes = 4 * mebibyte,
                                         .idle_ms = 5'000,
                                         .flush_ms = 5'000,
                                         .spare_bytes = 4 * mebibyte};
  socket_state state{rules, socket_state::never};
  coppice::detail::tick now = 1;
  std::uint64_t acknowledged = 0;
  bool has_place = true;
};

struct test_holder final : coppice::detail::buffer_holder,
                           std::enable_shared_from_this<test_holder> {
  explicit test_holder(std::shared_ptr<buffer_budget> in) : memory(std::move(in)) {}
  void release_buffers() override { is_released = true; }

  buffer_budget::account memory;
  bool is_released = false;
};

/// At 72 % of 100 MiB, buffers are allowed 13 MiB, and may have 18 MiB.
struct filled_node {
  filled_node() { budget->on_reading(100 * mebibyte, 72 * mebibyte); }
  std::shared_ptr<test_holder> hold(std::size_t mebibytes, pace of_receiver) const {
    auto holder = std::make_shared<test_holder>(budget);
    holder->memory.set(mebibytes * mebibyte, of_receiver, *holder);
    budget->enforce();
    return holder;
  }

  const std::shared_ptr<buffer_budget> budget = std::make_shared<buffer_budget>();
};

}  // namespace

TEST_CASE("a peer has a pace only after it has filled its receive buffer") {
  const peer_progress::time_point begin{};
  peer_progress progress;
  progress.start(begin);
  progress.on_checked(100'000, begin + 100ms);
  progress.on_checked(100'000, begin + 2s);
  CHECK(progress.current_pace() == pace::unknown);
  progress.on_checked(100'000, begin + 3s);
  CHECK(progress.current_pace() == pace::stalled);
  progress.on_checked(100'001, begin + 4s);
  progress.on_checked(100'001, begin + 13s);
  CHECK(progress.current_pace() == pace::moving);
  progress.on_checked(100'001, begin + 14s);
  CHECK(progress.current_pace() == pace::stalled);
}

TEST_CASE_FIXTURE(blocked_socket, "one acknowledged byte is progress") {
  write(3 * mebibyte);
  pass(60s, 1);
  CHECK(state.reason() == close_reason::none);
  pass(5s, 0);
  CHECK(state.reason() == close_reason::slow_peer);
}

TEST_CASE_FIXTURE(blocked_socket, "the limit on output omits 4 MiB and the largest write") {
  write(50 * mebibyte);
  for (int i = 0; i < 8; ++i) write(mebibyte);
  CHECK(state.reason() == close_reason::none);
  write(1);
  CHECK(state.reason() == close_reason::slow_peer);
}

TEST_CASE_FIXTURE(blocked_socket, "a flush lasts while the peer reads, but takes no place") {
  auto patience = 240s;
  SUBCASE("usually") {}
  SUBCASE("at the system's stop") {
    patience = 5s;
    write(1);
    state.hurry_flush(now);
  }
  if (state.can_write()) write(5 * mebibyte);
  state.on_detached(now);
  pass(4s, 1);
  CHECK(has_place);
  pass(600s, 1);
  CHECK_FALSE(has_place);
  pass(patience - 1s, 0);
  CHECK(state.can_send());
  pass(1s, 0);
  CHECK(state.has_lost_output());
}

TEST_CASE_FIXTURE(blocked_socket, "a socket stays open for the output that its kernel holds") {
  write(100'000);
  state.on_sent(100'000, false, now);
  state.on_detached(now);
  pass(239s, 0);
  CHECK(state.is_lingering());  // the peer's next heartbeat would reset a closed socket
  pass(2s, 0);
  CHECK_FALSE(state.is_lingering());
}

TEST_CASE_FIXTURE(filled_node, "stalled holders go first, and moving ones only at the maximum") {
  const auto stalled = hold(1, pace::stalled), large = hold(12, pace::moving);
  CHECK_FALSE(stalled->is_released);
  const auto fresh = hold(2, pace::unknown);
  CHECK(stalled->is_released);
  const auto second = hold(4, pace::moving);
  CHECK_FALSE(fresh->is_released);
  const auto third = hold(1, pace::moving);
  CHECK(fresh->is_released);
  CHECK_FALSE(large->is_released);
  const auto fourth = hold(2, pace::moving);
  CHECK(large->is_released);
  CHECK(budget->held_bytes() == 7 * mebibyte);
}

TEST_CASE_FIXTURE(filled_node, "many holders exhaust a node before any reader is released") {
  std::size_t refused_from = 15;
  SUBCASE("a filled node") {}
  SUBCASE("an empty one") {
    budget->on_reading(100 * mebibyte, 0);
    refused_from = 62;
  }
  {
    const auto download = hold(refused_from + 1, pace::moving);
    CHECK_FALSE(budget->is_exhausted());
  }
  std::vector<std::shared_ptr<test_holder>> all;
  while (!budget->is_exhausted() && all.size() < 100) all.push_back(hold(1, pace::moving));
  CHECK(all.size() == refused_from);
  CHECK(budget->held_bytes() == all.size() * mebibyte);
}

TEST_CASE_FIXTURE(filled_node, "a new buffer displaces only stalled ones") {
  CHECK(budget->make_room(18 * mebibyte));
  const auto stalled = hold(3, pace::stalled), reading = hold(3, pace::unknown);
  const auto second = hold(3, pace::unknown), third = hold(3, pace::unknown),
             fourth = hold(1, pace::unknown);
  CHECK_FALSE(budget->make_room(19 * mebibyte));
  CHECK_FALSE(stalled->is_released);
  CHECK(budget->make_room(3 * mebibyte));
  CHECK(stalled->is_released);
  CHECK_FALSE(budget->make_room(4 * mebibyte));
  CHECK_FALSE(reading->is_released);
}

TEST_CASE_FIXTURE(filled_node, "a channel loses events for its own backlog, not for clients") {
  const auto channel = hold(2, pace::unmeasured), first = hold(15, pace::unknown);
  const auto second = hold(4, pace::unknown);
  CHECK(first->is_released);
  CHECK_FALSE(channel->is_released);
  const auto backlog = hold(8, pace::unmeasured);
  CHECK(backlog->is_released);
  CHECK_FALSE(second->is_released);
}
