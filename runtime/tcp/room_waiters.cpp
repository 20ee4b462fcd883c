// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/room_waiters_private.hpp>

#include <cstddef>
#include <utility>

namespace coppice::tcp {

namespace {

/// Unlike `answer`, this records no failure of the actor that happens to be running.
void refuse_room(reply_slot<done>& waiter, errc code, const std::string& why) {
  detail::answer_failed(detail_slot::take(waiter), code, make_cause(why));
}

}  // namespace

void room_waiters::add(reply_slot<done> waiter, detail::tick now) {
  constexpr std::size_t limit = 16'384;
  if (all_.size() == all_.capacity() || all_.size() == limit) {
    for (reply_slot<done>& old : all_)
      if (detail_slot::peek(old)->until <= now)
        refuse_room(old, errc::timeout, "no room within the deadline");
    std::erase_if(all_, [](const reply_slot<done>& old) { return !old; });
  }
  if (all_.size() < limit) return all_.push_back(std::move(waiter));
  refuse_room(waiter, errc::limit,
              "16,384 calls of `room` wait for this socket; await each call before the next");
}

void room_waiters::succeed() {
  for (reply_slot<done>& waiter : std::exchange(all_, {})) waiter.answer(done{});
}

void room_waiters::fail(const std::string& why) {
  for (reply_slot<done>& waiter : std::exchange(all_, {}))
    refuse_room(waiter, errc::unreachable, why);
}

}  // namespace coppice::tcp
