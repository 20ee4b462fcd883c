// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::detail {

/// Specialised for a reply whose sender must learn that no caller has taken it. `discard` also gets
/// the replies that were moved from.
template <class Reply>
struct unread_reply {
  static void discard(Reply&) noexcept {}
};

}  // namespace coppice::detail
