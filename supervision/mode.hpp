// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/children.hpp>

namespace coppice {

/// A degraded mode: a flag that is on while something that the service depends on is unhealthy, or
/// while an operator says so. See docs/concepts/overload.md.
///
///     coppice::mode basic = top.mode({.id = "basic", .when = {tips, mail}});
///     top.add<page>("page", tips, basic);
///     ...
///     if (basic_) co_return page_without_tips();
///
/// It can be copied, and read on any thread, at the cost of one atomic load. A default-constructed
/// one is always off.
using mode = detail::mode_flag;

}  // namespace coppice
