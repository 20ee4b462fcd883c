// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/event.hpp>

namespace coppice {

/// Which requests an overloaded receiver refuses first; see docs/concepts/overload.md.
///
///     struct pay {
///       int cents;
///       static constexpr auto priority = coppice::priority::critical;
///       using reply = receipt;
///     };
///
/// - `optional`: refused as soon as the receiver has had a backlog for 100 ms.
/// - `normal`, the default: refused once requests keep missing their deadlines.
/// - `critical`: refused only if it cannot meet its deadline. It also overtakes other requests in
///   the wait queue of a pool or a guard, but never in a mailbox.
using priority = detail::priority_level;

}  // namespace coppice
