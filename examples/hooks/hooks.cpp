// SPDX-License-Identifier: BSD-3-Clause
// Accepts webhooks, stores them, and delivers them to receivers that are sometimes unavailable.
//
//     curl 'http://127.0.0.1:8080/?id=7&url=http://127.0.0.1:9000/' -d 'hello'
#include <coppice/coppice.hpp>

using namespace std::chrono_literals;
namespace http = coppice::http;

struct hook {
  static constexpr std::string_view name = "hooks.hook";
  std::string id, url, body;
  using reply = coppice::done;
};

// Delivers one hook at a time. The reply decides whether the queue retries the hook.
class courier : public coppice::actor<hook> {
 public:
  explicit courier(coppice::ref<http::fetch> web) : web_(std::move(web)) {}
  coppice::task<coppice::result<coppice::done>> on(const hook& h) {
    const auto begun = now(*this);
    http::fetch post{.method = "POST", .url = h.url, .body = h.body};
    post.headers = {{"idempotency-key", h.id}};  // it may arrive twice
    auto posting = ask(web_, std::move(post), 10s);
    auto answer = co_await posting;
    if (!answer && answer.error().not_executed()) co_return coppice::retry_later("nobody is there");
    if (!answer) co_return answer.error();  // uses up one attempt
    took_.add(now(*this) - begun);
    const std::string status = "it answers " + std::to_string(answer->status);
    if (answer->status >= 500) co_return coppice::retry_later(status);
    if (answer->status >= 300) co_return coppice::fail(status);
    co_return coppice::done{};
  }

 private:
  coppice::ref<http::fetch> web_;
  coppice::metrics::histogram took_{"hooks_delivery_seconds", "From the request to its answer."};
};

// Responds with 202 once the hook is committed.
class gate : public coppice::reentrant_actor<http::request> {
 public:
  explicit gate(coppice::ref<hook> hooks) : hooks_(std::move(hooks)) {}
  coppice::task<http::response> on(const http::request& r) {
    const auto id = r.query.find("id"), url = r.query.find("url");
    if (id == r.query.end() || url == r.query.end())
      co_return http::refusal(400, "id and url are needed");
    auto taking = ask(hooks_, hook{id->second, url->second, r.body}, 5s);
    auto taken = co_await taking;
    if (!taken) co_return http::refusal(503, taken.error().message());
    co_return http::response{.status = 202};
  }

 private:
  coppice::ref<hook> hooks_;
};

int main(int argc, char** argv) {
  coppice::program service{"hooks", "Takes webhooks and delivers them."};
  http::listener_options listener;
  std::uint64_t attempts = 20;
  bool inner = false;
  service.option("--listen", listener.address, "where the API listens");
  service.option("--tries", attempts, "until a hook is given up", 1, 1'000);
  service.flag("--inner", inner, "delivers to addresses of this machine and network, too");
  return service.run(argc, argv, [&](coppice::children& top) {
    auto web = top.add<http::client>("web", http::client_options{.public_only = !inner});
    auto couriers = top.replicas<courier>(
        {.id = "couriers", .role = "courier", .replicas = 32, .max_in_flight = 1}, web);
    const coppice::retry_options retry{
        .initial_delay = 1s, .max_delay = 1h, .max_attempts = static_cast<std::uint32_t>(attempts)};
    auto hooks = top.queue({.id = "hooks", .role = "courier", .retry = retry}, couriers);
    auto gates = top.add<gate>("gate", hooks);
    top.replicas<http::listener>({.id = "door", .role = "door"}, listener, gates);
  });
}
