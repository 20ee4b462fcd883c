// SPDX-License-Identifier: BSD-3-Clause
// The part of a durable actor's turns and commits that concerns the replies for idempotency keys.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/key_lookahead_private.hpp>
#include <coppice/runtime/durable/reply_table_private.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

/// To write a larger record again when its replies expire would cost more than their rows do.
constexpr std::size_t max_record_bytes_with_replies = std::size_t{16} << 10;

}  // namespace

reply_table::moment moment_of(const persister& actor) {
  return {actor.wall_now(), may_expire(actor.here().home())};
}

reply_table& persister::stored_replies() {
  if (!stored_replies_) stored_replies_ = std::make_unique<reply_table>(record(), dedup_.replies);
  return *stored_replies_;
}

key_lookahead* persister::lookahead() {
  if (commits_.version() == 0 || !stored_replies().has_single_rows()) lookahead_.reset();
  else if (!lookahead_ && here_.depth() > 0)
    lookahead_ = std::make_unique<key_lookahead>(registry_.lookups_ahead);
  return lookahead_.get();
}

/// An actor that is activated for a request with a key gets the survey with its record.
store::look persister::first_read() {
  const node* x = here_.peek_mailbox();
  while (x && x->type->kind == node_kind::arrival) x = x->next;
  const bool has_key = x && !is_partition_ && x->type->kind == node_kind::request &&
                       (static_cast<const request*>(x)->key ||
                        (x->type->event && here_.type().screens_itself(x->type->event)));
  store::look read = has_key ? stored_replies().survey({}).value_or(store::look{}) : store::look{};
  read.key = record();
  return read;
}

void persister::on_survey(std::span<const store::piece> rows) {
  stored_replies().on_survey(rows, wall_now() + own_group()->idempotency_ttl.count());
}

void persister::stage_replies() {
  if (stored_replies_->has_turn())
    for (store::piece& row : stored_replies_->stage_turn(moment_of(*this)))
      rows_.add_to_turn(std::move(row));
  // Without a record, no version would reveal the rows of another process.
  if (commits_.version() == 0 && commits_.is_committed() && turn_.by != trigger::start)
    stored_replies_->forget_survey();
}

/// A record without a state holds no replies, because it may be deleted before they expire.
void persister::add_replies_to_commit() {
  const bool may_stay = writes_state() && record_bytes_ <= max_record_bytes_with_replies &&
                        identifies_commits();  // see `reread_record`
  reply_table::moment now = moment_of(*this);
  if (std::ranges::any_of(dedup_.replies.all,
                          [now](const reply_entry& x) { return now.has_expired(x.expiry); }))
    now.oldest_deletable = oldest_deletable(here_.home());
  for (store::piece& row : stored_replies().before_commit(now, may_stay))
    rows_.add_to_commit(std::move(row));
}

result<std::string> persister::encoded_with_replies() {
  if (dedup_.replies.listed_at != 0 || !dedup_.replies.all.empty()) add_replies_to_commit();
  result<std::string> value = encoded();
  if (value) record_bytes_ = value->size();
  if (record_bytes_ <= max_record_bytes_with_replies || dedup_.replies.listed_at == 0) return value;
  add_replies_to_commit();  // the record has just grown
  return encoded();
}

/// The sweeper removes the expired replies from a record, whether or not its actor is active. That
/// changes the version, and must not restart the actor.
void persister::reread_record() {
  is_rereading_ = true;
  here_.ask(detail_ref::get(place_->at), new request_node<store::look>(store::look{record()}),
            commit_, longest_wait.count());
}

void persister::on_record_reread() {
  const std::unique_ptr<request_node<store::look>> x{
      static_cast<request_node<store::look>*>(std::exchange(commit_.answer, nullptr))};
  const auto found = x->outcome();
  if (!found) return end_commit(0);
  dedup_table table;
  const auto stored = parse_record(found->value, table);
  if (!stored || stored->erased || table.replies.listed_at != 0 ||
      !dedup_.commits.has_same_commits(table.commits))
    return end_commit(0);
  is_record_listed_ = false;
  dedup_.replies.listed_at = 0;
  take_commit_back();
  commits_.on_equal_record(found->version);
  advance();
}

}  // namespace coppice::detail
