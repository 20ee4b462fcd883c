// SPDX-License-Identifier: BSD-3-Clause
// The service that rows.py drives. Against commit 9174f75 it lacks what release 0.4 has added.
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#if __has_include(<coppice/coppice.hpp>)
#include <coppice/coppice.hpp>
#define HAS_ROWS
#endif

namespace http = coppice::http;

struct meter_state {
  int count = 0, minutes = 0;
};
struct increment {
  static constexpr std::string_view name = "upgrade.increment";
  std::string id;
  static constexpr auto key = &increment::id;
  using reply = meter_state;
};
struct log_in {
  static constexpr std::string_view name = "upgrade.log_in";
  std::string id;
  static constexpr auto key = &log_in::id;
  using reply = coppice::done;
};
struct reset {
  static constexpr std::string_view name = "upgrade.reset";
  std::string id;
  static constexpr auto key = &reset::id;
  using reply = coppice::done;
};
struct minute_ended {
  static constexpr std::string_view name = "upgrade.minute_ended";
};

struct meter : coppice::durable<meter_state, increment, log_in, reset, minute_ended> {
  coppice::done on(const reset&) { return erase(), coppice::done{}; }
  void on(const minute_ended&) { ++change().minutes; }
#ifdef HAS_ROWS
  static constexpr coppice::journal<int> counts{.name = "counts"};
  static constexpr coppice::table<int, int> squares{.name = "squares"};
  static constexpr coppice::journal<int> recent{.name = "recent", .max_entries = 3};
  static constexpr auto collections = std::tuple{counts, squares, recent};
  meter_state on(const increment&) {
    const int count = ++change().count;
    counts.append(*this, count);
    recent.append(*this, count);
    squares.put(*this, count, count * count);
    squares.erase(*this, count - 2);
    remind_on(*this, "minute", {"* * * * *", "UTC"}, minute_ended{});
    return state();
  }
  coppice::result<coppice::done> on(const log_in&) {
    return fail(coppice::failure_kind::unauthenticated, "send a token");
  }
#else
  meter_state on(const increment&) { return ++change().count, state(); }
  coppice::done on(const log_in&) { return {}; }
#endif
};

int main(int argc, char** argv) {
  coppice::program service{"rows", "The service of the upgrade test for rows."};
  http::door_options listener;
  service.option("--door", listener.address, "the HTTP listener's address");
  return service.run(argc, argv, [&listener](coppice::children& top) {
    const auto meters = top.keyed<meter>("meters");
    http::routes api;
    api.post<increment>("/meters/{id}", meters);
    api.remove<reset>("/meters/{id}", meters);
    api.get<log_in>("/logins/{id}", meters);
#ifdef HAS_ROWS
    api.get("/meters", top.index<meter, &meter_state::count>("by-count", meters));
#endif
    top.add<http::door>({.id = "door", .backoff = {}}, listener, top.add<http::router>("api", api));
  });
}
