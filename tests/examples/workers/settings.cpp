// SPDX-License-Identifier: BSD-3-Clause
// A service that reports the settings of its node and of an isolated replica.
#include <coppice/coppice.hpp>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <stdexcept>
#include <string>
#include <vector>

using namespace std::chrono_literals;

struct report {
  using reply = std::string;
};
struct quit {
  using reply = coppice::done;
};

namespace {
std::string greeting = "hello";
}

class reporter : public coppice::actor<report, quit> {
 public:
  void started() {
    if (greeting == "fatal") throw std::runtime_error{"this build cannot start"};
  }
  std::string on(const report&) { return greeting; }
  coppice::done on(const quit&) { std::_Exit(1); }
};

int main(int argc, char** argv) {
  coppice::program service{"gateway", "Accepts readings from devices."};
  std::uint16_t port = 8080;
  int max_batch = 100;
  std::chrono::milliseconds timeout = 5s;
  std::vector<std::chrono::milliseconds> retry_delays{100ms, 1s};
  bool verbose = false;
  service.option("--port", port, "where devices connect");
  service.option("--max-batch", max_batch, "readings per commit", 1, 10'000);
  service.option("--timeout", timeout, "how long a device may be silent");
  service.option("--retry-delays", retry_delays, "the waits between attempts");
  service.flag("--verbose", verbose, "log each reading");

  coppice::http::listener_options listener;
  double sample = 0.5;
  std::vector<std::string> zones{"north"};
  bool caches = true, prints = false;
  service.option("--listen", listener.address, "where the API listens");
  service.option("-g,--greeting", greeting, "what the reporters answer");
  service.option("--sample", sample, "a fraction", -1, 1);
  service.option("--zones", zones, "a list of texts");
  service.option("--workers", service.node().workers, "has the name of a built-in flag");
  service.option("--grace", service.node().stop_deadline, "shares a built-in flag's variable");
  service.flag("!--no-cache", caches, "a negated flag");
  service.flag("--print", prints, "print the settings and exit");
  service.when_up([&](coppice::node&) {
    if (!prints) return;
    std::cout << "port=" << port << " max_batch=" << max_batch << " timeout=" << timeout.count()
              << " verbose=" << verbose << " caches=" << caches << " greeting=" << greeting
              << " sample=" << sample << " workers=" << service.node().workers
              << " grace=" << service.node().stop_deadline.count() << " delays=";
    for (const auto delay : retry_delays) std::cout << delay.count() << ';';
    std::cout << " zones=";
    for (const std::string& zone : zones) std::cout << zone << ';';
    std::cout << '\n';
    service.end().stop();
  });
  return service.run(argc, argv, [&](coppice::children& top) {
    if (prints) return;
    const auto isolated =
        top.isolated<reporter>({.id = "of-" + service.node().node, .replicas = 1}, {});
    coppice::http::routes api;
    api.get<report>("/node", top.add<reporter>("local"));
    api.get<report>("/replica", isolated);
    api.post<quit>("/quit", isolated);
    top.add<coppice::http::listener>("listener", listener,
                                     top.add<coppice::http::router>("api", api));
  });
}
