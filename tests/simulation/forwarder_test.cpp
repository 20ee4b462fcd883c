// SPDX-License-Identifier: BSD-3-Clause
// A queue, its forwarder and that one's receiver on different nodes.
#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include "three_trees.hpp"

#include <stdexcept>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct letter {
  static constexpr std::string_view name = "test.letter";
  using reply = done;
};
struct route_to {
  ref<letter> receiver;
};

struct mail_server {
  bool is_down = true;
  int handled = 0;
};
struct mailer : actor<letter> {
  explicit mailer(mail_server* with) : server(*with) {
    if (server.is_down) throw std::runtime_error{"the mail server is down"};
  }
  done on(const letter&) {
    ++server.handled;
    return {};
  }
  mail_server& server;
};
struct relay : actor<letter, route_to> {
  void on(const route_to& x) { to = x.receiver; }
  void on(const letter& x, reply_slot<done> slot) { delegate(*this, to, x, std::move(slot)); }
  ref<letter> to;
};

struct refs {
  ref<letter> queue;
  ref<letter, route_to> forwarder;
};

}  // namespace

TEST_CASE("a refusal returns to its queue through forwarders on other nodes") {
  mail_server server;
  simulated_trees::three_trees<refs> c{
      {}, true, [&server](children& top, refs& own, std::size_t node) {
        if (node == 2)
          top.add<mailer>({.id = "mailer", .backoff = {10ms, 1s, 1}, .park = true}, &server);
        own.forwarder = top.add<relay>("relay");
        own.queue = top.queue<letter>({.id = "letters", .retry = {1s, 10s, 1}}, own.forwarder);
      }};
  c.start();
  const std::array next{"beta:/app/relay", "gamma:/app/relay", "gamma:/app/mailer"};
  for (std::size_t i = 0; i < 3; ++i)
    c.send(i, c.at[i].forwarder, route_to{c.run[i].cluster().at<letter>(next[i]).value()});
  c.run.advance(5s);
  for (int i = 0; i < 60; ++i) REQUIRE(c.ask(i % 3, c.at[i % 3].queue, letter{}));
  c.run.advance(30s);

  const result<done> direct = c.ask(0, c.at[0].forwarder, letter{});
  REQUIRE_FALSE(direct);
  CHECK(direct.error().code() == errc::parked);
  CHECK_FALSE(direct.error().not_executed());

  server.is_down = false;
  c.run.advance(1min);
  CHECK(server.handled == 60);
}
