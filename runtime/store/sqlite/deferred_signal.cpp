// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/deferred_signal_private.hpp>

#include <atomic>
#include <utility>

namespace coppice::store {

struct deferred_signal::state {
  explicit state(std::function<void()> function) : signal(std::move(function)) {}

  void fire_if_pending() {
    if (pending.exchange(false)) signal();
  }

  const std::function<void()> signal;
  std::atomic<bool> pending{false};
};

/// Belongs to the thread's list of deferred work, and deletes itself.
class deferred_signal::slice_hook final : public detail::after_slice {
 public:
  explicit slice_hook(std::shared_ptr<state> of) noexcept : state_(std::move(of)) {}

  void slice_ended() noexcept override {
    state_->fire_if_pending();
    delete this;
  }

 private:
  const std::shared_ptr<state> state_;
};

deferred_signal::deferred_signal(detail::core& home, std::function<void()> signal)
    : home_(home), state_(std::make_shared<state>(std::move(signal))) {
  home_.overdue.add(this, [of = state_] { of->fire_if_pending(); });
}

deferred_signal::~deferred_signal() { home_.overdue.remove(this); }

void deferred_signal::schedule() {
  if (state_->pending.exchange(true)) return;
  if (detail::this_worker.home != &home_) return state_->fire_if_pending();
  detail::this_worker.put_off(*new slice_hook{state_}, home_.clock.now());
}

}  // namespace coppice::store
