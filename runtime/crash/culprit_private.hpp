// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/runtime/crash/death_report_private.hpp>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>

namespace coppice::detail {

/// Text for signal handlers. What does not fit is dropped.
template <std::size_t Capacity>
class fixed_text {
 public:
  fixed_text& operator<<(std::string_view more) noexcept {
    size_ += more.copy(bytes_.data() + size_, Capacity - size_);
    return *this;
  }
  std::string_view view() const noexcept { return {bytes_.data(), size_}; }

 private:
  std::array<char, Capacity> bytes_{};
  std::size_t size_ = 0;
};

/// Names an actor and its message without allocating.
struct culprit {
  using text = fixed_text<death_report::max_text_bytes>;

  /// `message`: null for none. Leaves `payload` to the caller.
  void identify(const cell& running, const event_type* message, bool is_starting) noexcept;
  /// What the calling thread is running. It reads memory that a crash may have damaged, and fills
  /// in the riskiest member last.
  void identify_running() noexcept;
  /// Blames the connections of this supervisor, instead of a message.
  void blame_connections(const cell& supervisor) noexcept;
  std::string_view blamed_event() const noexcept {
    return is_connection ? suspect::connection_event : event.view();
  }
  suspect as_suspect() const;

  text actor, event;
  text group, key;  ///< see `suspect`
  std::uint64_t payload = 0;
  bool is_replica = false, is_connection = false;
  fixed_text<max_label_bytes> label;  ///< set only by `identify_running`
};

/// Whether it is a dynamic supervisor that `tcp::accepted` starts children in. `x` may be null.
bool supervises_connections(const cell* x) noexcept;

/// As a suspect has it.
inline std::string_view suspect_name(const event_type& event) noexcept {
  return (event.wire ? event.wire_name : event.type_name).substr(0, death_report::max_text_bytes);
}

}  // namespace coppice::detail
