// SPDX-License-Identifier: BSD-3-Clause
#pragma once

// The path of this header in earlier releases.
#include <coppice/runtime/config/limits.hpp>
