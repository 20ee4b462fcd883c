// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/opinion.hpp>
#include <coppice/runtime/cluster/registry/entry_sender_private.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

/// Keeps a registry's table equal to those of the same registry on the other nodes. Pure. See
/// docs/internals/registry.md.
///
/// Each entry has one writer: the node of its actor. A peer is identified by its position in
/// `setup::peers`.
class entry_sync {
 public:
  /// How many values one call of `advance` may remove.
  static constexpr std::size_t sweep_step = 2'048;
  /// How long the peers' entries stay while no actor receives their updates.
  static constexpr tick outdated_after_ms = 5'000;

  struct setup {
    std::string node;
    std::uint64_t process = 0;
    std::vector<std::string> peers{};
    std::size_t update_bytes = 0;  ///< see `entry_sender`
  };
  struct outgoing {
    std::size_t peer = 0;
    untyped_update update;
  };
  /// Why a peer lacks some of this node's entries.
  struct problem {
    enum class kind : std::uint8_t { none, denied, incompatible, unreadable, unresolved, full };
    kind what = kind::none;
    std::string cause{};

    bool operator==(const problem&) const = default;
  };

  /// `table` must have no source yet.
  entry_sync(entry_table& table, setup of);

  // ---- this node ----
  /// Lists a value with the next id, which it returns. `replaced`: an id, or 0.
  std::uint64_t add(keyed_value added, std::uint64_t replaced);
  void remove(std::uint64_t id);
  /// The registry's actor has started or ended.
  void on_receiver(bool is_running, tick now) noexcept;

  // ---- peers ----
  void on_status(std::size_t of, opinion now, std::uint64_t process);
  /// `has_room`: the memory limit allows the added values.
  update_reply receive(const update_head& head, std::vector<keyed_value>& added, bool has_room);
  void on_reply(std::size_t from, std::uint64_t number, const update_reply& reply, tick now);
  void on_failure(std::size_t from, std::uint64_t number, update_failure why, std::string cause,
                  tick now);

  // ---- time ----
  /// When `advance` has something to do. None: only after another event.
  std::optional<tick> due_at() const noexcept;
  /// Removes some outdated values, and returns the updates to send.
  std::vector<outgoing> advance(tick now);

  const entry_table::records& own() const noexcept { return table_.of(0); }
  const std::vector<std::string>& peers() const noexcept { return setup_.peers; }
  /// Whether each peer has sent its entries once, or has been found unable to.
  bool has_met_peers() const noexcept;
  problem problem_with(std::size_t which) const;

 private:
  struct peer {
    bool is_reachable() const noexcept {
      return status == opinion::up || status == opinion::suspect;
    }
    /// A node that is starting also tries the peers that it has not connected to yet.
    bool gets_updates() const noexcept {
      return is_reachable() || (status == opinion::unknown && !is_met);
    }

    entry_sender sender;
    std::size_t source = 0;
    opinion status = opinion::unknown;
    std::uint64_t process = 0;
    bool is_met = false;
    problem last_problem{};
    // What it has sent:
    std::uint64_t list = 0, number = 0;
    bool is_list_open = false;
    std::uint64_t stamp = 0;  ///< of the values of that list
    bool has_older_values = false;
    std::optional<std::uint64_t> sweeps_from{};  ///< the handle from which those are removed
  };

  update_reply apply(peer& from, std::vector<keyed_value>& added);
  void drop_entries(peer& of) const;
  static void begin_sweep(peer& of);

  entry_table& table_;
  const setup setup_;
  std::deque<peer> peers_;
  std::uint64_t last_id_ = 0;
  std::size_t receivers_ = 0;  ///< a new actor may start before the old one has ended
  std::optional<tick> outdated_at_;
};

}  // namespace coppice::detail
