// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/leftover_private.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/hand_over_private.hpp>
#include <coppice/supervision/groups/transfers_private.hpp>

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

namespace coppice::detail {

/// The local actors whose keys belong to other nodes: the shell around their `hand_over`s.
///
/// A *listed* actor is the key's only one, so senders are told where it is. An unlisted one is a
/// second instance beside the owner's.
class keyed_group::key_moves final : transfers::owner {
 public:
  key_moves(keyed_group& of, placement_shell& placed)
      : group_(of), placed_(placed), transfers_(*of.cell_, placed, *this, of.memory_.get()) {}

  /// Lists the key, unless it is listed already or is leaving.
  void list(const std::string& key);
  /// Its actor ends once it is idle, but not before `from`. A further call moves that time.
  void add_unlisted(const std::string& key, tick from);
  /// Unlists the key. Its actor has to go after its `shutdown` time.
  void on_duplicate(const std::string& key);
  /// All actors have to go now.
  void hurry() noexcept { is_hurried_ = true; }
  /// A pause holds `x`, or ends because it cannot.
  void on_held(const std::string& key, const node& x, bool must_end);
  /// The key's actor has ended. False: it is not moving. `left` may be null.
  bool on_ended(entry& e, leftover* left);

  /// Does what is due. `may_end`: false while a drain lets the singletons go first.
  void advance(bool may_end);
  /// When `advance` is due next; zero: never.
  tick next_due() const;

  bool empty() const noexcept { return all_.empty(); }
  bool contains(const std::string& key) const { return !all_.empty() && all_.contains(key); }
  bool is_transferring(const std::string& key) const;
  bool has_actors() const noexcept { return actors_ > 0; }
  std::size_t actors() const noexcept { return actors_; }
  void describe(group_state& into) const;

 private:
  struct move {
    hand_over stages;
    bool is_listed = false, is_held = false;  ///< the latter as in `key_listing`
    std::uint64_t held_version = 0;  ///< of the list, which all senders have to confirm
    tick from = 0, due = 0;  ///< when it may go, and when it has to; zero: no limit
    bool is_asked = false;  ///< its actor is about to tell whether it is idle
    bool must_go = false;  ///< it may have seen its stop token, so it cannot stay
    bool has_ended = false, is_killed = false;
    bool returns = false;  ///< its state was refused, so its actor starts here again
    std::uint64_t refused_in = 0;  ///< the view in which that has happened
    tick retry_at = 0;  ///< of a singleton's refused state
    tick asked_at = 0;  ///< see `entry`
    moving_items start{};  ///< what precedes its messages
  };
  using known_move = std::pair<const std::string, move>;

  tick now() const noexcept { return group_.cell_->now(); }
  placement& rules() noexcept { return placed_.rules(); }
  bool has_partitions() const noexcept {
    return group_.limits_.always > 0 && !group_.limits_.alone;
  }
  tick shutdown_ms_of(const std::string& key) const;
  known_move& add(const std::string& key);
  void set_listing(known_move& m, key_listing as);
  bool look_at(known_move& m, bool may_end);
  bool is_out_of_time() const;
  bool may_leave(const known_move& known) const;
  void apply_pause(move& m, entry& e, bool may_pause);
  void ask_if_idle(known_move& m, entry& e, bool is_due);
  void stop(known_move& m, entry& e, bool is_forced);
  void transfer_if_ready(known_move& m);

  std::optional<std::uint32_t> destination_of(const std::string& key) override;
  moving_codec codec_for(const event_type& event) const override;
  void take_back(const std::string& key, moving_items all) override;
  void on_transferred(const std::string& key) override;
  void on_refused(const refused_state& x) override;

  keyed_group& group_;
  placement_shell& placed_;
  std::unordered_map<std::string, move> all_;
  std::deque<std::pair<std::uint64_t, std::string>> unconfirmed_;  ///< held keys, by version
  std::set<std::pair<tick, std::string>> pause_ends_;  ///< of the pauses that hold messages
  std::size_t actors_ = 0;  ///< that have not ended
  tick poll_at_ = 0;
  bool is_hurried_ = false;
  transfers transfers_;
};

}  // namespace coppice::detail
