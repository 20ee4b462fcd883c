// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/coppice.hpp>

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>

namespace travel {

struct open_flight {
  static constexpr std::string_view name = "travel.open_flight";
  std::string flight;
  std::string agent;  ///< the authenticated employee
  int seats = 0;
  int cents = 0;
  static constexpr auto key = &open_flight::flight;
  using reply = coppice::done;
};

struct hold_seat {
  static constexpr std::string_view name = "travel.hold_seat";
  std::string flight;
  std::string customer;
  std::string id;  ///< of the booking
  static constexpr auto key = &hold_seat::flight;
  using reply = coppice::done;
};

/// The compensation for `hold_seat`.
struct release_seat {
  static constexpr std::string_view name = "travel.release_seat";
  std::string flight;
  std::string customer;
  std::string id;
  static constexpr auto key = &release_seat::flight;
  using reply = coppice::done;
};

/// A flight delivers this to the booking that has sent `hold_seat`.
struct seat_answer {
  static constexpr std::string_view name = "travel.seat_answer";
  std::string customer;
  std::string id;
  int seat = 0;  ///< 0: the flight is sold out, or not open
  int cents = 0;
  static constexpr auto key = std::tuple{&seat_answer::customer, &seat_answer::id};
  using reply = coppice::done;
};

struct flight_state {
  int seats = 0;
  int cents = 0;
  std::string opened_by{};
  std::map<std::string, int> held{};  ///< seats, by the key of their booking
  std::set<std::string> released{};  ///< the bookings that have released a seat before holding it
};

/// Gives each of its seats to at most one booking.
class flight : public coppice::durable<flight_state, open_flight, hold_seat, release_seat> {
 public:
  coppice::result<coppice::done> on(const open_flight& request) {
    if (request.seats < 1 || request.seats > max_seats || request.cents < 1) {
      return coppice::fail("a flight needs 1 to 1,000 seats, and a price");
    }
    const bool is_repeat = request.seats == state().seats && request.cents == state().cents;
    if (state().seats != 0 && !is_repeat) {
      return coppice::fail(coppice::failure_kind::conflict, "the flight is already open");
    }
    change().seats = request.seats;
    change().cents = request.cents;
    change().opened_by = request.agent;
    return coppice::done{};
  }

  coppice::done on(const hold_seat& request) {
    const std::string holder = coppice::join_key({request.customer, request.id});
    if (state().released.contains(holder)) {
      change().released.erase(holder);  // the compensation has overtaken this command
      return {};
    }
    const int seat = first_free_seat();
    if (seat != 0) {
      change().held[holder] = seat;
    }
    deliver(*this, bookings_, seat_answer{request.customer, request.id, seat, state().cents});
    return {};
  }

  coppice::done on(const release_seat& request) {
    const std::string holder = coppice::join_key({request.customer, request.id});
    if (change().held.erase(holder) == 0) {
      change().released.insert(holder);
    }
    return {};
  }

 private:
  static constexpr int max_seats = 1'000;

  int first_free_seat() const {
    std::set<int> taken;
    for (const auto& [holder, seat] : state().held) {
      taken.insert(seat);
    }
    for (int seat = 1; seat <= state().seats; ++seat) {
      if (!taken.contains(seat)) {
        return seat;
      }
    }
    return 0;
  }

  const coppice::ref<seat_answer> bookings_ = coppice::find_group<seat_answer>(*this, "bookings");
};

}  // namespace travel
