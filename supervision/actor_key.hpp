// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The key of a keyed actor. The last segment of its `path()` is escaped, and may be shortened.

#include <coppice/actors/actor.hpp>

#include <string>

namespace coppice {

/// The whole key of an actor of a keyed group, plain or durable, also in its constructor. Use
/// `split_key` for a key with several fields. Throws `bad_result` with `invalid` for any other
/// actor, including a singleton and a keyed actor's children.
///
///     class room : public coppice::actor<post> {
///       std::string name_ = coppice::actor_key(*this);
///     };
std::string actor_key(const actor_base& self);

}  // namespace coppice
