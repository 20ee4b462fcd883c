// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The notice of a channel's lost events.

#include <coppice/actors/ref.hpp>

#include <string>

namespace coppice {

/// Tells a member of a channel that it may have missed events, of any key that it has joined. An
/// actor opts in by listing it among its events. No mailbox limit drops it, and one notice may
/// cover several gaps. See docs/concepts/channels.md.
///
///     void on(const coppice::missed_events&) { socket_.close(); }  // the client starts again
struct missed_events {
  using runtime_only = void;
  std::string channel;  ///< its path

  template <class E>
  bool of(const ref<E>& which) const {
    return which && which.path() == channel;
  }
};

}  // namespace coppice
