// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "booking_state.hpp"
#include "cashier.hpp"
#include "flight.hpp"

#include <coppice/coppice.hpp>

#include <string>
#include <string_view>
#include <tuple>
#include <utility>

namespace travel {

struct book {
  static constexpr std::string_view name = "travel.book";
  std::string customer;
  std::string id;
  std::string flight;
  std::string card;
  static constexpr auto key = std::tuple{&book::customer, &book::id};
  using reply = booking_state;
};

struct get_booking {
  static constexpr std::string_view name = "travel.get_booking";
  std::string customer;
  std::string id;
  static constexpr auto key = std::tuple{&get_booking::customer, &get_booking::id};
  using reply = booking_state;
};

struct webhook {
  static constexpr std::string_view name = "travel.webhook";
  std::string customer;
  std::string id;
  settlement outcome = settlement::failed;
  static constexpr auto key = std::tuple{&webhook::customer, &webhook::id};
  using reply = coppice::done;
};

/// The reminder for the timeout of the current step.
struct overdue {
  static constexpr std::string_view name = "travel.overdue";
};

inline constexpr coppice::journal<step> steps{.name = "steps"};

/// A workflow that holds a seat, charges a card and waits for the provider's webhook, or undoes all
/// of that. docs/concepts/workflows.md explains it.
class booking
    : public coppice::durable<booking_state, book, get_booking, seat_answer, webhook, overdue,
                              coppice::activity_result<charge>, coppice::activity_result<refund>> {
 public:
  static constexpr auto collections = std::tuple{steps};

  booking(coppice::ref<hold_seat, release_seat> flights, coppice::activity_ref<charge> charges,
          coppice::activity_ref<refund> refunds)
      : flights_(std::move(flights)), charges_(std::move(charges)), refunds_(std::move(refunds)) {}

  coppice::result<booking_state> on(const book& request) {
    if (state().status == step::none) {
      change() = {request.customer, request.id, request.flight, request.card};
      enter(step::reserving);
      deliver(*this, flights_, hold_seat{request.flight, request.customer, request.id});
      remind_after(*this, "overdue", 30s, overdue{});
    }
    if (request.flight != state().flight || request.card != state().card) {
      return coppice::fail(coppice::failure_kind::conflict, "another booking has this id");
    }
    return state();
  }

  coppice::result<booking_state> on(const get_booking&) {
    if (state().status == step::none) {
      return coppice::fail(coppice::failure_kind::not_found, "no such booking");
    }
    return state();
  }

  coppice::done on(const seat_answer& answer) {
    if (state().status != step::reserving) {
      return {};  // the step has timed out
    }
    if (answer.seat == 0) {
      enter(step::cancelled, "sold out");
      return {};
    }
    change().seat = answer.seat;
    change().cents = answer.cents;
    enter(step::charging);
    const payment what{state().customer, state().id, state().card, answer.cents};
    start_activity(*this, charges_, charge{what});
    return {};
  }

  coppice::done on(const coppice::activity_result<charge>& result) {
    change().charged = result.request;
    if (state().outcome) {
      settle();  // the webhook was faster
    } else if (!result.outcome && result.outcome.error().not_executed()) {
      cancel("the payment could not be started");
    } else if (!result.outcome) {
      begin_refund("the provider did not answer");  // the card may have been charged
    } else if (!result.outcome->charge) {
      cancel("the card was declined");
    } else {
      enter(step::settling);
      remind_after(*this, "overdue", 10s, overdue{});
    }
    return {};
  }

  coppice::done on(const webhook& hook) {
    if (state().status != step::charging && state().status != step::settling) {
      return {};  // it is late, or a duplicate
    }
    change().outcome = hook.outcome;
    if (state().status == step::settling) {
      settle();
    }
    return {};
  }

  void on(const overdue&) {
    if (state().status == step::reserving) {
      cancel("the flight did not answer");
    } else {
      begin_refund("the payment was not confirmed in time");
    }
  }

  coppice::done on(const coppice::activity_result<refund>& result) {
    if (result.outcome) {
      cancel(state().reason);
    } else {
      start_activity(*this, refunds_, result.request);  // with the same idempotency key
    }
    return {};
  }

 private:
  void enter(step next, std::string reason = {}) {
    change().status = next;
    change().reason = std::move(reason);
    steps.append(*this, next);
    cancel_reminder(*this, "overdue");
  }

  void settle() {
    if (state().outcome == settlement::settled) {
      enter(step::confirmed);
    } else {
      begin_refund("the payment has failed");
    }
  }

  void begin_refund(std::string reason) {
    enter(step::refunding, std::move(reason));
    start_activity(*this, refunds_, refund{state().charged.value()});
  }

  void cancel(std::string reason) {
    enter(step::cancelled, std::move(reason));
    change().seat = 0;
    deliver(*this, flights_, release_seat{state().flight, state().customer, state().id});
  }

  const coppice::ref<hold_seat, release_seat> flights_;
  const coppice::activity_ref<charge> charges_;
  const coppice::activity_ref<refund> refunds_;
};

}  // namespace travel
