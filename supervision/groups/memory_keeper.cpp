// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <coppice/supervision/groups/transfers_private.hpp>

#include <algorithm>
#include <iterator>
#include <utility>

namespace coppice::detail {

struct memory_keeper::gate : waiting {
  explicit gate(memory_keeper& keeper) : of(keeper) { of.gate_ = this; }
  gate(const gate&) = delete;
  gate& operator=(const gate&) = delete;
  ~gate() { of.gate_ = nullptr; }
  auto make_awaiter() noexcept { return wait_awaiter{this}; }

  memory_keeper& of;
};

memory_keeper::memory_keeper(cell& here, void* state)
    : here_(here),
      place_(static_cast<memory_place&>(*here.made_by().place(here.arguments()))),
      state_(state),
      own_(std::make_unique<kept_state>()) {
  place_.watcher = this;
  const std::lock_guard lock{place_.mutex};
  place_.keeper = this;
  place_.actor.emplace(here_);
}

memory_keeper::~memory_keeper() {
  place_.watcher = nullptr;
  const std::lock_guard lock{place_.mutex};
  place_.keeper = nullptr;
  place_.actor.reset();
  const bool is_changed = std::exchange(place_.is_changed, false);
  if (!std::exchange(place_.is_taken, false)) return;
  const bool is_replaced = generation_ != place_.generation;
  if (!has_failed_ && !is_replaced) {
    if (is_changed) own_->object = place_.of.create(state_);
    place_.waiting = std::make_unique<kept_state>();
    place_.waiting->swap(*own_);
  }
  if (place_.has_checkpoints)
    place_.post_to_group([is_kept = is_replaced || !has_failed_](auto& states, auto& place) {
      states.on_released(place, is_kept);
    });
}

const std::string& memory_keeper::key() const noexcept { return place_.key; }
std::uint64_t memory_keeper::recoveries() const noexcept { return own_->recoveries; }

// ---- the start ----------------------------------------------------------------------------------

bool memory_keeper::take_state() {
  const bool is_changed_by_constructor = has_state_;
  {
    const std::lock_guard lock{place_.mutex};
    if (!place_.waiting && !place_.starts_empty) return false;
    if (place_.waiting) own_->swap(*std::exchange(place_.waiting, nullptr));
    generation_ = place_.generation;
    place_.is_taken = true;
    place_.is_changed = has_state_ = own_->object != nullptr;
  }
  is_change_known_ = is_reported_ = false;
  if (has_state_) place_.of.move(state_, std::exchange(own_->object, nullptr).get());
  else if (is_changed_by_constructor) note_change();
  return true;
}

task<> memory_keeper::await_state() {
  do {
    gate opened{*this};
    here_.expect(opened, 0);
    place_.post_to_group([](auto& states, auto& place) { states.on_awaited(place); });
    co_await opened;
  } while (!take_state());
}

void memory_keeper::restore_timers() {
  for (const moving_timer& timer : std::exchange(own_->timers, {})) {
    const moving_codec codec =
        find_codec(place_.of.events, name_of_event(*timer.event->type->event));
    if (codec.event) here_.adopt_timer(timer, codec.copy);
    else destroy(timer.event);
  }
}

void memory_keeper::on_replaced() {
  if (gate_) return here_.complete(*gate_);
  const std::unique_lock lock{place_.mutex};
  if (place_.is_taken && generation_ != place_.generation)
    here_.tell(control::kill,
               exit_reason{exit_reason::kind::renewed,
                           make_cause("another instance has a newer state", here_.path())});
}

void memory_keeper::on_refused(const cause_ptr& why) const {
  if (gate_) throw start_failure{exit_reason{exit_reason::kind::failed, why}};
}

// ---- changes ------------------------------------------------------------------------------------

void memory_keeper::note_change() {
  if (!std::exchange(has_state_, true)) {
    const std::lock_guard lock{place_.mutex};
    place_.is_changed = place_.is_taken;
  }
  report_change();
  is_change_known_ = true;
}

void memory_keeper::on_erase() {
  if (!std::exchange(has_state_, false)) return;
  own_->preserved = nullptr;
  is_change_known_ = false;
  report_change();
  const std::lock_guard lock{place_.mutex};
  place_.is_changed = false;
}

void memory_keeper::report_change() noexcept {
  if (place_.has_checkpoints && place_.is_taken && !std::exchange(is_reported_, true))
    place_.post_to_group([](auto& states, auto& place) { states.on_changed(place); });
}

void memory_keeper::on_timers_changed() noexcept {
  if (has_state_ && here_.state() != cell_state::starting) report_change();
}

// ---- checkpoints and the end --------------------------------------------------------------------

bool memory_keeper::save_between_turns(saver save) {
  saver_ = std::move(save);
  on_turn_end();
  return !saver_;
}

/// An actor that is ending may have crashed. Otherwise the group saves what it puts back.
void memory_keeper::on_turn_end() noexcept {
  if (!saver_ || here_.has_exclusive_turn() || here_.is_closing()) return;
  is_change_known_ = is_reported_ = false;
  std::exchange(saver_, nullptr)(
      {has_state_ ? state_ : nullptr, own_->preserved.get(), own_->recoveries,
       here_.has_timers() ? here_.timers().list_those_of_handlers() : std::vector<moving_timer>{}});
  // An interleaved handler that waits may still use the result of `change`.
  if (has_state_ && here_.has_turn()) note_change();
}

void memory_keeper::on_finish(bool has_failed) noexcept {
  has_failed_ = has_failed;
  if (!here_.has_timers()) return;
  std::ranges::move(here_.timers().take_those_of_handlers(), std::back_inserter(own_->timers));
}

}  // namespace coppice::detail
