// SPDX-License-Identifier: BSD-3-Clause
// A partition's dead letters: how they are made, retried and deleted.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>

namespace coppice::detail {

namespace {

constexpr tick expiry_interval_ms = 600'000, expiry_retry_ms = 10'000;
constexpr std::size_t deletions_per_commit = 10'000;

}  // namespace

void partition::make_dead_letter(pending_delivery& p, errc code, bool begun, std::string why) {
  store_letter(p.number, p, code, begun, std::move(why));
  finish(p);
  limit_letters();
}

/// A partition that is within its share keeps its letters, however many the others have.
void partition::limit_letters() {
  if (limiter_->dead_letters > limiter_->spec.most &&
      letters_.size() > limiter_->spec.most / queue_lanes)
    delete_letter(letters_.begin(), "there are more dead letters than the queue's `most`");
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
       {"number", letter_number(number, lane_)},
       {"why", l.what.causes.back().why}});
  touch();
  write(letter_key(number, seconds_of(now)), l);
  letters_.emplace(number, seconds_of(now));
  if (!ledger_.origin_of(number)) {
    const letter_origin origin{number, p.what.event.key};
    ledger_.track(number, origin);
    write(key_of('o', number), origin);
  }
  ++limiter_->dead_letters;
}

/// The message will not be delivered under this number again.
void partition::settle_permanently(std::uint64_t number, std::uint64_t receiver) {
  if (ledger_.origin_of(number)) erase(key_of('o', number));
  ledger_.settle(number, receiver);
}

void partition::remove_letter(letter_map::iterator at) {
  touch();
  erase(letter_key(at->first, at->second));
  settle_permanently(at->first);
  letters_.erase(at);
  --limiter_->dead_letters;
}

void partition::delete_letter(letter_map::iterator at, const char* why) {
  log(actor_, log_level::warning, "a dead letter is deleted",
      {{"queue", limiter_->spec.id}, {"number", letter_number(at->first, lane_)}, {"why", why}});
  limiter_->deleted.add(1);
  settle_position(at->first);
  remove_letter(at);
}

/// Succeeds even if the queue is full: the message was acknowledged, and needs no additional space.
bool partition::requeue_letter(dead_event& letter) {
  const auto at = letters_.find(letter.what.number);
  event_row e;
  block_reader from{std::make_shared<const std::string>(std::move(letter.event))};
  if (at == letters_.end() || !from.next(e)) return false;
  std::optional<letter_origin> origin;
  if (const letter_origin* const known = ledger_.origin_of(at->first)) origin = *known;
  remove_letter(at);
  ++limiter_->messages;
  const std::uint64_t number = append(e.key, e.shape, e.body, e.trace);
  if (origin) {
    ledger_.track(number, *origin);
    write(key_of('o', number), *origin);
  }
  return true;
}

bool partition::drop_some(const queue_call& c, queue_report& to) {
  if (c.what != queue_call::verb::drop) return false;
  for (std::size_t n = 0; n < deletions_per_commit; ++n, ++to.changed) {
    const auto at = c.number == 0 ? letters_.begin() : letters_.find(c.number);
    if (at == letters_.end()) return false;
    delete_letter(at, "`coppice queue drop`");
  }
  return true;
}

void partition::expire_letters() {
  if (here_.now() < expire_at_) return;
  const std::int64_t oldest = wall_now() - limiter_->spec.life.count();
  if (!may_expire(here_.home())) {
    expire_at_ = here_.now() + expiry_retry_ms;
    return;
  }
  std::size_t deleted = 0;
  for (auto at = letters_.begin(); at != letters_.end() && deleted < deletions_per_commit;) {
    const auto letter = at++;
    if (ms_of(letter->second) >= oldest) continue;
    delete_letter(letter, "the dead letter is older than the queue's time to live (`life`)");
    ++deleted;
  }
  expire_at_ =
      here_.now() + (deleted < deletions_per_commit ? expiry_interval_ms : expiry_retry_ms);
}

}  // namespace coppice::detail
