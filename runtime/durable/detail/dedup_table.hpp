// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/envelope.hpp>
#include <coppice/runtime/durable/detail/collection_ledger.hpp>
#include <coppice/runtime/durable/detail/commit_log.hpp>
#include <coppice/runtime/durable/detail/delivery_log.hpp>
#include <coppice/runtime/durable/detail/derived_keys.hpp>
#include <coppice/runtime/durable/detail/outbox_ledger.hpp>
#include <coppice/runtime/durable/detail/recent_replies.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// The deduplication table of a record that several nodes use. For each node it holds the last
/// executed request and the replies that may have been lost in flight. It is committed with the
/// state, so a reader of the record can tell which requests the state includes.
class dedup_table {
 public:
  enum class known : std::uint8_t {
    nothing,  ///< not executed
    answered,  ///< executed; `answer` returns its outcome
    no_change,  ///< executed without a change; it may be replayed if it again changes nothing
    overtaken,  ///< its reply was not kept, and a later request of its node has been executed
    over  ///< the sender no longer waits for the reply
  };

  /// False if a request could overtake a read that an earlier incarnation answered without storing
  /// the reply. If that reply were lost, a retry of the read would see later changes. Behind an
  /// unanswered one-way message, which may be dropped or held, it is false after any gap. The
  /// node must send the request again once it has the earlier replies.
  bool is_in_sequence(const call_mark& which);
  /// One node's requests for one key are executed in the order of their ids.
  known look_up(const call_mark& which);
  /// The stored reply that the last `look_up` found.
  const std::vector<std::byte>& answer() const noexcept { return *answer_; }
  /// Whether there is room for the reply to a new request. If not, the node sends it again, which
  /// acknowledges earlier replies; its later requests are refused until then.
  bool admits(const call_mark& which);
  /// A long reply that changed nothing is written only when the same node makes a change.
  void executed(const call_mark& which, std::vector<std::byte> outcome, bool changed);

  /// Whether a queue's delivery is to be handled.
  delivery_verdict judge(const call_mark& delivery, consumer_scope scope);
  /// False also if the partition has reported the message as settled since.
  bool has_applied(std::string_view partition, std::uint64_t number);
  /// `overran`: its attempt has timed out, so the partition does not know that it was applied.
  void delivered(const call_mark& delivery, bool overran);
  bool has_deliveries() const noexcept;
  /// Whether an applied message may be a dead letter, which can be retried days later.
  bool has_unacknowledged() const noexcept;

  bool has_answers() const noexcept { return bytes_ > 0; }
  /// Raises `oldest` past the one-way messages. Without its answer, a late copy would count as new.
  void forget_answers();

  /// Whether the record is needed even without a state.
  bool outlives_state() const noexcept {
    return has_deliveries() || outbox.counter != 0 || !requests.empty();
  }

  /// `names`: the hashes of the state's field names. They are kept in an entry without a node,
  /// because that is the one place in a record where older releases skip them.
  void write(writer& to, std::string_view names) const;
  /// `attachment`: see `join_versions`.
  bool read(reader& from, std::string& names, std::vector<std::byte>* attachment = nullptr);

  /// Stored as entries whose names begin with `#`, which older releases preserve.
  outbox_ledger outbox;
  /// Stored as entries named `@`, which older releases preserve.
  commit_log commits;
  collection_ledger collections;
  /// Stored as entries whose names begin with `?`.
  saved_counts_by_origin requests;
  /// Stored in front of the record, by `encode_record`.
  recent_replies replies;
  /// The `memory_header` of an `in_memory` actor. Stored as the entry `!`.
  std::string checkpoint;
  /// Of a journal's entry, which is stored like a record. In milliseconds since 1970.
  std::int64_t appended_at = 0;

 private:
  // These are stored in records: fields may only be appended.
  struct outcome {
    std::uint64_t number = 0;
    std::vector<std::byte> bytes;
  };
  struct entry {
    std::string node;  ///< or a queue's partition, whose name has a slash
    std::uint64_t last = 0;  ///< the id of the last executed request
    std::uint64_t oldest = 0;  ///< the id of the oldest request that the node still waits for
    std::uint64_t commit = 0;  ///< of a node: its last commit, if it runs an older release
    std::vector<outcome> answers{};
    std::string names{};
    std::optional<delivery_log>
        log{};  ///< of a partition; none: only `last` is known to be applied
  };
  struct caller : entry {
    std::size_t bytes = 0;  ///< of `answers`
    std::vector<outcome> reads{};  ///< from the first long one on; empty bytes: not kept
    std::uint64_t refused = 0;  ///< the first request that was not admitted; 0: none
    bool in_sequence = false;  ///< this incarnation has seen every request that the record lacks
  };

  void keep(caller& c, outcome reply);
  caller& of(std::string_view node);

  std::vector<caller> all_;
  std::size_t bytes_ = 0;  ///< of the answers
  const std::vector<std::byte>* answer_ = nullptr;
};

}  // namespace coppice::detail
