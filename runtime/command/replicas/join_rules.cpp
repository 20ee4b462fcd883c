// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/replicas/join_rules_private.hpp>

namespace coppice::command {

std::string etcd_name_of(const std::string& cluster, std::size_t number) {
  return cluster + '/' + std::to_string(number);
}

std::optional<std::string> other_cluster_in(const store::member_list& list,
                                            const std::string& own) {
  for (const store::member_list::entry& each : list.all)
    if (!each.name.empty() && !each.name.starts_with(own + '/'))
      return each.name.substr(0, each.name.find('/'));
  return std::nullopt;
}

join_step next_join_step(const join_facts& facts) {
  using kind = join_step::kind;
  const char* const no_majority =
      "has no data, and waits for a majority of the other members; if that is lost for good, see "
      "docs/operating/replicas.md";
  if (!facts.list) {
    if (!facts.recorded_id.empty()) return {kind::wait, no_majority};
    if (facts.number == 1 && facts.are_others_new) return {kind::bootstrap, "creates the store"};
    return {kind::wait, "waits for the other members; a new store needs all of them"};
  }

  const std::string name = etcd_name_of(facts.cluster, facts.number);
  const bool is_foreign =
      (!facts.recorded_id.empty() && facts.recorded_id != facts.list->servers_id) ||
      other_cluster_in(*facts.list, facts.cluster);
  const store::member_list::entry *own = nullptr, *learner = nullptr;
  std::size_t voters = 0;
  bool has_moved = false;
  for (const store::member_list::entry& each : facts.list->all) {
    const bool has_address = each.peer_address == facts.peer_address;
    if (each.name == name || has_address) own = &each;
    if (each.is_learner) learner = &each;
    else ++voters;
    if (each.name == name ? !has_address && !facts.may_move : has_address && !each.name.empty())
      has_moved = true;
  }
  if (is_foreign)
    return {kind::refuse,
            "the members' addresses belong to another store; stop that one, or set "
            "`port` in [store]"};
  if (own && own->name.empty() && facts.has_asked_to_join) {
    // A joining etcd listens before it answers, so two of them would wait for each other.
    for (const store::member_list::entry& each : facts.list->all)
      if (each.name.empty() && each.id < own->id && facts.waited < std::chrono::seconds{10})
        return {kind::wait, "waits for another member that is joining"};
    return {kind::join, "joins the store"};
  }
  if (!facts.is_from_leader) return {kind::wait, no_majority};
  if (has_moved)
    return {kind::refuse,
            "the store has this member at another address, or another member at this "
            "one; list the addresses from `coppice status` in `members` of [store]"};
  if (!own) {
    if (!learner) return {kind::add, "asks to join the store"};
    if (facts.learner_silence < std::chrono::seconds{10})
      return {kind::wait, "waits for another member that is joining"};
    return {kind::remove, "removes a joining member that does not answer", learner->id};
  }
  // After a move, the member that is replaced may be part of the leader's majority.
  if (!own->is_learner && 2 * facts.others_serving <= voters - 1) return {kind::wait, no_majority};
  return {kind::remove, "has lost its data, and is replaced by a new member", own->id};
}

}  // namespace coppice::command
