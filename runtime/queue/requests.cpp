// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/partition_private.hpp>

#include <utility>

namespace coppice::detail {

namespace {

constexpr std::uint32_t letters_at_once = 100;

}  // namespace

std::optional<store::look> partition::question(const queue_call& c) {
  using enum queue_call::verb;
  if (c.what == letter || (c.what == retry && c.number != 0)) {
    const std::string first = names_.row_key('d', c.number);
    return store::look{{}, 1, first + '/', first + '0'};
  }
  // A letter that fails again at once has a higher number, and is not retried a second time.
  if (c.what == letters || c.what == retry)
    return store::look{
        {}, letters_at_once, names_.prefix() + "d/", names_.row_key('d', state_.last + 1)};
  return std::nullopt;
}

std::optional<store::look> partition::read(const queue_call& c, const store::record& found,
                                           store::look last, queue_report& to) {
  using enum queue_call::verb;
  for (const store::piece& row : found.rows) {
    dead_event l;
    if (!read_value(row.value, l)) continue;
    if (c.what == retry) {
      rekey_letter(l);
      to.changed += requeue_letter(l);
      continue;
    }
    event_row e;
    if (block_reader event{std::make_shared<const std::string>(std::move(l.event))};
        c.what == letter && event.next(e))
      l.what.event = policy_->to_json(e.body);
    to.letters.push_back(std::move(l.what));
  }
  if (c.what != retry || c.number != 0 || found.rows.empty()) return std::nullopt;
  last.from = found.rows.back().key + '\0';
  return last;
}

void partition::answer(const queue_call& c, queue_report& to) {
  using enum queue_call::verb;
  if ((c.what == pause || c.what == resume) && state_.paused != (c.what == pause)) {
    record_.will_change();
    state_.paused = c.what == pause;
    early_.on_other_change();
    ++to.changed;
  }
  dispatch();
  to.waiting = schedule_.size() - schedule_.in_flight();
  to.aside = schedule_.awaiting_retry();
  to.in_hand = schedule_.in_flight();
  to.dead = letters_.size();
  if (const partition_schedule::event* const e = schedule_.oldest())
    to.oldest = std::int64_t{e->born} * 1'000;
  to.paused = state_.paused;
  to.handled = monitor_.handled();
  to.lately = monitor_.handled_recently();
}

}  // namespace coppice::detail
