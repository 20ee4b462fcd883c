// SPDX-License-Identifier: BSD-3-Clause
// A partition's dead letters: how they are made, retried and deleted.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

void partition::make_dead_letter(pending_delivery& p, errc code, bool begun, std::string why) {
  store_letter(p.number, p, code, begun, std::move(why));
  finish(p);
  limit_letters();
}

/// A partition that is within its share keeps its letters, however many the others have.
void partition::limit_letters() {
  const bool is_full = limiter_->dead_letters > limiter_->spec.most;
  if ((is_full || !context_of(here_).rules.evict_only_when_full) &&
      letters_.size() > limiter_->spec.most / queue_lanes)
    delete_letter(letters_.first(),
                  "there are more dead letters than the queue's `capacity` (`most`)");
}

void partition::store_letter(std::uint64_t number, const pending_delivery& p, errc code, bool begun,
                             std::string why) {
  const std::int64_t now = wall_now();
  retry_record past{.causes = p.past.causes};
  add_cause(past, {now, 1, static_cast<std::uint8_t>(code), begun, std::move(why)});
  block_writer own;
  own.add(p.what.event);
  const std::uint32_t tries = p.past.tries + (begun || code == errc::failed);
  dead_event l{{number, ms_of(p.what.event.born), now, tries, std::move(past.causes)}, own.take()};
  const trace_scope for_the_log{p.what.event.trace.empty() ? owned_span{}
                                                           : trace_origin(p.what.event)};
  log(actor_, log_level::warning, "an event is no longer retried: it is a dead letter",
      {{"queue", limiter_->spec.id},
       {"number", letter_number(number, names_.index())},
       {"why", l.what.causes.back().why}});
  touch();
  write(names_.letter_key(number, seconds_of(now)), l);
  letters_.add(number, seconds_of(now));
  if (!ledger_.origin_of(number)) {
    const letter_origin origin{number, p.what.event.key};
    ledger_.track(number, origin);
    write(names_.row_key('o', number), origin);
  }
  ++limiter_->dead_letters;
}

/// The message will not be delivered under this number again.
void partition::settle_permanently(std::uint64_t number, std::uint64_t receiver) {
  if (ledger_.origin_of(number)) erase(names_.row_key('o', number));
  ledger_.settle(number, receiver);
}

void partition::remove_letter(std::uint64_t number) {
  touch();
  erase(names_.letter_key(number, letters_.remove(number)));
  settle_permanently(number);
  --limiter_->dead_letters;
}

void partition::delete_letter(std::uint64_t number, const char* why) {
  log(actor_, log_level::warning, "a dead letter is deleted",
      {{"queue", limiter_->spec.id},
       {"number", letter_number(number, names_.index())},
       {"why", why}});
  limiter_->deleted.add(1);
  settle_position(number);
  remove_letter(number);
}

/// Succeeds even if the queue is full: the message was acknowledged, and needs no additional space.
bool partition::requeue_letter(dead_event& letter) {
  const std::uint64_t dead = letter.what.number;
  event_row e;
  block_reader from{std::make_shared<const std::string>(std::move(letter.event))};
  if (!letters_.contains(dead) || !from.next(e)) return false;
  std::optional<letter_origin> origin;
  if (const letter_origin* const known = ledger_.origin_of(dead)) origin = *known;
  remove_letter(dead);
  ++limiter_->messages;
  const std::uint64_t number = append(e.key, e.shape, e.body, e.trace);
  if (origin) {
    ledger_.track(number, *origin);
    write(names_.row_key('o', number), *origin);
  }
  return true;
}

bool partition::drop_some(const queue_call& c, queue_report& to) {
  if (c.what != queue_call::verb::drop) return false;
  for (std::size_t n = 0; n < dead_letter_index::deletions_per_commit; ++n, ++to.changed) {
    if (c.number == 0 ? letters_.empty() : !letters_.contains(c.number)) return false;
    delete_letter(c.number == 0 ? letters_.first() : c.number, "`coppice queue drop`");
  }
  return true;
}

void partition::expire_letters() {
  if (here_.now() < letters_.next_expiry()) return;
  const std::int64_t oldest = wall_now() - limiter_->spec.life.count();
  if (!may_expire(here_.home()) && context_of(here_).rules.check_clock_for_letters)
    return letters_.postpone_expiry(here_.now());
  for (const std::uint64_t number : letters_.select_expired(oldest, here_.now()))
    delete_letter(number, "the dead letter is older than the queue's time to live");
}

}  // namespace coppice::detail
