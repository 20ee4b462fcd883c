// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/stored_refs_private.hpp>

#include <coppice/actors/detail/shape_tree_private.hpp>
#include <coppice/actors/log.hpp>

#include <array>
#include <set>
#include <string>

namespace coppice::detail {

namespace {

/// Collects paths such as `sessions.peer`. Containers and tuples add nothing to a path.
void find_ref_fields(const schema_node& value, const schema& own, const std::string& path,
                     std::set<std::string>& found) {
  if (value.text == "r") found.insert(path.empty() ? "(the value itself)" : path);
  for (const schema_node& part : value.parts) {
    const std::string name{value.is_struct() ? own.fields[part.first_name - 1] : ""};
    find_ref_fields(part, own, path + (path.empty() || name.empty() ? "" : ".") + name, found);
  }
}

}  // namespace

result<void> check_state_has_no_ref(std::string_view id, const stored_types& types) {
  const schema* const type = types.state.own;
  std::set<std::string> paths;
  if (type) find_ref_fields(parse_shape(type->shape), *type, {}, paths);
  if (paths.empty()) return {};
  return error{errc::invalid,
               std::string{types.rows_of ? "a row" : "the state"} + " of \"" + std::string{id} +
                   "\" contains a ref, which would be empty when it is read from the store: " +
                   std::string{type->type_name} + ", field " + *paths.begin() +
                   "; store a key instead, and address the actor through its group or a channel"};
}

void warn_of_stored_refs(const cell& where, std::string_view id, const stored_types& types) {
  if (!listens(where, log_level::warning)) return;
  std::set<std::string_view> checked;
  const auto check = [&](const schema& type, std::string_view stored_as) {
    if (!checked.insert(type.type_name).second) return;
    std::set<std::string> paths;
    find_ref_fields(parse_shape(type.shape), type, {}, paths);
    for (const std::string& path : paths) {
      const std::array fields{log_field{"type", type.type_name}, log_field{"field", path},
                              log_field{"id", id}, log_field{"stored_as", stored_as}};
      log(where, log_level::warning,
          "a stored type contains a ref, which is empty when it is read from the store; store a "
          "key instead, and address the actor through a channel",
          fields);
    }
  };
  for (const schema_use& use : types.events) {
    if (use.role == data_role::reply) check(*use.of, "the reply under an idempotency key");
    // A request under an idempotency key is only compared with its repeats.
    if (use.role != data_role::message) continue;
    check(*use.of, types.state.own
                       ? "a message, if it comes from `deliver`, a reminder or an activity"
                       : "a message");
  }
  for (const schema_use& use : types.replies)
    check(*use.of, "a reply, if its request is repeated after a failover");
}

}  // namespace coppice::detail
