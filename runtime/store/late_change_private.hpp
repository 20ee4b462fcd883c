// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <utility>

namespace coppice::store {

/// Whether the request is unanswered, and its caller's deadline has passed.
template <class T>
bool is_late(reply_slot<T>& slot, detail::tick now) {
  const detail::request* const asked = detail_slot::peek(slot);
  return asked && asked->until != 0 && asked->until <= now;
}

/// Call this before each attempt to send a change. If the caller's deadline has passed, it answers
/// `expired` and turns the change into a version check, so that the batch keeps its shape. An
/// earlier attempt may still have been committed. Answering the slot again has no effect.
inline void expire_if_late(change& c, reply_slot<written>& slot, detail::tick now) {
  if (!is_late(slot, now)) return;
  slot.answer(error{errc::expired, "the deadline passed before the store confirmed the change"});
  c = {std::move(c.key), 0, {}, true};
}

}  // namespace coppice::store
