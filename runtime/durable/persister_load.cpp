// SPDX-License-Identifier: BSD-3-Clause
// A durable actor and its record: loading it, encoding it, and refusing one that is unreadable.
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/reply_table_private.hpp>
#include <coppice/runtime/durable/request_kind_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <chrono>
#include <utility>

namespace coppice::detail {

namespace {

/// An unreadable record is read again after this time: another node may have replaced it.
constexpr tick read_again_ms = 1'000;
/// After this many conflicts, requests are routed again. If the key has moved, they could otherwise
/// lose to its busy owner until their deadlines. Successes do not reset the count, because a slow
/// handler's first step may always succeed.
constexpr std::uint8_t conflicts_before_rerouting = 3;

}  // namespace

result<void> persister::decode_record(const stored_record& record, const store::record& found) {
  erased_ = record.erased;
  if (erased_) return {};
  if (removed_fields removed; !found.rows.empty() && read_value(found.rows.front().value, removed))
    if (std::string why = removed.reuse({record.shape, record.names}, state_.own); !why.empty())
      return error{errc::invalid, std::move(why)};
  auto preserved = decode_state(record, state_);
  if (!preserved) return preserved.error();
  preserved_ = std::move(*preserved);
  return {};
}

/// Releases or replays what the last incarnation has left.
void persister::resolve_last_commit(const commit_log* log, std::uint64_t version) {
  using enum commit_log::verdict;
  auto verdict = place_->log.judge(log, std::chrono::milliseconds{here_.now() - place_->sent_at});
  if (!identifies_commits())
    verdict =
        version != place_->sent_on && (version != 0 || place_->deleted) ? written : not_written;
  if (verdict == written) place_->sent.release_all();
  if (verdict == unknown) place_->abandon_sent(here_);
  place_->replay(here_);
  place_->returns_replay = place_->conflicts >= conflicts_before_rerouting;
  if (place_->returns_replay) {
    place_->conflicts = 0;
    context_.has_lost_conflicts = true;
  }
  place_->sent = {};
  place_->log = {};
}

task<> persister::load() {
  for (std::optional<store::look> question = first_read(); question;) {
    const bool has_survey = question->keys_only;
    auto asked = detail_asked::make(here_, detail_ref::get(store_address()), std::move(*question),
                                    longest_wait.count());
    auto found = co_await asked;
    std::vector<store::piece> surveyed;
    if (has_survey) surveyed.swap(found.value().rows);
    question = take_record(found.value());
    if (has_survey && !question) on_survey(surveyed);  // it must not be older than the record
  }
}

std::optional<store::look> persister::take_record(const store::record& found) {
  update_sharing();
  registry_.background->note_request(here_.now());
  if (place_->rows && !place_->sent.empty())
    if (auto mark =
            marks_.on_inherited_commit(*place_->rows, {here_.now(), shared_}, place_->sent_at)) {
      detail_ref::get(place_->at)->send(new event_node<store::change>(std::move(*mark)));
      return store::look{record()};  // the read follows the mark
    }
  last_request_at_ = here_.now();
  const auto record = parse_record(found.value, dedup_);
  if (record && !record->erased && !std::exchange(has_read_catalog_, true) &&
      has_renamed_fields({record->shape, record->names}, state_.own)) {
    dedup_ = {};
    const std::string removed = removed_fields_key(group_id());
    return store::look{place_->record, 1, removed, removed + '\0'};
  }
  dedup_.checkpoint.clear();  // the class may have been an `in_memory` one
  resolve_last_commit(record ? &dedup_.commits : nullptr, found.version);
  if (const result<void> decoded = record ? decode_record(*record, found) : record.error();
      !decoded) {
    unreadable_ =
        make_cause("the record of '" + key() + "' cannot be read: " + decoded.error().why()->what,
                   here_.path());
    if (!std::exchange(place_->reported, true) && listens(here_, log_level::error))
      log(here_, log_level::error, unreadable_->what, {});
    registry_.note_unreadable(here_.home(), std::string{group_id()},
                              {key(), unreadable_->what, here_.now()});
    return std::nullopt;
  }
  if (state_.allows_stale_reads) committed_ = found.value;
  load_rows();
  commits_.on_loaded(found.version);
  record_has_replies_ = dedup_.has_answers();
  is_record_listed_ = dedup_.replies.listed_at != 0;
  record_bytes_ = found.value.size();
  return std::nullopt;
}

void persister::load_committed() {
  if (const auto decoded = decode_state_again(committed_, state_); !decoded)
    throw bad_result{error{errc::invalid, decoded.error().why()->what, here_.path()}};
}

dispatch_result persister::refuse_unreadable(node* x) {
  if (!x->type->counted()) return dispatch_result::done;
  if (here_.now() - last_request_at_ > read_again_ms) {
    here_.detach_in_hand();
    place_->unsent.add(new deferred_event{here_.home(), x});
    here_.kill(exit_reason{exit_reason::kind::renewed, unreadable_});
    return dispatch_result::kept;
  }
  if (!has_caller(*x)) {
    here_.home().dead(dead_letter_reason::stopped, *x, &here_);
    return dispatch_result::done;
  }
  // A queued message waits for a build that can read the record, and uses no attempt.
  request* const r = here_.detach_in_hand();
  answer_failed(r, is_delivery(classify_request(*r)) ? errc::later : errc::invalid, unreadable_);
  return dispatch_result::kept;
}

dispatch_result persister::on_record_changed() {
  if (unreadable_) {
    here_.kill(exit_reason{exit_reason::kind::renewed, unreadable_});
    return dispatch_result::done;
  }
  commits_.on_shared();
  begin(false);
  defer(new deferred_check);
  end(nullptr);
  return dispatch_result::done;
}

bool persister::is_deletable() const noexcept {
  return !dedup_.outlives_state() && dedup_.commits.has_only(registry_.writer_id);
}

result<std::string> persister::encoded() {
  const bool current = source_ == source::current;
  record_content content{.preserved = (current ? preserved_ : preserved_before_turn_).get(),
                         .encoded_state = current ? nullptr : &state_before_turn_};
  if (!writes_state()) {
    // The commit of an erase leaves a tombstone, which shows that it was written.
    if (!rows_.has_staged_rows() && is_deletable() &&
        (commits_.is_cleaning_up() || !identifies_commits()))
      return std::string{};
    // A tombstone expires after a day, and with it the knowledge of what has been applied.
    const bool may_expire = place_->scope == consumer_scope::one_key &&
                            !dedup_.has_unacknowledged() && dedup_.outbox.reminders.empty();
    content.what = may_expire ? record_content::kind::tombstone : record_content::kind::erased;
  } else if (!is_partition_) {  // the state of a partition is the runtime's own
    will_store(group_id(), {data_role::state, &state_.own});
  }
  return encode_record(dedup_, state_, content, buffer_);
}

}  // namespace coppice::detail
