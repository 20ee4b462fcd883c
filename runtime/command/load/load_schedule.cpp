// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_schedule.hpp>

#include <algorithm>
#include <utility>

namespace coppice::command::load {

namespace {
constexpr std::uint64_t nanoseconds_per_second = 1'000'000'000;
}

schedule::schedule(const options& given)
    : options_(given),
      total_((given.rate * static_cast<std::uint64_t>(given.duration.count()) + 999) / 1'000) {}

// Here and in `waiting`, whole seconds are handled separately so that no product overflows.
std::chrono::nanoseconds schedule::due(std::uint64_t number) const noexcept {
  const std::uint64_t rate = options_.rate, earlier = number - 1;
  const std::uint64_t fraction = (earlier % rate * nanoseconds_per_second + rate - 1) / rate;
  return std::chrono::nanoseconds{
      static_cast<std::int64_t>(earlier / rate * nanoseconds_per_second + fraction)};
}

std::uint64_t schedule::waiting(std::chrono::nanoseconds now) const noexcept {
  const auto elapsed = static_cast<std::uint64_t>(now.count());
  const std::uint64_t last_due =
      1 + elapsed / nanoseconds_per_second * options_.rate +
      elapsed % nanoseconds_per_second * options_.rate / nanoseconds_per_second;
  return std::clamp(last_due, taken_, total_) - taken_;
}

std::optional<schedule::step> schedule::next(std::chrono::nanoseconds now,
                                             bool connection_free) noexcept {
  const auto earliest = next_time(connection_free);
  if (!earliest || now < *earliest) return std::nullopt;
  ++taken_;
  return step{taken_, now >= due(taken_) + options_.timeout};
}

std::optional<std::chrono::nanoseconds> schedule::next_time(bool connection_free) const noexcept {
  if (finished()) return std::nullopt;
  return connection_free ? due(taken_ + 1) : due(taken_ + 1) + options_.timeout;
}

std::uint64_t schedule::cancel() noexcept { return total_ - std::exchange(taken_, total_); }

}  // namespace coppice::command::load
