// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/lazy_envelope_private.hpp>
#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/cluster/registry/entry_sync_private.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

class entry_list;
class entry_lists;

/// One incarnation as the follower of one key. The list's lock guards the mutable members.
struct entry_follower final : entry_table::follow, std::enable_shared_from_this<entry_follower> {
  entry_follower(std::shared_ptr<entry_list> of, cell& who, const std::string& followed);

  const std::shared_ptr<entry_list> list;
  const cell_ptr actor;
  const std::uint32_t incarnation;
  const std::uint64_t hash;  ///< identifies its notices for the quarantine
  notice* waiting = nullptr;  ///< in the actor's mailbox
  tick waits_since = 0;
  bool is_evicted = false;  ///< it follows no longer, and crashes at its next notice
};

/// Tells `/coppice.registries` that a list has something to send or to remove.
struct entry_work_due {
  using runtime_only = void;
  std::shared_ptr<entry_list> list;
};

/// One registry on one node: its table and synchronisation under one lock, and the followers'
/// notices. It lives as long as the actor system, so no restart loses its entries. Thread-safe.
class entry_list : public std::enable_shared_from_this<entry_list> {
 public:
  /// What a listed value costs beyond itself and its key's text.
  static constexpr std::size_t record_bytes = 320;
  /// What a ref in it costs on its own node, and as a proxy on a peer.
  static constexpr std::size_t own_ref_bytes = 380, proxy_bytes = 900;

  /// Holds the lock. Its end sends the notices and destroys the values that were removed.
  class access {
   public:
    explicit access(entry_list& of)
        : table(of.table_), sync(of.sync_), list_(of), lock_(of.mutex_) {}
    ~access();
    access(const access&) = delete;
    access& operator=(const access&) = delete;

    /// The messenger is about to look for work, so it needs no `entry_work_due`.
    void on_work_begun() const noexcept { list_.is_work_announced_ = true; }
    /// From now on, `messenger` gets an `entry_work_due` when there is new work.
    void on_work_taken(cell& messenger) const noexcept;

    entry_table& table;
    entry_sync& sync;

   private:
    entry_list& list_;
    std::unique_lock<std::mutex> lock_;
  };
  struct holder {
    std::shared_ptr<entry_follower> follower;
    std::size_t bytes = 0;
  };

  entry_list(core& home, entry_lists& among, std::string at, const entry_type& of,
             entry_sync::setup nodes);

  bool is_of(const core& system) const noexcept { return &home_ == &system; }
  const std::string& peer(std::size_t which) const noexcept { return sync_.peers()[which]; }
  /// Makes `value` count towards the node's sum until it is destroyed.
  void count(listed_value& value, std::size_t further_bytes) const noexcept;
  std::size_t size() const;
  /// Sorted by node and id.
  std::vector<listed_ptr> find(const std::string& key) const;
  /// Only on the follower's thread.
  void unfollow(entry_follower& ended);
  /// Appends the followers that keep removed values alive, and have had a notice since `before`.
  void add_holders(tick before, std::vector<holder>& to) const;
  void evict(entry_follower& slow);

  void set_receiver(cell& actor);
  /// The registry's latest actor.
  cell_ptr receiver() const;
  /// Releases all addresses, at the end of the system.
  void close();

  entry_lists& all;  ///< only while the system exists
  const std::string path;
  const entry_type type;
  const bool has_refs;
  /// The node has waited for its peers' entries, whether or not they have come.
  std::atomic<bool> has_waited_for_peers{false};

 private:
  struct waiting_notice;

  bool has_new_work(tick now) const noexcept;

  core& home_;
  const std::shared_ptr<std::atomic<std::size_t>> memory_;
  const lazy_node_type notice_record_;
  metric_series& size_gauge_;
  mutable std::mutex mutex_;
  entry_table table_{*memory_};
  entry_sync sync_;
  cell_ptr receiver_, messenger_;
  bool is_work_announced_ = false;
  bool is_meeting_announced_ = false;  ///< the messenger knows of `has_met_peers`
  std::optional<tick> announced_due_;  ///< when the messenger will look again by itself
};

}  // namespace coppice::detail
