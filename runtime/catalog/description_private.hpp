// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/catalog/census_private.hpp>
#include <coppice/supervision/group_declarations_private.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// What a build stores and sends, as data that another process can compare. Sent to commands:
/// fields are appended.
namespace coppice::detail {

struct declared_type {
  catalog_entry written{};  ///< has no id if it only goes to other nodes
  std::string name{};  ///< of its event, for operators
  std::string readable_shape{};
  std::vector<std::string> readable_fields{};
  std::uint32_t ignored_version = 0;  ///< see `schema`
  bool is_served = false;
};

struct build_description {
  std::vector<declared_type> types{};
  std::string store_file{};  ///< empty: it uses servers, or no store
  std::map<std::string, std::uint64_t> indexes{};  ///< their identities, by id
  std::map<std::string, key_definitions> keys{};  ///< by keyed group
  /// Only in a program's description of itself.
  std::optional<std::vector<declared_group>> groups{};
  std::map<std::string, declared_type> in_memory{};  ///< the states of such groups, by path
};

/// The reply to `GET /api/catalog`, and a program's description of itself.
struct catalog_report {
  build_description build{};
  stored_schemas stored{};
  std::string failure{};  ///< why the store or the program could not be read
};
std::string encode_report(const catalog_report& report);
std::optional<catalog_report> decode_report(std::string_view bytes);

/// With this variable, a node runs its builders, writes its report to `description_file` in that
/// directory, and exits. A program that would start instead, such as a script, does not
/// contain the name.
inline constexpr const char* describe_variable = "COPPICE_DESCRIBE_BUILD_IN";
inline constexpr const char* description_file = "description";
/// Beside it, with `protocol_version` as a decimal number. The report's format depends on that.
inline constexpr const char* protocol_file = "protocol";
/// The command's own protocol. A command that does not set it speaks protocol 1.
inline constexpr const char* command_protocol_variable = "COPPICE_COMMAND_PROTOCOL";

/// What the builders of this actor system have added so far.
build_description describe_build(core& home);
/// Equal for two builds that store the same types under `id`. Without an id, they store the same
/// types under all ids, and have the same keys.
std::uint64_t fingerprint_of(const build_description& build, std::string_view id = {});

/// The type that would read the entry; null if there is none.
const declared_type* reader_of(const catalog_entry& entry, const build_description& build);
/// A sentence with the group, the cause and the remedy; empty if the build can read the entry, or
/// does not have its group.
std::string why_unreadable(const catalog_entry& entry, const build_description& build,
                           const stored_schemas& stored);
/// The same for the in-memory state of a group that both builds have.
std::string why_immovable(const std::string& path, const build_description& from,
                          const build_description& to);
/// Whether the entry is of messages or reminders in the store whose event the build no longer
/// accepts. The catalog cannot tell whether any are left: it lists the event while nodes accept it.
bool is_dropped_event(const catalog_entry& entry, const build_description& build);
/// Such as "the state of 'twins'".
std::string subject_of(const catalog_entry& entry, const std::string& event);

}  // namespace coppice::detail
