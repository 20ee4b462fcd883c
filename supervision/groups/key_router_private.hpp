// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

namespace coppice::detail {

/// Where a keyed group that runs on several nodes finds out whom to ask. Nobody hands over a key:
/// each node asks the one that it takes for its owner, and who is asked serves, unless it leaves.
/// Two that serve one durable actor's key are slower, and lose nothing: see
/// docs/internals/groups.md.
class keyed_group::desk {
 public:
  desk(keyed_group& of, bool runs_here, bool durable);
  ~desk();

  void take(std::string&& key, node* x, bool sent_on);
  void came_back(open_ask&& x, std::size_t from_place);
  /// Tries again what waits.
  void serve();
  void hear(group_places&& elsewhere);
  /// Whether the key's actor runs on this node.
  bool serves(const std::string& key);
  /// One of the group's actors has ended.
  void tell_if_empty();
  void report_singleton_start(bool failed) const;
  group_state state() const;

 private:
  struct alarm : waiting {
    desk* owner = nullptr;
  };
  struct remote_group {
    group_place at;
    std::uint64_t hash;
    tick rests_until = 0;  ///< it has refused, or was lost with an ask
  };
  static constexpr std::size_t here = 0;  ///< a place in the ledger; others follow by their numbers

  static std::size_t place_of(const remote_group& r) { return 1 + r.at.node; }
  /// The group that serves the key, null: that of this node. False: there is none.
  bool owner_of(const std::string& key, const remote_group*& owner);
  bool send(open_ask& x);
  void wait(open_ask&& x);
  void refuse(request* x, errc code, std::string why) const;
  void on_alarm();
  void set_alarm();
  void put_away_others();
  std::string why_none() const;

  keyed_group& group_;
  node_context& context_;
  const bool runs_here_, durable_;
  const cell_ptr register_;  ///< `/coppice.groups`; null: the node has no others
  const std::shared_ptr<group_ledger> ledger_;
  const std::shared_ptr<pending_asks_by_key> book_;
  std::vector<remote_group> elsewhere_;
  std::vector<serving_node> all_;  ///< this node, if it can serve, then `elsewhere_`
  std::uint32_t drained_ = 0;  ///< other nodes that run it
  bool leaving_ = false, ready_ = true, withdrawn_ = false, wrong_store_ = false;  ///< this node
  bool told_empty_ = false;
  std::uint64_t order_ = 0;  ///< of the last ask
  std::map<std::uint64_t, open_ask> waiting_;  ///< by order
  tick next_deadline_ = 0;  ///< of those
  std::uint32_t rounds_ = 0;  ///< in vain, in a row
  tick put_away_at_ = 0;  ///< the actors whose keys others serve; zero: there are none
  std::minstd_rand chance_;
  alarm alarm_;
};

}  // namespace coppice::detail
