// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/running_message.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/runtime/durable/detail/delivery_log.hpp>
#include <coppice/runtime/durable/detail/outbox_ledger.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <cstdint>
#include <memory>

namespace coppice::detail {

class persister;

/// The turns in which a durable actor handles the messages and reminders from its group's inbox.
/// For each one, `durable_turns` calls `intercept`, `unpack`, the handler and `end`. This class
/// decodes the event and keeps it alive, and leaves commits to the persister.
class stored_turns {
 public:
  using stored_request = request_node<stored_message>;

  /// `owner` and `ledger`, which lists the actor's reminders, must outlive it.
  stored_turns(persister& owner, const outbox_ledger& ledger, consumer_scope scope) noexcept;

  /// As `persister::intercept`. Also true for a reminder that is not to fire.
  bool intercept(stored_request* x);
  /// The event in `x`, which lives until the turn ends. Empty: it cannot be read or is
  /// quarantined, and `x` is answered.
  running_message unpack(stored_request* x, const event_type& event, const schema& own);
  /// The actor does not accept the event in `x`.
  void refuse_unknown(stored_request* x);
  /// The handler has thrown. To be called in the `catch` block.
  void fail(const event_type& event);
  /// As `persister::end`.
  void end(stored_request* x, result<done> outcome);
  /// The current turn's message; null: it did not come from an inbox.
  const stored_message* current() const noexcept { return current_; }

 private:
  struct event_deleter {
    void operator()(node* x) const noexcept { destroy(x); }
  };

  bool intercept_reminder(stored_request* x);
  void cancel(stored_request* x);
  void reschedule(stored_request* x, std::int64_t early_by, std::int64_t now);
  void upgrade_reminder(stored_message& fired, const event_type& event, const schema& own);
  /// Answers `x` in a turn without a handler.
  void answer(stored_request* x, result<done> outcome);

  persister& owner_;
  const outbox_ledger& ledger_;
  const consumer_scope scope_;
  const stored_message* current_ = nullptr;
  std::unique_ptr<node, event_deleter> unpacked_;  ///< the event of the latest message
};

}  // namespace coppice::detail
