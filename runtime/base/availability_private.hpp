// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace coppice::store {

/// The outcome of the latest attempt to use a store or a broker.
enum class availability : std::uint8_t { available, unreachable, full };

/// Receives such outcomes, on any thread, and must not block. Repeats are harmless. `reason` is
/// empty for `available`, and never contains a password.
using availability_listener = std::function<void(availability, const std::string& reason)>;

}  // namespace coppice::store
