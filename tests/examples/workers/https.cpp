// SPDX-License-Identifier: BSD-3-Clause
// An echo service behind a listener with TLS.
#include <coppice/coppice.hpp>

using namespace coppice;
using namespace std::chrono_literals;

struct echo {
  std::string text;
  std::optional<int> delay_ms;
  using reply = std::string;
};
struct headline {
  static constexpr std::string_view name = "https.headline";
  std::string text;
  using reply = done;
};

class echoer : public actor<interleaved<echo>> {
 public:
  task<std::string> on(const echo& e) {
    if (e.delay_ms) {
      log(*this, "delaying " + e.text);
      auto waiting = pause(std::chrono::milliseconds{*e.delay_ms});
      co_await waiting;
    }
    co_return e.text;
  }
};

int main(int argc, char** argv) {
  program service{"https", "Echoes text over TLS."};
  http::listener_options listener{.deadline = 5s};
  service.option("--listen", listener.address, "where the API listens");
  service.option("--connections", listener.connections, "the most open connections");
  service.option("--certificate", listener.tls_certificate, "a PEM file");
  service.option("--key", listener.tls_key, "a PEM file");
  return service.run(argc, argv, [&](children& top) {
    const auto echoes = top.add<echoer>("echo");
    const auto news = top.topic<headline>("news");
    http::routes api{{.streams = 20'000}};
    api.post<echo>("/echo", echoes);
    api.post<headline>("/news", news);
    api.events("/news", news);
    api.socket<echo>("/socket", echoes, news);
    top.add<http::listener>("listener", listener, top.add<http::router>("api", api));
  });
}
