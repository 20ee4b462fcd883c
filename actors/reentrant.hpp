// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>

namespace coppice {

/// The base class of an actor that handles further messages while its coroutines wait, like a
/// reentrant grain in Orleans. Handlers start in mailbox order, and never run in parallel.
///
///     class pages : public coppice::reentrant_actor<get_page, refresh> {
///      public:
///       void started() { send_every(1s, refresh{}); }
///       coppice::task<page> on(const get_page&);
///       void on(const refresh&);  // also runs while pages are being fetched
///     };
///
/// Prefer it to `actor<interleaved<get_page>, refresh>`. That actor handles `refresh` only when no
/// turn is suspended, so overlapping requests can delay the timer indefinitely.
///
/// Any handler can run during a `co_await`. Read members again afterwards, and keep no iterator or
/// reference into a container that another handler changes. At most 1,000 turns are suspended at a
/// time; further messages wait in the mailbox. A durable actor cannot be reentrant.
template <class... Es>
using reentrant_actor = actor<interleaved<Es>...>;

}  // namespace coppice
