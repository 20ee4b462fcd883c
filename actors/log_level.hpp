// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice {

/// The severity of a log record. `off` is not a record's level: it disables all records.
enum class log_level : std::uint8_t { trace, debug, info, warning, error, off };

}  // namespace coppice
