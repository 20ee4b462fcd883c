// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string_view>
#include <utility>

namespace coppice::http {

/// The requests that wait for a slot of a listener. They start in their order, except that a path
/// with more than a quarter of the slots lets the others pass. So one overloaded key, whose
/// requests hold their slots for long, does not delay other keys. Pure.
template <class Request>
class slot_queue {
 public:
  /// A hash of the path.
  using flow = std::uint16_t;
  static flow flow_of(std::string_view path) noexcept {
    return static_cast<flow>(std::hash<std::string_view>{}(path) % flows);
  }

  explicit slot_queue(std::uint32_t slots) : share_(std::max(slots / 4, 1U)) {}

  bool empty() const noexcept { return size() == 0; }
  std::size_t size() const noexcept { return ordinary_.size() + heavy_.size(); }
  /// Whether a new request would let others pass.
  bool is_heavy(flow of) const noexcept { return counts_[of].admitted >= share_; }
  std::size_t ahead_of(flow of) const noexcept { return is_heavy(of) ? size() : ordinary_.size(); }

  void add(flow of, Request request) {
    (is_heavy(of) ? heavy_ : ordinary_).push_back({std::move(request), of, ++arrivals_});
    ++counts_[of].admitted;
  }
  /// The next request to start. It counts as in flight until `finish`.
  Request start() {
    entries& oldest = with_oldest();
    const bool yields = !ordinary_.empty() && counts_[oldest.front().of].in_flight >= share_;
    entries& from = yields ? ordinary_ : oldest;
    ++counts_[from.front().of].in_flight;
    return pop(from);
  }
  void finish(flow of) noexcept {
    --counts_[of].in_flight;
    --counts_[of].admitted;
  }

  const Request& oldest() noexcept { return with_oldest().front().request; }
  Request take_oldest() {
    --counts_[with_oldest().front().of].admitted;
    return pop(with_oldest());
  }

 private:
  static constexpr std::size_t flows = 4'096;
  struct entry {
    Request request;
    flow of;
    std::uint64_t arrival;
  };
  using entries = std::deque<entry>;
  struct count {
    std::uint32_t admitted = 0;  ///< waiting or in flight
    std::uint32_t in_flight = 0;
  };

  entries& with_oldest() noexcept {
    if (ordinary_.empty() || heavy_.empty()) return heavy_.empty() ? ordinary_ : heavy_;
    return heavy_.front().arrival < ordinary_.front().arrival ? heavy_ : ordinary_;
  }
  static Request pop(entries& from) {
    Request first = std::move(from.front().request);
    from.pop_front();
    return first;
  }

  const std::uint32_t share_;
  entries ordinary_, heavy_;
  std::array<count, flows> counts_{};
  std::uint64_t arrivals_ = 0;
};

}  // namespace coppice::http
