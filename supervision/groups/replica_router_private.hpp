// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/balancer.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Where a group gives out its events, and where asks wait in line while no copy is free. Copies of
/// this node come first. What another node has sent here never leaves again: that node chooses.
class group::desk {
 public:
  desk(group& of, std::uint32_t copies, std::uint32_t in_hand);
  ~desk();

  void give_out(node* event);
  void give_out(request* x);
  /// It has waited already, and is the next.
  void came_back(const open_ask& x, std::size_t from_place);
  /// While asks wait: one has been answered there.
  void answered(std::size_t place);
  /// Gives out what waits, in its order, for as long as there is a free copy.
  void serve();
  void hear(group_places&& elsewhere);
  group_state state();

 private:
  struct alarm : waiting {
    desk* owner = nullptr;
  };
  struct remote_group {
    group_place at;
    tick rests_until = 0;
    std::uint32_t refusals = 0;  ///< in a row; until the next answer it has one ask at a time
  };

  cell* copy_at(std::size_t i) const { return group_.child_at(static_cast<child_index>(i)); }
  std::size_t place_of(const remote_group& r) const { return copies_ + r.at.node; }
  void look();
  std::size_t choose_for(bool may_leave);
  bool any_runs() const;
  bool all_wait(const request& x, const group_place& there) const;
  bool give_to_one(const open_ask& x);
  void refuse(request* x, errc code, std::string why) const;
  void line_up(const open_ask& x, std::int64_t place);
  void set_alarm();
  void on_alarm();
  void tell_if_empty();
  std::string why_none() const;

  group& group_;
  const cell_ptr register_;  ///< `/coppice.groups`; null: the node has no others
  const std::shared_ptr<group_ledger> ledger_;
  const std::uint32_t in_hand_;  ///< asks that a copy is given at a time; zero: any number
  const std::size_t copies_;
  std::vector<remote_group> elsewhere_;
  std::vector<candidate> all_;  ///< the copies here, then `elsewhere_`, as last looked at
  std::uint32_t drained_ = 0;  ///< other nodes that have it
  bool leaving_ = false;  ///< this node is drained
  bool told_empty_ = false;
  std::minstd_rand chance_;
  std::map<std::int64_t, open_ask> line_;  ///< by place; the lowest is the first
  std::size_t travellers_ = 0;  ///< those in the line that another node may have
  std::set<std::pair<tick, std::int64_t>> due_;  ///< deadlines in the line, with their places
  alarm alarm_;
};

}  // namespace coppice::detail
