// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::detail {

/// An optional store or broker. Programs only pass pointers to it; see `node_options::engines`.
struct engine;

}  // namespace coppice::detail
