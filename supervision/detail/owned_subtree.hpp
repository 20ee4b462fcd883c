// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <functional>
#include <string_view>

namespace coppice {
class children;
}

namespace coppice::detail {

class cell;

/// The body of `spawn_subtree`. See docs/internals/children.md.
struct owned_subtree {
  static result<void> spawn(cell& parent, std::string_view id,
                            const std::function<void(children&)>& build);
};

/// For what must exist on every node. Throws `bad_result` with `invalid` if `where` is the
/// supervisor of an owned subtree, or any actor below one. `kind` is a noun, such as `queue`.
void refuse_in_subtree(const cell& where, std::string_view kind, std::string_view id);

}  // namespace coppice::detail
