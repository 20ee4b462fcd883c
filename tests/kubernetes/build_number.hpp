// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace shop {

/// 1, 2 or 3. It has its own source file, so that the service is compiled once for all builds.
int build_number();

}  // namespace shop
