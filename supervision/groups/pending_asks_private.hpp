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

/// The asks of a keyed group that are in flight to the nodes that serve their keys. Those for one
/// key are all at one node at a time, so that they keep their order; and each has a number, by
/// which that node knows one that arrives twice.
namespace coppice::detail {

class pending_asks_by_key {
 public:
  /// What is open for one key.
  struct line {
    std::uint32_t users = 0;
    std::size_t at = 0;  ///< the place of those that are away
    std::uint32_t away = 0;
    std::vector<std::uint64_t> open;  ///< numbers that an answer is waited for, ascending
    bool broken = false;  ///< one has come back: the others do first, or are answered
    std::uint32_t waiting = 0;  ///< the group's own: asks that it could not send yet
  };
  using entry = std::unordered_map<std::string, line>::value_type;

  /// Whether anything is open for the key.
  bool has(const std::string& key) const;

 private:
  friend class pending_ask;
  mutable std::mutex guard_;
  std::unordered_map<std::string, line> lines_;
};

/// One ask, from when it is taken until it is answered. One thread at a time.
class pending_ask {
 public:
  /// `order`: rises from ask to ask. `delivery`: the mark that it comes with, if any.
  pending_ask(std::shared_ptr<pending_asks_by_key> book, std::string key, std::uint64_t order,
              std::string_view from, const call_mark* delivery = nullptr);
  ~pending_ask();
  pending_ask(const pending_ask&) = delete;
  pending_ask& operator=(const pending_ask&) = delete;

  const std::string& key() const noexcept { return at_->first; }
  std::uint64_t order() const noexcept { return order_; }
  const call_mark& mark() const noexcept { return mark_; }
  std::uint32_t& waiting() const noexcept { return at_->second.waiting; }

  /// False: others for the key have to be answered or to come back first.
  bool may_go_to(std::size_t place) const;
  bool has_number() const noexcept { return mark_.number != 0; }
  /// The receiver has to be told the key.
  void tells_key() noexcept { mark_.key = key(); }
  /// It may have been executed.
  bool is_uncertain() const noexcept { return uncertain_; }
  /// When it came back last its node was lost with it.
  bool was_lost() const noexcept { return lost_; }
  /// That node is not there.
  bool found_nobody() const noexcept { return lost_ || refused_ == errc::unreachable; }
  /// It is sent there. `number`: for the first time.
  void goes_to(std::size_t place, std::uint64_t number);
  /// It comes back without an answer.
  void comes_back(request_stage stage, errc code);

 private:
  const std::shared_ptr<pending_asks_by_key> book_;
  pending_asks_by_key::entry* at_;
  const std::uint64_t order_;
  const std::string lane_;
  call_mark mark_;
  bool uncertain_ = false, lost_ = false, away_ = false;
  errc refused_{};
};

}  // namespace coppice::detail
