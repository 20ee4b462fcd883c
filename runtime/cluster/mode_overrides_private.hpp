// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/supervision/modes/mode_registry_private.hpp>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// `on`, `off` or `auto`.
std::string_view setting_name(mode_setting setting) noexcept;
std::optional<mode_setting> parse_mode_setting(std::string_view text) noexcept;

/// An operator's command for one mode. Sent between nodes, so fields are only appended.
struct mode_override {
  std::string name;
  mode_setting setting = mode_setting::automatic;
  std::uint64_t stamp = 0;  ///< orders the commands: microseconds since 1970, or more

  bool operator==(const mode_override&) const = default;
};

/// The overrides that a node knows: a last-writer-wins register for each mode name. Nodes that have
/// merged the same overrides have the same contents, in whichever order they merged them. `auto` is
/// kept like any other setting, or an earlier override would return from a node that was down.
/// Pure.
class mode_overrides {
 public:
  /// Above this number of names, those with the lowest stamps are forgotten.
  static constexpr std::size_t max_names = 256;
  static constexpr std::uint64_t max_stamp = std::numeric_limits<std::int64_t>::max();

  /// Makes an override that supersedes all known ones, even if the clock `now` is behind their
  /// stamps. It takes effect with `merge`. Fails if the name is invalid, or if there is no room
  /// without forgetting an override that is in force.
  result<mode_override> prepare(const std::string& name, mode_setting setting,
                                std::uint64_t now) const;
  /// Keeps the later override for each name; with equal stamps, `off` beats `on`, which beats
  /// `auto`. Ignores invalid names and stamps, and unknown settings. Returns the entries that have
  /// changed, with a forgotten one as `auto`.
  std::vector<mode_override> merge(const std::vector<mode_override>& others);

  std::optional<mode_override> find(const std::string& name) const;
  /// Ordered by name.
  std::vector<mode_override> all() const;
  /// Rises with each change. Zero: the register is empty.
  std::uint64_t version() const noexcept { return version_; }

 private:
  const mode_override& oldest() const;

  std::map<std::string, mode_override> entries_;
  std::uint64_t highest_stamp_ = 0, version_ = 0;
};

}  // namespace coppice::detail
