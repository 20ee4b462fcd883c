// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::detail {

/// The parameter type of an overload that only explains a mistake. Every argument needs a
/// conversion to it, so a program's own function of that name is a better match.
struct any_argument {
  template <class T>
  any_argument(const T&) noexcept {}
};

}  // namespace coppice::detail
