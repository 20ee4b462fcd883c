// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/detail/partition.hpp>
#include <coppice/runtime/queue/failed_messages_private.hpp>
#include <coppice/runtime/queue/message_content_private.hpp>
#include <coppice/runtime/queue/partition_policy_private.hpp>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Definitions shared by the source files of `partition`.
namespace coppice::detail {

/// An event in flight: it has been read, and has no outcome yet.
struct partition::pending_delivery : waiting {
  pending_delivery(partition& of, std::uint64_t n, bool is_probe) noexcept
      : home(of), number(n), probe(is_probe) {
    resume = [](waiting& w) {
      auto& self = static_cast<pending_delivery&>(w);
      self.home.answered(self);
    };
    discard = [](waiting& w) noexcept { delete static_cast<pending_delivery*>(&w); };
  }
  ~pending_delivery() { drop_answer(*this); }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  /// Whether it has failed only because a newer process runs as this node.
  bool is_for_successor(errc code, const cause_ptr& why) const;
  /// Ends the delivery without recording its failure, and retries it later.
  void leave_to_successor(const std::string& why) const;
  bool is_activity() const noexcept {
    return !what.event.caller.empty() && home.policy_->results();
  }

  // Each of these returns whether it has ended the delivery before it was sent.
  /// `now`: in milliseconds since 1970.
  bool expire(std::int64_t now);
  bool give_up_as_poison();
  /// Schedules an activity like a retry if it repeats one that has just failed.
  bool delay_restart();

  partition& home;
  const std::uint64_t number;
  const bool probe;
  block_log::taken what;
  retry_record past;
  std::uint64_t builds = 0;  ///< the `serving_builds::id` at its start
  std::int64_t early_by = 0;  ///< see `reminder_timing`
  attempt_timer timer;
  partition_policy::routing route;
  std::uint64_t follows = 0, follower = 0;  ///< its neighbours in a run; 0: there is none
  bool follows_failure = false;  ///< its predecessor in the run has failed
  bool has_permit = true;  ///< false: an operator has taken the message out of the schedule
  bool is_stalled = false;  ///< it has given up its permit
  std::uint32_t consumer_shard = 0;  ///< as a bit of `shard_set::stalled`; 0: it is unknown
  std::string consumer_key;  ///< set if `consumer_shard` is
  std::size_t slot = 0;  ///< in `in_flight_`
};

/// Waits for an attempt that has timed out, while its message is retried or is a dead letter.
class partition::late_listener final : public late_reply {
 public:
  explicit late_listener(const pending_delivery& p)
      : late_reply(p, p.timer, 0), home(p.home), number(p.number), receiver(p.route.receiver) {
    resume = [](waiting& w) {
      auto& self = static_cast<late_listener&>(w);
      self.home.on_late_reply(self);
    };
  }

  partition& home;
  const std::uint64_t number, receiver;
};

template <class F>
void partition::in_turn(F f) {
  if (record_.in_turn()) return f();
  record_.begin(false);
  f();
  record_.end(nullptr);
}

template <class Request, class F>
void partition::ask_store(const store::address& at, Request what, F then, bool after_commit) {
  struct deferring_asker {
    partition& owner_partition;
    bool defers;
    void ask(cell* to, request* x, waiting& w, std::int64_t ms) {
      if (!defers) return owner_partition.here_.ask(to, x, w, ms);
      if (request* const ready = owner_partition.here_.prepare_ask(to, x, w, ms))
        owner_partition.hold(new deferred_send{cell_ptr{to}, ready});
    }
  } asker{*this, after_commit};
  detail_asked::make(asker, detail_ref::get(at), std::move(what),
                     std::numeric_limits<std::int64_t>::max())
      .then([this, then = std::move(then)](const result<typename Request::reply>& outcome) {
        in_turn([&] {
          then(outcome);
          dispatch();
        });
      });
}

template <class T>
void partition::write(std::string key, const T& what) {
  change_row({std::move(key), row_value(what)});
}

}  // namespace coppice::detail
