// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string_view>

#include <coppice/actors/actor.hpp>

namespace coppice {

/// Sets the actor's label, which tells operators what the actor works for when its path does not,
/// as with the numbered children of a dynamic supervisor. The tree, the log and crash reports show
/// it. `child_info`, `tree_node`, `log_record` and `crash_report` have it as `label`, and
/// `supervisor_report` as `child_label`.
///
///     void on(const hello& h) { coppice::set_label(*this, "device " + h.serial); }
///
/// The label applies until the next call or the end of this incarnation. An empty text removes it.
///
/// The text may be untrusted. It is cut to 128 bytes, and U+FFFD replaces invalid UTF-8, control
/// characters, line separators and changes of the text direction. If another thread calls this
/// while the actor lives, the label changes once the running handler returns or suspends.
void set_label(const actor_base& here, std::string_view text);

}  // namespace coppice
