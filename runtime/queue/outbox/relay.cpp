// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/outbox/relay_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/key_sweeper_private.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/outbox/backlog_estimate_private.hpp>
#include <coppice/runtime/queue/outbox/inbox_private.hpp>
#include <coppice/runtime/queue/outbox/outbox_census_private.hpp>
#include <coppice/runtime/queue/outbox/outbox_polling_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace coppice::detail {

struct outbox_poll_due {};
struct backlog_refresh_due {};
struct clock_check_due {};

/// Notifications are hints: a poll finds whatever they miss.
class outbox_relay final : public actor<receiver_declared, rows_written, outbox_poll_due,
                                        backlog_refresh_due, clock_check_due, ended> {
 public:
  void on(const receiver_declared& event) {
    route& r = route_of(event.which->backlog);
    r.declared = event.which;
    r.adopter = r.declared->has_inbox() ? cell_ptr{} : r.declared->address;
    r.is_unchecked = true;
    store_ = r.declared->at;
    poll_soon(milliseconds{0});
    watch_clock();
  }

  void on(const rows_written& event) {
    route& r = route_of(event.to);
    if (event.due != 0) watch_clock();
    // A distant reminder needs the inbox too, which checks that no wrong clock has scheduled it.
    if (r.adopter && event.due > wall_now() + reminder_horizon(nodes())) return;
    r.estimate.on_rows(event.partition, event.messages);
    notify(r);
  }

  void on(const outbox_poll_due&) {
    next_poll_.reset();
    if (std::exchange(is_polling_, true)) {
      polls_again_ = true;
      return;
    }
    for (auto& [id, r] : routes_) r.estimate.begin_scan();
    census_.begin_pass();
    continue_census();
    check_groups();
  }

  /// Senders are refused on the basis of old sizes, so these are kept fresh near the limit.
  void on(const backlog_refresh_due&) {
    is_refresh_set_ = false;
    for (auto& [id, r] : routes_) {
      if (!is_nearly_full(r)) continue;
      r.estimate.refresh();
      notify(r);
      poll_soon(milliseconds{0});
    }
  }

  /// Reminders may have become due if the wall clock was set.
  void on(const clock_check_due&) {
    const std::int64_t offset = wall_now() - cell_->now();
    if (std::abs(offset - clock_offset_) > first_clock_check.count()) {
      clock_offset_ = offset;
      poll_soon(milliseconds{0});
    }
    clock_check_ = std::min(2 * clock_check_, longest_clock_check);
    send_after("clock", clock_check_, clock_check_due{});
  }

  /// An inbox ends with its supervisor's incarnation.
  void on(const ended& event) {
    for (auto& [id, r] : routes_) {
      if (!event.gone || r.inbox != event.number) continue;
      r.inbox = 0;
      r.adopter = {};
      r.is_unchecked = true;
      poll_soon(retry_delay);
    }
  }

 private:
  struct route {
    std::shared_ptr<receiver_backlog> backlog;
    receiver_ptr declared{};  ///< null: this node's tree does not have the receiver
    cell_ptr adopter{};  ///< the group of partitions; null: the inbox has not been added
    std::uint64_t inbox = 0;  ///< the number of its supervisor's address
    bool is_adding = false, has_failed = false;
    bool is_unchecked = false;  ///< the next poll checks whether it needs its inbox
    bool is_full = false;  ///< as last logged
    bool has_rows = false;  ///< at the last poll
    backlog_estimate estimate{};
  };

  static constexpr milliseconds notification_timeout{2'000}, refresh_interval{500},
      retry_delay{1'000}, first_clock_check{1'000}, longest_clock_check{60'000};

  /// A second process of a one-node service writes rows without notifying this one, as a peer may.
  std::size_t nodes() const {
    const bool is_shared = durable_registry::has_other_writers(cell_->home());
    return std::max<std::size_t>(context_of(*cell_).nodes, is_shared ? 2 : 1);
  }
  std::int64_t wall_now() const { return wall_time(*this).time_since_epoch() / milliseconds{1}; }
  route& route_of(const std::shared_ptr<receiver_backlog>& backlog) {
    return routes_.try_emplace(backlog->id, route{backlog}).first->second;
  }
  template <class F>
  void read(store::look question, F then) {
    ask(store_, std::move(question), longest_wait).then(std::move(then));  // waits out an outage
  }

  // ---- notifications ----------------------------------------------------------------------------

  void notify(route& r) {
    if (!r.adopter) return add_inbox(r);
    const auto to = detail_ref::make<ref<adopt_rows>>(r.adopter.get());
    const std::uint32_t partitions =
        r.declared->what == receiver::kind::queue ? queue_lanes : inbox_partitions;
    for (std::uint32_t i = 0; i < partitions; ++i) {
      if (!r.estimate.begin_notification(i)) continue;
      ask(to, adopt_rows{i}, notification_timeout)
          .then([this, &r, i](const result<partition_backlog>& reply) {
            publish(r, r.estimate.on_reply(i, reply ? &*reply : nullptr));
            if (reply) notify(r);
            else poll_soon(retry_delay);
          });
    }
  }

  static bool is_nearly_full(const route& r) {
    const std::uint64_t most = r.backlog->limit;
    return most > 0 && r.backlog->size() >= most / 2;
  }

  /// `covered`: messages that are no longer unreported.
  void publish(route& r, std::uint64_t covered) {
    r.backlog->reported = r.estimate.reported(r.backlog->limit);
    r.backlog->unreported -= covered;
    log_fullness(r);
    if (is_nearly_full(r) && !std::exchange(is_refresh_set_, true))
      send_after(refresh_interval, backlog_refresh_due{});
  }

  void log_fullness(route& r) {
    const std::uint64_t most = r.backlog->limit;
    if (most > 0 && r.backlog->size() >= most && !std::exchange(r.is_full, true))
      log(*this, log_level::warning,
          "a backlog is full, so its senders are refused with `limit`: see `coppice queue` and "
          "`coppice topic`",
          {{"receiver", r.backlog->id}, {"most", most}});
    if (!is_nearly_full(r) && std::exchange(r.is_full, false))
      log(*this, "a backlog that was full is less than half full again",
          {{"receiver", r.backlog->id}});
  }

  void add_inbox(route& r) {
    if (!r.declared || r.declared->address->state() == cell_state::ended ||
        std::exchange(r.is_adding, true))
      return;
    const auto parent = detail_ref::make<supervisor_ref>(r.declared->address->parent());
    ask(parent, start_inbox(r.declared), longest_wait)
        .then([this, &r](const result<child_address>& started) {
          r.is_adding = false;
          if (started) {
            r.inbox = started->address.number();
            watch(started->address);
          } else if (started.error().code() != errc::already_started || r.inbox == 0) {
            return inbox_has_failed(r, started.error());
          }
          r.has_failed = false;
          r.adopter = queue_registry::of(cell_->home()).find(r.declared->queue.id);
          if (r.adopter) notify(r);
        });
  }

  void inbox_has_failed(route& r, const error& why) {
    r.is_unchecked = true;
    poll_soon(retry_delay);
    const bool is_transient = why.not_executed() || why.code() == errc::crashed;
    if (!is_transient && !std::exchange(r.has_failed, true))
      log(*this, log_level::error, "the inbox cannot be added, so its messages and reminders wait",
          {{"inbox", r.declared->queue.id}, {"why", why}});
  }

  // ---- polling ----------------------------------------------------------------------------------

  void poll_soon(milliseconds delay) {
    const tick then = cell_->now() + delay.count();
    if (next_poll_ && *next_poll_ <= then) return;
    next_poll_ = then;
    send_after("poll", delay, outbox_poll_due{});
  }

  /// Only a node without peers polls so rarely that it needs this. The checks slow down, so that a
  /// test can let years of virtual time pass.
  void watch_clock() {
    if (nodes() > 1 || clock_check_ == first_clock_check) return;
    if (clock_check_ == milliseconds{0}) clock_offset_ = wall_now() - cell_->now();
    send_after("clock", clock_check_ = first_clock_check, clock_check_due{});
  }

  void continue_census() {
    auto question = census_.question();
    if (!question) return end_poll(true);
    read(std::move(*question), [this](const result<store::record>& page) {
      if (!page) return end_poll(false);
      census_.take(*page);
      continue_census();
    });
  }

  void end_poll(bool is_complete) {
    if (is_complete) apply_census();
    else poll_soon(retry_delay);
    is_polling_ = false;
    if (std::exchange(polls_again_, false)) poll_soon(milliseconds{0});
    else if (context_of(*cell_).rules.poll_outbox)
      poll_soon(milliseconds{outbox_poll_interval(nodes())});
  }

  void apply_census() {
    std::map<std::string, std::uint64_t> messages;
    for (const auto& [prefix, rows] : census_.found()) {
      if (rows.partition >= queue_lanes) continue;
      messages[rows.receiver] += rows.messages;
      route_of(durable_registry::of(cell_->home()).backlog_of(cell_->home(), rows.receiver))
          .estimate.on_rows(rows.partition, 0);
    }
    for (auto& [id, r] : routes_) {
      const std::uint64_t waiting = messages[id];
      if (std::exchange(r.has_rows, waiting > 0) || waiting > 0) r.backlog->show_waiting(waiting);
      publish(r, r.estimate.end_scan(waiting));
      if (waiting > 0) notify(r);
    }
  }

  /// Looks for reminders that are due soon, and for inboxes that other processes have used.
  void check_groups() {
    const std::size_t round = polls_per_round(nodes());
    std::size_t turn = ++polls_;
    for (auto& [id, r] : routes_) {
      if (!r.declared || !r.declared->has_inbox()) continue;
      const bool has_turn = ++turn % round == 0;
      if (!std::exchange(r.is_unchecked, false) && !has_turn && !r.adopter) continue;
      if (!r.adopter) check_records(r);
      if (r.declared->what == receiver::kind::keyed ||
          r.declared->what == receiver::kind::singleton)
        check_reminders(r);
    }
  }

  void check_records(route& r) {
    // A program may have a group of its own with the inbox's id.
    if (durable_registry::of(cell_->home()).receiver_named(r.declared->queue.id)) return;
    const std::string records = actor_record_key(r.declared->queue.id, {});
    scan_for_any(r, {{}, 1, records, end_of_prefix(records), true}, [this, &r] { notify(r); });
  }

  void check_reminders(route& r) {
    const std::string all = reminder_prefix(r.backlog->id);
    const std::string end =
        r.adopter ? key_at_time(all, wall_now() + reminder_horizon(nodes())) : end_of_prefix(all);
    scan_for_any(r, {{}, 1, all, end, true}, [this, &r] {
      r.estimate.on_rows(reminder_partition, 0);
      notify(r);
    });
  }

  template <class F>
  void scan_for_any(route& r, store::look question, F if_found) {
    read(std::move(question), [this, &r, if_found](const result<store::record>& found) {
      if (found && !found->rows.empty()) if_found();
      if (found) return;
      r.is_unchecked = true;
      poll_soon(retry_delay);
    });
  }

  store::address store_;
  std::map<std::string, route> routes_;  ///< by receiver; never erased
  outbox_census census_;
  std::optional<tick> next_poll_;
  std::size_t polls_ = 0;
  milliseconds clock_check_{0};  ///< the current interval; 0: the clock is not watched
  std::int64_t clock_offset_ = 0;  ///< of the wall clock from the monotonic one
  bool is_polling_ = false, polls_again_ = false, is_refresh_set_ = false;
};

void start_outbox_relay(coppice::system& home) {
  clock_monitor::start(home);
  durable_registry& registry = durable_registry::of(core_of(home));
  registry.relay_home = &home;
  if (registry.relay) return;
  registry.relay = cell_ptr{detail_ref::get(home.spawn<outbox_relay>({.id = "coppice.outbox"}))};
  start_key_sweeper(home);
}

}  // namespace coppice::detail
