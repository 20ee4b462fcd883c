// SPDX-License-Identifier: BSD-3-Clause
// A durable actor's outbox: the rows that its messages and reminders add to its commits.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <chrono>
#include <utility>

namespace coppice::detail {

namespace {

/// Notifies the relay when its commit has ended. A commit whose outcome is unknown counts too.
class deferred_notice final : public deferred_output {
 public:
  deferred_notice(const durable_registry& registry, rows_written what) noexcept
      : registry_(registry), what_(std::move(what)) {}
  ~deferred_notice() override { registry_.tell_relay(std::move(what_)); }
  void release() noexcept override {}
  bool outlives() const noexcept override { return false; }

 private:
  const durable_registry& registry_;
  rows_written what_;
};

}  // namespace

receiver_ptr persister::own_group() const {
  return durable_registry::of(here_.home()).receiver_named(std::string{here_.parent()->id()});
}

std::int64_t persister::wall_now() const noexcept {
  return wall_time_of(here_).time_since_epoch() / std::chrono::milliseconds{1};
}

outbox_buffer& persister::outbox() {
  if (!outbox_)
    outbox_ = std::make_unique<outbox_buffer>(own_group()->backlog, record().substr(2),
                                              dedup_.outbox, context_.limits.outbox_row_bytes);
  return *outbox_;
}

/// The lowest number for the next row.
std::uint64_t persister::counter_floor() {
  const auto now = static_cast<std::uint64_t>(wall_time_of(here_).time_since_epoch() /
                                              std::chrono::microseconds{1});
  if (!context_.rules.keep_outbox_counter) dedup_.outbox.counter = 0;
  return now;
}

std::uint64_t persister::unique_number() { return outbox().next_counter(counter_floor()); }

void persister::stage_outbox() {
  if (!outbox_->has_turn_changes()) return;
  outbox_->stage_turn(counter_floor());
  if (outbox_->staged_bytes() > context_.limits.staged_outbox_bytes) commits_.on_commit_full();
}

void persister::add_outbox_to_commit() {
  if (!outbox_->has_staged_rows()) return;
  outbox_buffer::commit next = outbox_->take(counter_floor());
  for (store::piece& row : next.rows) rows_.add_to_commit(std::move(row));
  const durable_registry& registry = durable_registry::of(here_.home());
  for (rows_written& notice : next.notices) {
    if (notice.messages > 0) notice.to->count_sent(notice.messages);
    unsent_.add(new deferred_notice{registry, std::move(notice)});
  }
}

std::vector<const store::piece*> persister::uncommitted_rows(const pending_rows::query& wanted) {
  if (!context_.rules.see_uncommitted_keys) return {};
  return rows_.find(wanted);
}

void persister::hint_at_deliver(const cell& to) {
  if (std::exchange(hinted_, true) || !listens(here_, log_level::warning) ||
      !durable_registry::of(here_.home()).is_first_hint(here_.parent()->id()))
    return;
  const std::string path = to.path();
  const log_field fields[] = {{"receiver", path}};
  log(here_, log_level::warning,
      "`send` to a durable receiver is lost if the process dies; use `deliver` from "
      "<coppice/runtime/queue/outbox.hpp> if it must arrive",
      fields);
}

}  // namespace coppice::detail
