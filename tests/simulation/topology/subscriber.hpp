// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "actors.hpp"

#include <coppice/runtime/durable/durable.hpp>

namespace topology {

/// The consumer of a further subscription. It lists what it has applied in its state.
class subscriber : public durable<stored_state, keyed_message, keyless_message, read_state> {
 public:
  subscriber(context* shared, const subscription_plan* planned)
      : shared_(*shared), planned_(*planned) {}

  task<result<done>> on(const keyed_message& m) { return apply(m.body); }
  task<result<done>> on(const keyless_message& m) { return apply(m.body); }
  stored_state on(const read_state&) { return state(); }

 private:
  task<result<done>> apply(payload body) {
    if (planned_.is_stuck && shared_.misbehaving) co_return fail("the subscriber is stuck");
    if (planned_.work > 0ms) {
      auto working = pause(planned_.work);
      co_await working;
    }
    change().received.push_back({message_in(body.label), body.forward});
    co_return done{};
  }

  context& shared_;
  const subscription_plan& planned_;
};

}  // namespace topology
