// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/retry.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

/// The requests of a keyed group that are in flight to the nodes that serve their keys. All
/// requests for one key are at one node at a time, which preserves their order. Each has an id, by
/// which that node detects duplicates.
namespace coppice::detail {

/// The delays between the attempts for one key. The maximum is also how long an unreachable node is
/// avoided.
inline constexpr retry_options routing_backoff{std::chrono::milliseconds{1},
                                               std::chrono::milliseconds{100}, 1};

class pending_asks_by_key {
 public:
  /// The pending requests for one key.
  struct key_state {
    std::uint32_t users = 0;
    std::size_t at = 0;  ///< the destination of the requests in flight
    std::uint32_t in_flight = 0;
    std::vector<std::uint64_t> open;  ///< the ids that await a reply, ascending
    std::vector<std::uint64_t> open_one_way;  ///< those of one-way messages
    bool broken = false;  ///< one has returned: the others must return or be answered first
    bool is_awaited = false;  ///< a message waits for the next reply
    std::uint32_t refusals = 0;  ///< since the last reply
    tick retry_at = 0;
    bool is_probing = false;  ///< one request was sent again, and the others wait until `retry_at`

    void end_backoff() noexcept {
      refusals = 0;
      retry_at = 0;
      is_probing = false;
    }
  };
  using entry = std::unordered_map<std::string, key_state>::value_type;

  bool keeps_order = true;  ///< see `fault_switches::one_place_at_a_time`

  /// Whether any request is pending for the key.
  bool has(const std::string& key) const;
  /// Where the key's requests are in flight; nothing if there are none.
  std::optional<std::size_t> place_of(const std::string& key) const;
  /// The keys whose waiting messages have had a reply to wait for since the last call.
  std::vector<std::string> take_answered();

 private:
  friend class pending_ask;
  mutable std::mutex mutex_;
  std::unordered_map<std::string, key_state> keys_;
  std::vector<std::string> answered_;
};

/// One request, from its acceptance until its reply. Used by one thread at a time.
class pending_ask {
 public:
  /// `order`: increases with each request. `delivery`: the request's existing mark, if any.
  pending_ask(std::shared_ptr<pending_asks_by_key> by_key, std::string key, std::uint64_t order,
              std::string_view from, const call_mark* delivery = nullptr);
  ~pending_ask();
  pending_ask(const pending_ask&) = delete;
  pending_ask& operator=(const pending_ask&) = delete;

  const std::string& key() const noexcept { return at_->first; }
  std::uint64_t order() const noexcept { return order_; }
  const call_mark& mark() const noexcept { return mark_; }

  /// False if other requests for the key must be answered or returned first.
  bool may_go_to(std::size_t place) const;
  /// False if the key has `most` requests in flight, and this one has to wait for a reply.
  bool fits_window(std::uint32_t most) const;
  /// A host has refused the request. The key's requests then wait for a backoff, and the first goes
  /// ahead alone.
  void back_off(tick now);
  /// Before this time, the request must not be sent.
  tick backoff_until() const;
  /// The key may have another host now.
  void end_backoff();
  bool has_number() const noexcept { return mark_.number != 0; }
  /// Includes the key in the mark, for the receiver.
  void tells_key() noexcept { mark_.key = key(); }
  /// Records that the request waits in the group; see `forwarding::held`.
  void note_wait() noexcept { mark_.was_held = true; }
  /// Whether the request may have been executed.
  bool is_uncertain() const noexcept { return uncertain_; }
  /// Whether an earlier attempt may have been committed. One that its actor rolled back was not.
  bool is_in_doubt() const noexcept { return in_doubt_; }
  /// Whether the request last returned because its node was lost.
  bool was_lost() const noexcept { return lost_; }
  /// Whether the node of the last attempt was lost or unreachable.
  bool found_unreachable() const noexcept { return lost_ || refused_ == errc::unreachable; }
  /// Records that the request is sent to `place`. `number`: its id, used on the first attempt only.
  void goes_to(std::size_t place, std::uint64_t number, tick now, bool is_one_way = false);
  /// Records that the request has returned unanswered.
  void comes_back(request_stage stage, errc code);
  /// The group has taken the returned request. Until then it counts as in flight, or the group
  /// could send later requests for the key ahead of it.
  void is_with_group();

 private:
  const std::shared_ptr<pending_asks_by_key> pending_;
  pending_asks_by_key::entry* at_;
  const std::uint64_t order_;
  const std::string lane_;
  call_mark mark_;
  bool uncertain_ = false, in_doubt_ = false, lost_ = false, in_flight_ = false;
  errc refused_{};
};

}  // namespace coppice::detail
