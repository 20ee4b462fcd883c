// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/runtime/wire/sockets.hpp>

namespace coppice::wire {

/// A running listener keeps its previous TLS files if their replacements are unusable, so a failed
/// renewal would show only at its next start. After this call, the node's status checks the files
/// on disk, until the listener's incarnation ends. It does nothing without a key, or in virtual
/// time. Only on the thread that runs the listener.
void watch_credentials(detail::cell& listener, const tls_options& files);

}  // namespace coppice::wire
