// SPDX-License-Identifier: BSD-3-Clause
// The builds of one service in one program, for docs/operating/deploying.md and
// tests/examples/deployments.py. It also compiles with release 0.3, which knows no versions.
#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <cstdlib>
#include <stdexcept>

struct status_v1 {
  int battery = 0;
  int signal = 0;
  std::int64_t reports = 0;
};
struct status {
  double battery = 0;
  std::int64_t reports = 0;

  static constexpr int schema_version = 2;
  using previous_version = status_v1;  // may have a previous version of its own
  static status upgrade(const status_v1& old) { return {1.0 * old.battery, old.reports}; }
  static status_v1 downgrade(const status& now) {  // optional
    return {static_cast<int>(now.battery), 0, now.reports};
  }
};
struct edited_status {
  double battery = 0;
  std::int64_t reports = 0;
};
struct one_way_status {
  double battery = 0;
  std::int64_t reports = 0;

  static constexpr int schema_version = 2;
  using previous_version = status_v1;
  static one_way_status upgrade(const status_v1& old) {
    if (old.battery < 0) throw std::range_error{"the battery is negative"};
    return {1.0 * old.battery, old.reports};
  }
};

struct report_v1 {
  static constexpr std::string_view name = "lockers.report";
  std::string id, request;
  int battery = 0;
  static constexpr auto key = &report_v1::id;
  static constexpr auto idempotency_key = &report_v1::request;
  using reply = status_v1;
};
struct report {
  static constexpr std::string_view name = "lockers.report";
  std::string id, request;
  double battery = 0;
  static constexpr auto key = &report::id;
  static constexpr auto idempotency_key = &report::request;
  using reply = status;

  static constexpr int schema_version = 2;
  using previous_version = report_v1;
  static report upgrade(const report_v1& x) { return {x.id, x.request, 1.0 * x.battery}; }
  static report_v1 downgrade(const report& x) {
    return {x.id, x.request, static_cast<int>(x.battery)};
  }
};

template <class State, class Report>
class locker : public coppice::durable<State, Report> {
 public:
  explicit locker(std::string bug) : bug_(std::move(bug)) {
    if (bug_ == "keys") throw std::runtime_error{"no such depot"};
  }

  coppice::task<coppice::result<typename Report::reply>> on(const Report& r) {
    if (bug_ == "throws") throw std::runtime_error{"a bug"};
    if (bug_ == "exits") std::_Exit(3);
    if (bug_ == "postpones") co_return coppice::retry_later("the depot is closed");
    State& now = this->change();
    now.battery = r.battery;
    ++now.reports;
    if (bug_ == "writes") {
      auto committed = coppice::commit(*this);
      co_await committed;
      co_return coppice::error{coppice::errc::crashed, "a bug after a change"};
    }
    co_return typename Report::reply{.battery = r.battery, .reports = now.reports};
  }

 private:
  const std::string bug_;
};

template <class State, class Report>
void add_lockers(coppice::children& to, const std::string& bug, coppice::http::routes& api) {
  const auto lockers = to.keyed<locker<State, Report>>("lockers", bug);
  api.post<Report>("/lockers/{id}", lockers);
#if __has_include(<coppice/runtime/http/presence.hpp>)  // release 0.3 has no WebSockets
  api.socket<Report>("/lockers/{id}/socket", lockers);
#endif
}

struct inspection {
  static constexpr std::string_view name = "lockers.inspection";
  std::string id;
  static constexpr auto key = &inspection::id;
  using reply = coppice::done;
};
struct repair {
  static constexpr std::string_view name = "lockers.repair";
  std::string id;
  static constexpr auto key = &repair::id;
  using reply = coppice::done;
};

/// Has more inspections than a check samples and, after them, a repair while the battery is empty.
template <class... Repair>
struct serviced_locker : coppice::durable<status_v1, report_v1, inspection, Repair...> {
  status_v1 on(const report_v1& r) {
    for (int i = 0; i < 600; ++i)
      remind_every(*this, std::to_string(i), std::chrono::hours{1}, inspection{r.id});
    if (r.battery == 0) (remind_every(*this, "repair", std::chrono::hours{2}, Repair{r.id}), ...);
    else cancel_reminder(*this, "repair");
    return this->state();
  }
  coppice::done on(const inspection&) { return {}; }
  coppice::done on(const repair&) { return {}; }
};

/// It needs a lease, which a program that only describes itself cannot get.
struct inspector : coppice::singleton_actor<inspection> {
  coppice::done on(const inspection&) { return {}; }
};

struct planner : coppice::durable<status_v1, inspection> {
  explicit planner(bool is_broken) {
    if (is_broken) throw std::runtime_error{"no such zone"};
  }
  coppice::done on(const inspection&) { return {}; }
};

int main(int argc, char** argv) {
  coppice::program program{"lockers", "Keeps the status of parcel lockers."};
  std::string release = "first", bug, role, singleton = "inspector";
  coppice::http::listener_options listener{.address = "127.0.0.1:0"};
  program.option("--release", release,
                 "first, edited, migrating, one-way, planning, leasing, repairs or inspections");
  program.option("--bug", bug,
                 "none; what the handler does: throws, exits, writes or postpones; or what cannot "
                 "start: keys or singleton");
  program.option("--role", role, "of the singleton of `leasing`; also adds a keyed group with it");
  program.option("--singleton", singleton, "the id of that singleton");
  program.option("--listen", listener.address, "where the API listens");
  return program.run(argc, argv, [&](coppice::children& top) {
    // The check has to find a group below a nested builder too.
    top.supervise("service", [=](coppice::children& service) {
      coppice::http::routes api;
      if (release == "first") add_lockers<status_v1, report_v1>(service, bug, api);
      else if (release == "edited") add_lockers<edited_status, report>(service, bug, api);
      else if (release == "one-way") add_lockers<one_way_status, report>(service, bug, api);
      else if (release == "repairs")
        api.post<report_v1>("/lockers/{id}", service.keyed<serviced_locker<repair>>("lockers"));
      else if (release == "inspections")
        api.post<report_v1>("/lockers/{id}", service.keyed<serviced_locker<>>("lockers"));
      else add_lockers<status, report>(service, bug, api);
      if (release == "planning") service.singleton<planner>("planner", bug == "singleton");
      if (release == "leasing") service.singleton<inspector>({.id = singleton, .role = role});
      if (!role.empty()) service.keyed<planner>({.id = "plans", .role = role}, false);
      service.add<coppice::http::listener>({.id = "listener", .backoff = {}}, listener,
                                           service.add<coppice::http::router>("api", api));
    });
  });
}
