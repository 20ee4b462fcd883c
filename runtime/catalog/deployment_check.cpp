// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/deployment_check_private.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>

#include <algorithm>
#include <map>
#include <utility>

namespace coppice::detail {

namespace {

/// As `why_unreadable`, but empty for an event that the build does not know.
std::string why_misread(const catalog_entry& entry, const build_description& by) {
  return reader_of(entry, by) ? why_unreadable(entry, by, {}) : std::string{};
}

bool is_unreadable_already(const catalog_entry& entry, const planned_deployment& plan) {
  bool is_refused = false;
  for (const build_description& build : plan.running) {
    if (!why_unreadable(entry, build, plan.stored).empty()) is_refused = true;
    else if (reader_of(entry, build)) return false;
  }
  return is_refused;
}

void check_stored(const planned_deployment& plan, const build_description& next,
                  deployment_findings& found) {
  for (const catalog_entry& entry : plan.stored.entries) {
    const std::string why = why_unreadable(entry, next, plan.stored);
    if (why.empty()) continue;
    if (entry.role == data_role::dead_letter)
      found.warnings.insert("the new build cannot retry " + why);
    else if (is_unreadable_already(entry, plan)) found.unreadable_already.insert(why);
    else found.unreadable.insert(why);
  }
}

/// Where the catalog lacks a group's keys, those of the running nodes take their place.
void add_running_keys(planned_deployment& plan) {
  for (const catalog_entry& entry : plan.stored.entries) {
    if (entry.role != data_role::state) continue;
    key_definitions& recorded = plan.stored.keys[entry.id].recorded.events;
    if (!recorded.empty()) continue;
    for (const build_description& build : plan.running)
      if (build.keys.contains(entry.id) && build.keys.at(entry.id).size() > recorded.size())
        recorded = build.keys.at(entry.id);
  }
}

/// Reports the groups with records for which neither the catalog nor a node has all previous keys.
void list_unknown_keys(const planned_deployment& plan, const build_description& next,
                       deployment_findings& found) {
  for (const auto& declared : next.keys) {
    const std::string& group = declared.first;
    const bool is_recorded =
        plan.stored.keys.contains(group) && !plan.stored.keys.at(group).recorded.events.empty();
    const auto knows_all = [&](const build_description& x) { return x.keys.contains(group); };
    if (plan.stored.has_records(group) && !is_recorded &&
        std::ranges::none_of(plan.running, knows_all))
      found.unchecked.insert("whether all events of '" + group +
                             "' keep their `key`, which earlier releases do not record");
  }
}

void check_coexistence(const build_description& running, const build_description& next,
                       deployment_findings& found) {
  for (const declared_type& type : next.types) {
    const std::string why = why_misread(type.written, running);
    if (why.empty()) continue;
    if (type.written.id.empty())
      found.warnings.insert("during the restart, the old nodes refuse " + why);
    else found.prevents_rollback.insert(why);
  }
  for (const auto& [path, type] : running.in_memory) {
    if (!next.in_memory.contains(path)) continue;
    if (std::string why = why_immovable(path, running, next); !why.empty())
      found.unreadable.insert(std::move(why));
    else if (const std::string back = why_immovable(path, next, running); !back.empty())
      found.prevents_rollback.insert(*found.cannot_move_back.insert(back).first);
  }
  for (const auto& [id, identity] : next.indexes) {
    const bool is_new = !running.indexes.contains(id);
    if (is_new || running.indexes.at(id) != identity)
      found.warnings.insert(
          "the index '" + id +
          "' refuses queries until the restart is over and it has been filled, so restart with "
          "`--watch 0` if it has clients" +
          (is_new ? ""
                  : "; if its fields keep their types and values, `since_version` avoids this"));
  }
  for (const declared_type& type : running.types)
    if (const std::string why = why_misread(type.written, next);
        !why.empty() && !found.unreadable.contains(why))
      found.warnings.insert("during the restart, the new nodes refuse " + why);
}

void check_served(const planned_deployment& plan, deployment_findings& found) {
  for (const catalog_entry& entry : plan.stored.entries) {
    const auto serves = [&entry](const build_description& build) {
      return std::ranges::any_of(build.types, [&entry](const declared_type& x) {
        return x.is_served && belongs_to(entry.id, x.written.id) &&
               (entry.role != data_role::state || x.written.role == entry.role);
      });
    };
    if (entry.role != data_role::request && entry.role != data_role::reply &&
        std::ranges::none_of(plan.next, serves) && std::ranges::none_of(plan.staying, serves))
      found.unserved.insert(subject_of(entry, entry.event));
  }
}

void check_in_memory_groups(const planned_deployment& plan, deployment_findings& found) {
  for (const build_description& running : plan.running)
    for (const auto& group : running.in_memory) {
      const auto has_it = [&](const auto& build) { return build.in_memory.contains(group.first); };
      if (std::ranges::none_of(plan.next, has_it) && std::ranges::none_of(plan.staying, has_it))
        found.unserved.insert("the in-memory state of " + group.first);
    }
}

/// By the shape of each type that has versions, and its oldest version.
using old_version_map = std::map<std::pair<std::string, std::uint32_t>, std::string>;

void list_old_versions(const schema_node& of, const std::string& subject, bool is_part,
                       old_version_map& to) {
  if (const auto forms = has_marks(of) ? forms_of(of) : std::map<std::uint32_t, schema_node>{};
      forms.size() > 1)
    to.try_emplace({std::string{of.text}, forms.begin()->first},
                   (is_part ? "a struct in " : "") + subject);
  for (const schema_node& part : of.parts) list_old_versions(part, subject, true, to);
}

/// No scan sees a broker, and other programs do not register their messages.
std::string broker_caveat(const planned_deployment& plan, const build_description& next,
                          const std::string& shape) {
  std::string text;
  for (const declared_type& type : next.types)
    if (plan.on_brokers.contains(type.written.id) &&
        type.readable_shape.find(shape) != std::string::npos)
      text += ", and so do older messages on the broker of '" + type.written.id +
              "', which cannot be inspected";
  return text;
}

void check_old_versions(const planned_deployment& plan, const build_description& next,
                        deployment_findings& found) {
  old_version_map subjects, needs;
  for (const declared_type& type : next.types)
    if (has_versions(type.readable_shape) && is_well_formed(type.readable_shape))
      list_old_versions(parse_shape(type.readable_shape), subject_of(type.written, type.name),
                        false, subjects);
  const auto note_need = [&](const catalog_entry& entry, bool is_stored) {
    const declared_type* const type = reader_of(entry, next);
    if (!type) return;
    const std::string why =
        !is_stored ? "running nodes write it"
                   : "it may be in " + subject_of(entry, type->name) +
                         (entry.role == data_role::state ? "; run" : "; when they are gone, run") +
                         " `coppice state migrate " + type->written.id +
                         (entry.role == data_role::broker_message ? " --drained`" : "`");
    const shape_match match = match_versions(type->readable_shape, entry.shape);
    for (const auto& version : match.chosen) needs.try_emplace(version, why);
    // The row has no schema, so any part may have version 1.
    if (entry.shape == "{}" && entry.role == data_role::reply)
      for (const auto& old : subjects)
        if (type->readable_shape.find(old.first.first) != std::string::npos)
          needs.try_emplace(old.first, why);
  };
  for (const build_description& build : plan.running)
    for (const declared_type& type : build.types) note_need(type.written, false);
  for (const catalog_entry& entry : plan.stored.entries) note_need(entry, true);
  for (const auto& [version, subject] : subjects) {
    const std::string which = "version " + std::to_string(version.second) + " of " + subject;
    if (needs.contains(version))
      found.old_versions.insert(which + " is still needed: " + needs[version]);
    else if (plan.stored.is_complete)
      found.old_versions.insert(which +
                                " can be deleted from the program; older backups still need it" +
                                broker_caveat(plan, next, version.first));
  }
}

}  // namespace

deployment_findings check_deployment(planned_deployment plan) {
  deployment_findings found;
  for (const build_description& next : plan.next) list_unknown_keys(plan, next, found);
  add_running_keys(plan);
  for (const build_description& next : plan.next) {
    check_stored(plan, next, found);
    for (const build_description& running : plan.running) check_coexistence(running, next, found);
    check_old_versions(plan, next, found);
  }
  if (plan.knows_all_nodes) check_served(plan, found);
  if (plan.knows_all_nodes) check_in_memory_groups(plan, found);
  return found;
}

std::set<std::string> newly_unreadable(const stored_schemas& before, const stored_schemas& now,
                                       const build_description& previous) {
  std::set<std::uint64_t> known;
  for (const catalog_entry& entry : before.entries) known.insert(entry.identity());
  std::set<std::string> found;
  for (const catalog_entry& entry : now.entries)
    if (entry.role != data_role::dead_letter && !known.contains(entry.identity()))
      found.insert(why_misread(entry, previous));
  found.erase("");
  return found;
}

}  // namespace coppice::detail
