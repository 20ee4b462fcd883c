// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/metrics.hpp>

#include <cmath>
#include <stdexcept>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>

namespace coppice::metrics {

namespace {

detail::metric_series* series_of(detail::metric_kind kind, std::string_view name,
                                 std::string_view help, labels fixed) {
  const detail::cell* const maker = detail::this_worker.running;
  if (!maker || maker->state() != detail::cell_state::starting)
    throw std::logic_error{"the metric " + std::string{name} +
                           " was created outside an actor's construction: make it a member of the "
                           "actor that updates it"};
  const auto found = maker->home().metrics.find(kind, name, help, fixed);
  if (!found) throw std::invalid_argument{found.error().why()->what};
  return *found;
}

}  // namespace

counter::counter(std::string_view name, std::string_view help, labels fixed)
    : series_(series_of(detail::metric_kind::counter, name, help, fixed)) {}

void counter::add(double amount) noexcept {
  if (series_ && amount >= 0 && std::isfinite(amount)) series_->add(amount);
}

gauge::gauge(std::string_view name, std::string_view help, labels fixed)
    : series_(series_of(detail::metric_kind::gauge, name, help, fixed)) {
  if (series_) series_->put_in(mine_);
}

gauge::~gauge() {
  if (series_) series_->take_out(mine_);
}

void gauge::set(double value) noexcept {
  if (std::isfinite(value)) mine_.store(value, std::memory_order_relaxed);
}

void gauge::add(double amount) noexcept {
  if (std::isfinite(amount)) mine_.fetch_add(amount, std::memory_order_relaxed);
}

histogram::histogram(std::string_view name, std::string_view help, labels fixed)
    : series_(series_of(detail::metric_kind::histogram, name, help, fixed)) {}

void histogram::add(double seconds) noexcept {
  if (series_ && std::isfinite(seconds)) series_->observe(seconds);
}

std::optional<double> value(system& of, std::string_view name, labels fixed) {
  return detail::core_of(of).metrics.value(name, fixed);
}

}  // namespace coppice::metrics
