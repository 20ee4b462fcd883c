// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/apart.hpp>

namespace coppice::detail {

namespace {

thread_local constinit bool has_ended = false;

struct end_mark {
  end_mark() = default;
  end_mark(const end_mark&) = delete;
  end_mark& operator=(const end_mark&) = delete;
  ~end_mark() { has_ended = true; }
};

}  // namespace

bool thread_ends() noexcept {
  static thread_local const end_mark here{};
  static_cast<void>(here);
  return has_ended;
}

namespace {

/// Initializing this when the main thread exits would be too late.
[[maybe_unused]] const bool main_thread_is_marked = !thread_ends();

}  // namespace

}  // namespace coppice::detail
