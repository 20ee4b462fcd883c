// SPDX-License-Identifier: BSD-3-Clause
// The service of origins_test.py. It logs the requests that it leaves unanswered.
#include <coppice/actors/log.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

struct headline {
  static constexpr std::string_view name = "origins.headline";
  std::string text;
  using reply = done;
};

class pages : public actor<http::request> {
 public:
  void on(const http::request& r, reply_slot<http::response> slot) {
    if (r.path != "/hang")
      return slot.answer(http::response{.content_type = "text/plain",
                                        .body = "a page",
                                        .headers = {{"Cache-Control", "public, max-age=3600"}}});
    log(*this, "a request hangs");
    held_.push_back(std::move(slot));
  }

 private:
  std::vector<reply_slot<http::response>> held_;
};

result<void> check_token(const http::request& r) {
  if (r.query.contains("token")) return {};
  return fail(failure_kind::unauthenticated, "send a token");
}

int main(int argc, char** argv) {
  program service{"origins", "Serves pages of another origin."};
  http::listener_options listener{.max_wait = 50ms};
  std::string origin = "https://app.example";
  std::uint64_t in_flight = listener.max_in_flight, deadline_ms = 120'000;
  service.option("--listen", listener.address, "where the API listens");
  service.option("--origin", origin, "the allowed origin");
  service.option("--connections", listener.connections, "the most open connections");
  service.option("--in-flight", in_flight, "the most requests in flight");
  service.option("--deadline", deadline_ms, "the listener's, in milliseconds");
  service.option("--certificate", listener.tls_certificate, "a PEM file");
  service.option("--key", listener.tls_key, "a PEM file");
  return service.run(argc, argv, [&](children& top) {
    listener.max_in_flight = static_cast<std::uint32_t>(in_flight);
    listener.deadline = std::chrono::milliseconds{deadline_ms};
    const auto news = top.topic<headline>("news");
    http::routes api{{.deadline = 1h}};
    api.allow_origin(origin);
    api.get<http::request>("/{page}", top.add<pages>("pages"), {.is_public = true});
    auto members = api.group(check_token);
    members.put<headline>("/news", news);
    members.events("/news", news);
    members.socket<headline>("/socket", news);
    top.add<http::listener>("listener", listener, top.add<http::router>("api", api));
  });
}
