// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The release of Coppice that these headers belong to: `#include <coppice/version.hpp>`.
///
///     #if COPPICE_VERSION_MAJOR > 0 || COPPICE_VERSION_MINOR >= 7
///
/// Releases before 0.7 lack this header, which `__has_include` detects.

#define COPPICE_VERSION_MAJOR 0
#define COPPICE_VERSION_MINOR 9
#define COPPICE_VERSION_PATCH 0
