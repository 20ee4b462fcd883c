// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::detail {

class cell;

/// While this scope exists, an actor constructed on this thread belongs to the given cell.
class construction {
 public:
  explicit construction(cell& of) noexcept;
  ~construction();
  construction(const construction&) = delete;
  construction& operator=(const construction&) = delete;
};

}  // namespace coppice::detail
