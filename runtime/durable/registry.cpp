// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/registry.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

durable_registry& durable_registry::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.durable);
}

result<void> durable_registry::add(const std::string& id, const std::string& path,
                                   const schema* state) {
  const std::lock_guard lock{mutex_};
  entry& known = groups_.try_emplace(id, entry{path, state}).first->second;
  if (known.path != path)
    return error{errc::invalid,
                 "the durable group at " + known.path + " has the id \"" + id +
                     "\" already; ids identify stored state, so choose a different one"};
  known.state = state;
  return {};
}

result<const schema*> durable_registry::state_schema_of(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  std::string others;
  for (const auto& [name, group] : groups_) {
    if (!group.state) continue;
    if (name == id) return group.state;
    others += (others.empty() ? "; its durable groups are: " : ", ") + name;
  }
  return error{errc::not_found, "this node has no durable group '" + id + "'" + others};
}

}  // namespace coppice::detail
