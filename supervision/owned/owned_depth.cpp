// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/owned/owned_depth_private.hpp>

#include <coppice/actors/detail/ownership_private.hpp>

#include <string>

namespace coppice::detail {

owned_depth owned_depth::of(const cell& x) {
  owned_depth depth{.path_bytes = static_cast<std::uint32_t>(x.path().size())};
  const cell* const top = &topmost_owner(x);
  for (const cell* below = &x; below != top; below = below->parent()) ++depth.levels;
  return depth;
}

result<void> owned_depth::check(const cell& parent) const {
  const auto refuse = [&parent](const std::string& why) {
    return error{errc::limit, "cannot spawn a child: " + why, parent.path()};
  };
  if (levels > max_levels)
    return refuse("the depth of owned children is limited to " + std::to_string(max_levels) +
                  " levels; look for an endless recursion, or make the tree wider");
  if (path_bytes > max_path_bytes)
    return refuse("its path would exceed " + std::to_string(max_path_bytes) +
                  " bytes; use shorter ids, or reduce the depth to fewer levels");
  return {};
}

}  // namespace coppice::detail
