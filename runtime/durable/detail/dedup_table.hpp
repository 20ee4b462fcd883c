// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/envelope.hpp>
#include <coppice/runtime/durable/detail/delivery_log.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// What a record knows of those who use it from several nodes: of each node which of its asks was
/// executed last, with the answers that may have been lost in flight, and its last commit. It is
/// written together with the state, so that a reader of the record can tell what it holds.
class dedup_table {
 public:
  enum class known : std::uint8_t {
    nothing,  ///< it has not been executed
    answered,  ///< it has, and `answer` is its outcome
    no_change,  ///< it has, and had changed nothing: it may be handled again, as long as that is so
    overtaken,  ///< its reply was not kept, and a later request of its node has been executed
    over  ///< nobody waits for its answer any more
  };

  /// False if a request could overtake a read that an earlier incarnation answered without storing
  /// the reply. If that reply were lost, a retry of the read would see later changes. The node must
  /// send the request again once it has the earlier replies.
  bool is_in_sequence(const call_mark& which);
  /// Asks of one node for one key are executed in the order of their numbers.
  known look_up(const call_mark& which);
  /// Of the one that was looked up last.
  const std::vector<std::byte>& answer() const noexcept { return *answer_; }
  /// Whether there is room for the reply to a new request. If not, the node sends it again, which
  /// acknowledges earlier replies; its later requests are refused until then.
  bool admits(const call_mark& which);
  /// A long reply that changed nothing is written only when the same node makes a change.
  void executed(const call_mark& which, std::vector<std::byte> outcome, bool changed);

  /// Whether a queue's delivery is to be handled.
  delivery_verdict judge(const call_mark& delivery, consumer_scope scope);
  /// `overran`: its attempt has timed out, so the partition does not know that it was applied.
  void delivered(const call_mark& delivery, bool overran);
  bool has_deliveries() const noexcept;
  /// Whether an applied message may be a dead letter, which can be retried days later.
  bool has_unacknowledged() const noexcept;

  void wrote(std::string_view node, std::uint64_t commit) { of(node).commit = commit; }
  std::uint64_t last_commit_of(std::string_view node) const;

  bool has_answers() const noexcept { return bytes_ > 0; }
  void forget_answers();

  /// `names`: the hashes of the state's field names. They are kept in an entry without a node,
  /// because that is the one place in a record where older releases skip them.
  void write(writer& to, std::string_view names) const;
  bool read(reader& from, std::string& names);

 private:
  // In records: fields may be appended.
  struct outcome {
    std::uint64_t number = 0;
    std::vector<std::byte> bytes;
  };
  struct entry {
    std::string node;  ///< or a queue's lane, whose name has a slash
    std::uint64_t last = 0;  ///< executed
    std::uint64_t oldest = 0;  ///< that it waits for
    std::uint64_t commit = 0;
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
