// SPDX-License-Identifier: BSD-3-Clause
// A durable actor's record as bytes: loading it, encoding it, and refusing one that is unreadable.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/stored_record_private.hpp>
#include <coppice/runtime/durable/unknown_fields_private.hpp>

#include <utility>

namespace coppice::detail {

namespace {

/// Of one record. What is larger belongs into several.
constexpr std::size_t most_record_bytes = std::size_t{1} << 20;
/// As much as a record's state may take in memory.
constexpr std::size_t most_state_bytes = std::size_t{64} << 20;
/// What a record begins with. The second has a `calls` table before the state.
constexpr std::uint64_t lone_format = 1, shared_format = 2;
/// An unreadable record is read again after this time: another node may have replaced it.
constexpr tick read_again_ms = 1'000;

}  // namespace

result<stored_record> parse_record(std::string_view value, calls& table) {
  stored_record record;
  if (value.empty()) return record;
  const auto damaged = [] { return error{errc::invalid, "it is damaged"}; };
  reader from{std::as_bytes(std::span{value}), most_state_bytes};
  std::uint64_t format = 0;
  if (!from.unsigned_integer(format)) return damaged();
  if (format != lone_format && format != shared_format && format != store::husk_format)
    return error{errc::invalid,
                 "it has format " + std::to_string(format) + ": a newer build wrote it"};
  if (format != lone_format && !table.read(from, record.names)) return damaged();
  record.erased = from.at_end();
  if (!record.erased && !from.text(record.shape)) return damaged();
  record.state = from.rest();
  return record;
}

/// Returns why the record cannot be read; empty if it can.
std::string keeper::decode_record(std::string_view value) {
  if (value.empty()) return {};
  const auto record = parse_record(value, calls_);
  if (!record) return record.error().why()->what;
  gone_ = record->erased;
  if (gone_) return {};
  const stored_schema stored{record->shape, record->names};
  if (std::string why = schema_conflict(stored, state_.own); !why.empty()) return why;
  if (has_more_fields(stored.shape, state_.own.shape)) {
    auto found = unknown_fields::extract(stored, record->state, state_.own);
    if (!found) return found.error().why()->what;
    unknown_ = std::make_shared<const unknown_fields>(std::move(*found));
  }
  reader fields{record->state, most_state_bytes};
  if (state_.decode(state_.state, fields) && fields.at_end()) return {};
  return fields.failure() ? fields.failure() : "something follows it";
}

void keeper::read_confirmed() {
  reader from{std::as_bytes(std::span{on_disk_}), most_state_bytes};
  std::uint64_t format = 0;
  const bool at_shape = from.unsigned_integer(format) && (format == lone_format || from.skip());
  if (at_shape && from.skip() && !state_.decode(state_.state, from))
    throw bad_result{error{errc::invalid, from.failure(), here_.path()}};
}

bool keeper::load(const store::record& found) {
  called_at_ = here_.now();
  if (const std::string why = decode_record(found.value); !why.empty()) {
    unreadable_ = make_cause("the record of '" + key() + "' cannot be read: " + why, here_.path());
    if (!std::exchange(place_->reported, true) && listens(here_, log_level::error))
      log(here_, log_level::error, unreadable_->what, {});
    place_->replay(here_);
    return false;
  }
  if (state_.keeps_confirmed) on_disk_ = found.value;
  loaded_ = true;
  version_ = found.version;
  // Without other nodes only this actor can have changed the record.
  const bool written =
      shared_ ? place_->commit != 0 && calls_.last_commit_of(here_.home().node) == place_->commit
              : version_ != place_->sent_on;
  if (written) place_->sent.release_all();
  place_->replay(here_);
  place_->sent = {};
  keeps_answers_ = calls_.has_answers();
  return true;
}

dispatch_result keeper::refuse_unreadable(node* x) {
  if (!x->type->counted()) return dispatch_result::done;
  if (here_.now() - called_at_ > read_again_ms) {
    here_.detach_in_hand();
    place_->unsent.add(new held_event{here_.home(), x});
    here_.kill(exit_reason{exit_reason::kind::renewed, unreadable_});
    return dispatch_result::kept;
  }
  if (x->type->kind != node_kind::request) {
    here_.home().dead(dead_letter_reason::stopped, x->type->event, &here_);
    return dispatch_result::done;
  }
  // A queued message waits for a build that can read the record, and uses no attempt.
  request* const r = here_.detach_in_hand();
  const bool queued = r->mark() && !r->mark()->lane.empty();
  answer_failed(r, queued ? errc::later : errc::invalid, unreadable_);
  return dispatch_result::kept;
}

/// The fields that this build knows. False: they are nested too deeply.
bool keeper::encode_known(std::vector<std::byte>& into) const {
  writer to{into};
  state_.encode(state_.state, to);
  return to.ok();
}

/// Empty: there shall be no record. Nothing: it would be too large.
std::optional<std::string> keeper::encoded() {
  const bool erased = half_ ? before_.empty() : gone_;
  if (erased && !calls_.has_deliveries() && (tidies_ || !shared_)) return std::string{};
  const unknown_fields* const unknown = (half_ ? unknown_before_ : unknown_).get();
  const stored_schema as = erased    ? stored_schema{}
                           : unknown ? unknown->merged()
                                     : stored_schema{state_.own.shape, state_.own.names};
  bytes_.clear();
  writer to{bytes_};
  // A tombstone expires after a day, and with it the knowledge of what has been applied.
  const bool tombstone =
      erased && place_->scope == consumer_scope::one_key && !calls_.has_unacknowledged();
  to.unsigned_integer(tombstone ? store::husk_format : shared_format);
  calls_.write(to, as.names);
  const std::size_t others = bytes_.size();
  if (!erased) {
    to.text(as.shape);
    std::vector<std::byte> known;
    if (!half_ && !encode_known(unknown ? known : bytes_)) return std::nullopt;
    if (unknown) unknown->merge(half_ ? before_ : known, to);
    else if (half_) to.raw(before_);
  }
  if (bytes_.size() - others > most_record_bytes) return std::nullopt;
  return std::string{reinterpret_cast<const char*>(bytes_.data()), bytes_.size()};
}

}  // namespace coppice::detail
