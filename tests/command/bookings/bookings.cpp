// SPDX-License-Identifier: BSD-3-Clause
// A workflow that can get stuck, for docs/operating/workflows.md. A booking waits for a payment
// that never comes. When that is overdue, the booking is cancelled.
#include "explain.hpp"

#include <coppice/coppice.hpp>

#include <string>

using namespace std::chrono_literals;
namespace http = coppice::http;
using coppice::done;

namespace {

struct book {
  static constexpr std::string_view name = "travel.book";
  std::string customer, id, language;
  static constexpr auto key = std::tuple{&book::customer, &book::id};
  using reply = done;
};
struct overdue {
  static constexpr std::string_view name = "travel.overdue";
};
struct booking_state {
  std::string status{}, language{}, reason{};
};

constexpr coppice::journal<std::string> steps{.name = "steps"};

class booking : public coppice::durable<booking_state, book, overdue> {
 public:
  static constexpr auto collections = std::tuple{steps};

  done on(const book& b) {
    change().language = b.language;
    remind_after(*this, "overdue", 100ms, overdue{});
    enter("settling");
    return {};
  }
  void on(const overdue&) {
    change().reason = explain_timeout(state().language);
    enter("cancelled");
  }

 private:
  void enter(const std::string& status) {
    change().status = status;
    steps.append(*this, status);
  }
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program service{"travel", "A service for the runbook about stuck workflows."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where the API listens");
  return service.run(argc, argv, [&](coppice::children& top) {
    // With these options, the first failure leaves a booking as stuck as the twelfth would.
    const coppice::inbox_options inbox{
        .retry = {.initial_delay = 1h, .max_delay = 1h, .max_attempts = 20}, .report_after = 1s};
    const auto bookings = top.keyed<booking>({.id = "bookings", .inbox = inbox});
    top.index<booking, &booking_state::status>("by-status", bookings);
    http::routes api;
    api.post<book>("/bookings", bookings);
    top.add<http::listener>("listener", listener, top.add<http::router>("api", api));
  });
}
