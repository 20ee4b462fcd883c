// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/mode_overrides_private.hpp>

#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>

#include <algorithm>
#include <tuple>
#include <utility>

namespace coppice::detail {

std::string_view setting_name(mode_setting setting) noexcept {
  if (setting == mode_setting::automatic) return "auto";
  return setting == mode_setting::on ? "on" : "off";
}

std::optional<mode_setting> parse_mode_setting(std::string_view text) noexcept {
  for (const mode_setting setting : {mode_setting::automatic, mode_setting::on, mode_setting::off})
    if (text == setting_name(setting)) return setting;
  return std::nullopt;
}

result<mode_override> mode_overrides::prepare(const std::string& name, mode_setting setting,
                                              std::uint64_t now) const {
  if (!is_valid_mode_name(name))
    return error{errc::invalid, shortened(name) +
                                    " is not a mode's name: use 1 to 64 letters, digits, '-', '_' "
                                    "or '.'"};
  if (entries_.size() == max_names && !entries_.contains(name) &&
      oldest().setting != mode_setting::automatic)
    return detail::exceeded(detail::lasting_limit::request,
                            "the node keeps overrides for at most " + std::to_string(max_names) +
                                " modes, and the oldest one is still in force: repeat or end "
                                "the override of mode " +
                                oldest().name);
  if (highest_stamp_ == max_stamp)
    return detail::exceeded(
        detail::lasting_limit::request,
        "an override has the highest possible stamp: stop all nodes and delete their "
        "*.modes files");
  return mode_override{name, setting, std::clamp(now, highest_stamp_ + 1, max_stamp)};
}

std::vector<mode_override> mode_overrides::merge(const std::vector<mode_override>& others) {
  std::map<std::string, mode_override> changed;
  for (const mode_override& other : others) {
    if (!is_valid_mode_name(other.name) || other.stamp == 0 || other.stamp > max_stamp) continue;
    highest_stamp_ = std::max(highest_stamp_, other.stamp);
    if (other.setting > mode_setting::off) continue;  // from a later release
    const auto [at, is_new] = entries_.try_emplace(other.name, other);
    mode_override& own = at->second;
    if (!is_new && std::tie(other.stamp, other.setting) <= std::tie(own.stamp, own.setting))
      continue;
    own = other;
    if (entries_.size() > max_names) {
      const mode_override forgotten = oldest();
      entries_.erase(forgotten.name);
      if (forgotten.name == other.name) continue;
      changed[forgotten.name] = {forgotten.name, mode_setting::automatic, forgotten.stamp};
    }
    changed[other.name] = other;
  }
  if (!changed.empty()) ++version_;
  std::vector<mode_override> changes;
  changes.reserve(changed.size());
  for (auto& [name, entry] : changed) changes.push_back(std::move(entry));
  return changes;
}

std::optional<mode_override> mode_overrides::find(const std::string& name) const {
  const auto found = entries_.find(name);
  return found == entries_.end() ? std::nullopt : std::optional{found->second};
}

std::vector<mode_override> mode_overrides::all() const {
  std::vector<mode_override> found;
  found.reserve(entries_.size());
  for (const auto& [name, entry] : entries_) found.push_back(entry);
  return found;
}

/// With equal stamps it is the first by name, so that all nodes forget the same one.
const mode_override& mode_overrides::oldest() const {
  const auto is_older = [](const auto& a, const auto& b) {
    return a.second.stamp < b.second.stamp;
  };
  return std::min_element(entries_.begin(), entries_.end(), is_older)->second;
}

}  // namespace coppice::detail
