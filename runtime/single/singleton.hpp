// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Cluster singletons, under their standard names.
///
/// Programs of earlier releases may use these names themselves, so the headers of those releases
/// must not include this one.

#include <coppice/runtime/single/single.hpp>

#include <cstdint>

namespace coppice {

/// The base class of a cluster singleton that needs its fencing token. A singleton is one actor in
/// the whole cluster; one that needs no token can be a plain actor. See `children::singleton`.
///
///     class nightly : public coppice::singleton_actor<tick> {
///      public:
///       void on(const tick&) { send(bills_, charge_all{today(), fencing_token(*this)}); }
///     };
///     top.singleton<nightly>("nightly", bills);
template <class... Es>
using singleton_actor = single_actor<Es...>;

/// The ref of a singleton `T`: its events that have a name.
template <class T>
using singleton_ref = single_ref<T>;

/// A number that increases with each instance that replaces another. A paused instance may still
/// finish a side effect after its successor has started: send the token with each such operation,
/// and have the receiver reject a token lower than one it has seen.
template <class... Es>
std::uint64_t fencing_token(const singleton_actor<Es...>& self) noexcept {
  return detail::fencing_token_access::of(self);
}

}  // namespace coppice
