// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/isolated.hpp>

#include <coppice/actors/detail/loaded_binary_private.hpp>
#include <coppice/runtime/crash/stack_trace_private.hpp>
#include <coppice/runtime/process/replica_guest_private.hpp>
#include <coppice/runtime/process/replica_host_private.hpp>
#include <coppice/runtime/process/replica_main_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// Filled as binaries are loaded, in the same order in a node and in its replicas' processes.
struct class_registry {
  /// Never destroyed, because a global node may still have cells of these classes.
  static class_registry& get() {
    static class_registry& one = *new class_registry;
    return one;
  }

  const bool is_in_replica = claim_replica_process();
  std::deque<isolated_class> all;
};

/// Null: they are valid.
const char* mistake_in(const isolation_options& o) {
  using namespace std::chrono_literals;
  if (o.handler_limit != 0ms && (o.handler_limit < 10ms || o.handler_limit > 24h))
    return "`handler_limit` must be 10 ms to 24 h, or 0 for no limit";
  if (o.memory_bytes != 0 && (o.memory_bytes < 16 << 20 || o.memory_bytes > std::uint64_t{1} << 50))
    return "`memory_bytes` must be 16 MiB to 1 PiB, as in 512 << 20, or 0 for no limit";
  return nullptr;
}

}  // namespace

std::uint32_t event_table::index_of(const event_type* event) const noexcept {
  const auto found = std::find_if(entries.begin(), entries.end(), [event](const entry& e) {
    return is_same_event(event, *e.event);
  });
  return static_cast<std::uint32_t>(found - entries.begin());
}

const isolated_class& register_isolated(isolated_class described) {
  class_registry& classes = class_registry::get();
  if (classes.is_in_replica && classes.all.empty())
    replica_entry = [] { run_replica(class_registry::get().all); };
  described.build = build_id();
  described.shared_binaries = users_of_shared_coppice().size();
  described.index = static_cast<std::uint32_t>(classes.all.size());
  described.in_node = replica_host::type_for(*described.own);
  described.in_process = replica_guest::type_for(*described.own);
  return classes.all.emplace_back(std::move(described));
}

cell* isolated_group::add_to(children& to, const actor_type& group_type) && {
  if (class_registry::get().is_in_replica && !to.parent_.home().has_virtual_time())
    fail_replica(
        "a replica's process has started the service: create the node or system in `main`, not as "
        "a global");
  if (of.shared_binaries > to.parent_.home().shared_binaries &&
      !to.parent_.home().has_virtual_time())
    throw bad_result{
        error{errc::invalid, "group \"" + spec.id +
                                 "\": a replica's process would not know its class: load its "
                                 "plugin before the node is created or the program runs"}};
  if (const char* const mistake = mistake_in(limits))
    throw bad_result{error{errc::invalid, "group \"" + spec.id + "\": " + mistake}};
  group_options in_node = spec;
  in_node.child.own_thread = false;
  const auto make = [shared = std::make_shared<const isolated_group>(std::move(*this))] {
    const auto made_by =
        std::make_shared<factory<replica_host, replica_host::setup, replica_host::history>>();
    made_by->arguments = {shared, std::make_shared<work_origins>()};
    return child_maker{
        &shared->of.in_node,
        {&factory_type_of<replica_host, replica_host::setup, replica_host::history>, made_by.get()},
        made_by};
  };
  const auto build = [in_node, count = to.copies_here(in_node), make](children& replicas) {
    replicas.spec().backoff_only_for_starts = true;
    for (std::uint32_t n = 1; n <= count; ++n) {
      const child_maker one = make();
      replicas.add_cell(*one.type, one.made_by, copy_spec(in_node, n), nullptr);
    }
  };
  return to.add_group(group_type, in_node, build, make);
}

}  // namespace coppice::detail
