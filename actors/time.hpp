// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The current time for an actor: real time normally, and virtual time in tests, where an hour can
/// pass without sleeping.

#include <chrono>

#include <coppice/actors/actor.hpp>

namespace coppice {

/// The current monotonic time, for measuring durations. Its epoch is unspecified. In tests that
/// run in virtual time, it is virtual.
///
///     const auto begun = now(*this);
///     ...
///     took_ = now(*this) - begun;
std::chrono::steady_clock::time_point now(const actor_base& here) noexcept;

/// Wall-clock time, for people and other programs. It jumps when the machine's clock is set.
std::chrono::system_clock::time_point wall_time(const actor_base& here) noexcept;

namespace detail {
std::chrono::system_clock::time_point wall_time_of(const cell& here) noexcept;
}

}  // namespace coppice
