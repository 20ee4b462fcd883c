// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>

#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

namespace coppice::testing {

/// A probe for one type of request. The test decides when and what it replies.
///
///     coppice::testing::responder<reserve> stock{run.system()};
///     auto order = run.begin_ask(shop, buy{stock.address()});
///     run.run_until_idle();
///     stock.next()->slot.answer(coppice::fail("sold out"));
///
/// Requests that were not taken fail with `unanswered` when its actor ends. A request that was
/// taken must be answered or destroyed before the actor system is.
template <class E>
class responder {
 public:
  /// A received request, and the slot through which the test replies to it.
  struct request {
    E event;
    reply_slot<typename E::reply> slot;
  };

  explicit responder(coppice::system& s, const spawn_options& options = {.id = "responder"})
      : address_(s.spawn<receiver>(options, received_)) {}

  const ref<E>& address() const noexcept { return address_; }

  /// Takes the oldest request, if there is one. It never waits, and any thread may call it.
  std::optional<request> next() { return received_->take(); }

 private:
  struct request_queue {
    std::optional<request> take() {
      const std::lock_guard lock{mutex};
      if (all.empty()) return std::nullopt;
      std::optional<request> oldest{std::move(all.front())};
      all.pop_front();
      return oldest;
    }

    std::mutex mutex;
    std::deque<request> all;
  };

  class receiver : public actor<E> {
   public:
    explicit receiver(std::shared_ptr<request_queue> to) : to_(std::move(to)) {}
    ~receiver() {
      while (to_->take()) continue;
    }

    void on(E event, reply_slot<typename E::reply> slot) {
      const std::lock_guard lock{to_->mutex};
      to_->all.push_back({std::move(event), std::move(slot)});
    }

   private:
    std::shared_ptr<request_queue> to_;
  };

  std::shared_ptr<request_queue> received_ = std::make_shared<request_queue>();
  ref<E> address_;
};

}  // namespace coppice::testing
