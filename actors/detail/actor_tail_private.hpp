// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/rate_limit.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Follows the turns of one actor, for `coppice tail`. Records hold only the names of types and
/// codes, because the text of an error or exception may quote a field.
namespace coppice::detail {

struct tail_record {
  enum class kind : std::uint8_t { turn, exited, started };

  kind what = kind::turn;
  std::uint32_t incarnation = 0;
  std::string_view outcome{};  ///< a literal: `ok`, an error's code or the kind of an exit
  std::string event{};
  std::chrono::nanoseconds duration{};
  std::chrono::system_clock::time_point at{};  ///< its end
};

/// What one client has yet to read. Destroying it ends the tail. Thread-safe.
class actor_tail {
 public:
  /// Applies separately to turns and to the other records, so that a flood hides no restart.
  static constexpr std::uint32_t records_per_second = 100;
  static constexpr std::size_t max_unread_records = 2'000;

  struct news {
    std::vector<tail_record> records;
    std::uint64_t skipped = 0;  ///< reported at most once a second, and at the end
    bool has_ended = false;  ///< the address has ended, so nothing follows
  };

  /// Covers at least the messages that are sent from now on. `invalid`: `x` only supervises other
  /// actors or forwards to them.
  static result<std::shared_ptr<actor_tail>> open(cell& x);
  explicit actor_tail(const cell& x);

  news take();

  // For the actor:
  /// False: the record exceeds the rate, and is counted instead.
  bool admit(tail_record::kind what);
  void add(tail_record record, std::chrono::steady_clock::time_point begun);
  void end() noexcept;

  const std::string_view actor_class;
  const std::string label;  ///< when the tail was opened

 private:
  std::mutex mutex_;
  const core* home_;  ///< null after `end`, because a reply slot may outlive its system
  rate_limit turn_rate_{records_per_second}, lifecycle_rate_{records_per_second};
  std::vector<tail_record> unread_;
  std::uint64_t skipped_ = 0;
  tick report_skipped_at_ = 0;
};

/// A turn in progress, and the tails that have admitted it.
class tailed_turn {
 public:
  tailed_turn(const cell& at, const event_type& event, std::vector<std::weak_ptr<actor_tail>> to);

  /// The first failure counts. `outcome` must be a literal; an empty one is no failure.
  void fail(std::string_view outcome) noexcept {
    if (failure_.empty()) failure_ = outcome;
  }
  /// `inner_event`: the name of the event that a stored message holds; may be empty.
  void report(std::string_view inner_event = {}) const;

 private:
  const std::vector<std::weak_ptr<actor_tail>> to_;
  const event_type& event_;
  const std::uint32_t incarnation_;
  const std::chrono::steady_clock::time_point begun_;
  std::string_view failure_;
};

/// The tails of one address. Only for the thread that runs it.
class tail_list {
 public:
  /// A notice has no span that could hold its turn.
  struct open_notice {
    const node* envelope;
    std::unique_ptr<tailed_turn> tailed;
    void (*finish)(turn& t) = nullptr;  ///< the coroutine's own
  };

  void add(std::weak_ptr<actor_tail> tail);
  /// Forgets the tails without a client. False: nothing is left to do.
  bool prune() noexcept;
  /// Null: no tail admits it.
  std::unique_ptr<tailed_turn> begin_turn(const cell& at, const event_type& event);

  void begin_notice(const cell& at, const node& x);
  open_notice* find_notice(const node* x) noexcept;
  void end_notice(const node* x, std::string_view failure = {});

  void on_started(const cell& at);
  void on_exited(const cell& at, const exit_reason& why);
  void on_ended() noexcept;

 private:
  void report(const cell& at, tail_record::kind what, std::string_view outcome);

  std::vector<std::weak_ptr<actor_tail>> tails_;
  std::vector<open_notice> notices_;
};

/// Brings a tail to its cell. If the cell does not take it, its address has ended.
struct tail_node : control_node {
  explicit tail_node(std::weak_ptr<actor_tail> x) noexcept
      : control_node{control::tail}, tail(std::move(x)) {
    type = &record;
  }
  static void drop(node* x) noexcept;
  static constexpr node_type record{&drop, nullptr, node_kind::control};

  std::weak_ptr<actor_tail> tail;
};

}  // namespace coppice::detail
