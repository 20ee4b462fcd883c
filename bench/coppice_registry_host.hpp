// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "coppice_controlled_node.hpp"

#include <coppice/runtime/cluster/registry.hpp>
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

/// One node of the registry rows: its actors, what they register, and the check of its lists.
namespace coppice::bench::registry_rows {

inline constexpr std::array<const char*, 3> node_names{"alpha", "beta", "gamma"};
inline constexpr unsigned alpha = 0, beta = 1, gamma = 2;

/// A set of entries. Its actors are numbered from 0, and are spread over the nodes in turn. Each
/// run of `actors_per_key` actors registers the same keys. peers/otp_registry_rows.erl does the
/// same.
struct workload {
  char prefix = 'k';  ///< of its keys
  unsigned actors = 0;
  unsigned keys_per_actor = 0;
  unsigned actors_per_key = 1;
  unsigned first_node = alpha, nodes = node_names.size();
  unsigned key_bytes = 0;  ///< shorter keys are padded

  constexpr unsigned entries() const { return actors * keys_per_actor; }
  constexpr unsigned keys() const { return entries() / actors_per_key; }
  constexpr unsigned actors_per_node() const { return (actors + nodes - 1) / nodes; }
  unsigned node_of(unsigned actor) const { return first_node + actor % nodes; }
  unsigned first_key_of(unsigned actor) const { return actor / actors_per_key * keys_per_actor; }
  unsigned first_actor_of(unsigned key) const { return key / keys_per_actor * actors_per_key; }
  std::string key(unsigned number) const {
    std::string text = prefix + std::to_string(number);
    return text.size() < key_bytes ? text + std::string(key_bytes - text.size(), '.') : text;
  }
};

struct plain_value {
  static constexpr std::string_view name = "bench.plain_value";
  std::string topic;
  std::uint32_t actor = 0;
  static constexpr auto key = &plain_value::topic;
};
struct value_with_ref {
  static constexpr std::string_view name = "bench.value_with_ref";
  std::string topic;
  std::uint32_t actor = 0;
  ref<> owner{};
  static constexpr auto key = &value_with_ref::topic;
};

/// Tells an actor to register the keys of that number, or to follow them.
struct assignment {
  workload of;
  unsigned actor = 0;
  bool follows = false;
};

template <class Value>
class registrant : public actor<assignment, registry_changed<Value>> {
 public:
  registrant(registry_ref<Value> list, std::atomic<std::size_t>* handled)
      : list_(std::move(list)), handled_(*handled) {}

  void on(const assignment& work) {
    for (unsigned i = 0; i < work.of.keys_per_actor; ++i) {
      Value value{work.of.key(work.of.first_key_of(work.actor) + i), work.actor};
      if constexpr (std::is_same_v<Value, value_with_ref>) value.owner = this->self();
      if (work.follows) follow_entries(*this, list_, value.topic);
      else register_entry(*this, list_, std::move(value));
    }
    ++handled_;
  }
  void on(const registry_changed<Value>&) { ++handled_; }

 private:
  const registry_ref<Value> list_;
  std::atomic<std::size_t>& handled_;
};

/// A `Host` for `controlled_node`, with a registry and idle actors that register on request.
template <class Value>
class registry_host {
 public:
  explicit registry_host(unsigned actors) : actors_(actors) {}

  void build(children& top) {
    list_ = top.add<registry<Value>>("list");
    for (std::size_t i = 0; i < actors_.size(); ++i)
      actors_[i] = top.add<registrant<Value>>(std::to_string(i), list_, &handled_);
  }

  /// Sends this node's actors their parts of `work`, and does not wait for them.
  void assign(node& here, const workload& work, bool follows = false) const {
    const std::string& name = here.cluster().self();
    const outside sender = here.outside();
    for (unsigned actor = 0; actor < work.actors; ++actor)
      if (node_names.at(work.node_of(actor)) == name)
        sender.send(actors_.at(actor / work.nodes), assignment{work, actor, follows});
  }

  /// Waits until this node lists exactly so many entries.
  static void await_size(node& here, std::size_t entries) {
    poll_until([&] { return lists_of(here).views().at(0).entries == entries; },
               here.cluster().self() + " does not list " + std::to_string(entries) + " entries");
  }
  /// Waits until the actors have handled exactly so many assignments and notices in all.
  void await_handled(std::size_t count) const {
    poll_until([&] { return handled_ == count; }, "the actors have missed assignments or notices");
  }

  /// Throws unless each key of `work` has exactly its entries, with the right nodes and values.
  void verify(const workload& work) const {
    std::vector<unsigned> actors, expected(work.actors_per_key);
    for (unsigned number = 0; number < work.keys(); ++number) {
      const std::string key = work.key(number);
      actors.clear();
      for (const registry_entry<Value>& each : find_entries(list_, key))
        actors.push_back(is_intact(each, key, work) ? each.value.actor : work.actors);
      std::ranges::sort(actors);
      std::iota(expected.begin(), expected.end(), work.first_actor_of(number));
      if (actors != expected)
        throw std::runtime_error{"the registry lists wrong entries for the key " + key};
    }
  }

  const registry_ref<Value>& list() const { return list_; }
  /// The memory that the node's registries count against its limit.
  static std::size_t counted_bytes(node& here) { return *lists_of(here).memory().sum(); }

 private:
  static detail::entry_lists& lists_of(node& here) {
    return detail::entry_lists::of(detail::core_of(here.system()));
  }
  static bool is_intact(const registry_entry<Value>& entry, const std::string& key,
                        const workload& of) {
    const Value& value = entry.value;
    if constexpr (std::is_same_v<Value, value_with_ref>)
      if (!value.owner.path().ends_with('/' + std::to_string(value.actor / of.nodes))) return false;
    return value.topic == key && entry.node == node_names.at(of.node_of(value.actor));
  }

  registry_ref<Value> list_;
  std::vector<ref<assignment>> actors_;
  std::atomic<std::size_t> handled_{0};
};

}  // namespace coppice::bench::registry_rows
