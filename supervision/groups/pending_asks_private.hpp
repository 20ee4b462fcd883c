// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

/// The requests of a keyed group that are in flight to the nodes that serve their keys. All
/// requests for one key are at one node at a time, which preserves their order. Each has an id, by
/// which that node detects duplicates.
namespace coppice::detail {

class pending_asks_by_key {
 public:
  /// The pending requests for one key.
  struct key_state {
    std::uint32_t users = 0;
    std::size_t at = 0;  ///< the destination of the requests in flight
    std::uint32_t in_flight = 0;
    std::vector<std::uint64_t> open;  ///< the ids that await a reply, ascending
    bool broken = false;  ///< one has returned: the others must return or be answered first
    std::uint32_t waiting = 0;  ///< messages not sent yet; only the group uses this
  };
  using entry = std::unordered_map<std::string, key_state>::value_type;

  /// Whether any request is pending for the key.
  bool has(const std::string& key) const;
  /// Whether a message for the key has not been sent yet. Only for the group.
  bool is_waiting(const std::string& key) const;

 private:
  friend class pending_ask;
  mutable std::mutex mutex_;
  std::unordered_map<std::string, key_state> keys_;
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
  std::uint32_t& waiting() const noexcept { return at_->second.waiting; }

  /// False if other requests for the key must be answered or returned first.
  bool may_go_to(std::size_t place) const;
  /// Like `may_go_to`, but does not wait for other requests at `place`, which may depend on this
  /// one. The actor's group refuses a request that overtakes another.
  bool may_be_offered_to(std::size_t place) const;
  void set_offer(bool is_offer) noexcept { mark_.is_offer = is_offer; }
  bool has_number() const noexcept { return mark_.number != 0; }
  /// Includes the key in the mark, for the receiver.
  void tells_key() noexcept { mark_.key = key(); }
  /// Whether the request may have been executed.
  bool is_uncertain() const noexcept { return uncertain_; }
  /// Whether an earlier attempt may have been committed. One that its actor rolled back was not.
  bool is_in_doubt() const noexcept { return in_doubt_; }
  /// Whether the request last returned because its node was lost.
  bool was_lost() const noexcept { return lost_; }
  /// Whether the node of the last attempt was lost or unreachable.
  bool found_unreachable() const noexcept { return lost_ || refused_ == errc::unreachable; }
  /// Records that the request is sent to `place`. `number`: its id, used on the first attempt only.
  void goes_to(std::size_t place, std::uint64_t number);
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
