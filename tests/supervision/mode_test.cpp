// SPDX-License-Identifier: BSD-3-Clause
// Degraded modes, and guards that count replies as failures.
#include "offered_load.hpp"

#include <doctest/doctest.h>

#include <coppice/supervision/mode.hpp>
#include <coppice/supervision/modes/mode_registry_private.hpp>

#include <deque>
#include <stdexcept>
#include <string>

using namespace coppice;
using namespace offered_load;

namespace {

struct http_response {
  int status;
};
struct get_page {
  static constexpr bool idempotent = true;
  using reply = http_response;
};
struct post_form {
  using reply = http_response;
};
struct web_script {
  std::deque<int> next;  ///< statuses; afterwards `otherwise`
  int otherwise = 200;
  int requests = 0;
  bool may_start = true;
};

class web_site : public actor<get_page, post_form> {
 public:
  explicit web_site(web_script* script) : script_(script) {
    if (!script->may_start) throw std::runtime_error{"no connection"};
  }
  http_response on(const get_page&) { return respond(); }
  http_response on(const post_form&) { return respond(); }

 private:
  http_response respond() {
    ++script_->requests;
    if (script_->next.empty()) return {script_->otherwise};
    const int code = script_->next.front();
    script_->next.pop_front();
    return {code};
  }
  web_script* script_;
};

/// `/shop/services/site`, a guard in front of it, and a mode that depends on the guard.
struct degradable : stage::world {
  degradable() {
    open([this](children& top) {
      self = top.self();
      site = top.subtree("services", [this](children& services) {
        return services.add<web_site>({.id = "site", .backoff = {}, .park = true}, &script);
      });
      guarded = top.guard({.id = "guard"}, site, [](const http_response& r) {
        return r.status == 429 || r.status == 503;
      });
      basic = top.mode({.id = "basic", .when = {guarded}});
    });
  }
  ~degradable() { stop(); }

  /// As a handler would: one request every 100 ms, unless the mode is on.
  void browse(milliseconds time) {
    for (const milliseconds end = run.now() + time; run.now() < end; run.advance(100ms))
      if (!basic) run.begin_ask(guarded, post_form{}, 1s);
  }
  std::string changes() const {
    std::string all;
    for (const std::string& line : run.logged())
      if (line.find("the mode is") != std::string::npos) all += line + '\n';
    return all;
  }
  detail::mode_registry& registry() {
    return detail::mode_registry::of(detail::core_of(run.system()));
  }

  web_script script;
  supervisor_ref self;
  web_site::address site, guarded;
  mode basic;
};

std::string failure_of(const children::builder& build) {
  stage::world w;
  w.open(build);
  return w.ended();
}

}  // namespace

TEST_CASE("a mode turns on after 2 s with an open breaker, and recovers without any request") {
  degradable d;
  d.script.otherwise = 503;
  d.browse(2'900ms);  // the eleventh request opens the breaker
  CHECK_FALSE(d.basic);
  d.browse(400ms);
  REQUIRE(d.basic);
  CHECK(metrics::value(d.run.system(), "coppice_mode", {{"mode", "basic"}}) == 1);
  d.script.otherwise = 200;
  d.browse(29s);
  CHECK(d.basic);
  d.browse(60s);
  CHECK_FALSE(d.basic);
  CHECK(metrics::value(d.run.system(), "coppice_mode", {{"mode", "basic"}}) == 0);
  CHECK(
      d.changes() ==
      "warning /shop/basic#1 the mode is on mode=basic cause=\"/shop/guard has an open breaker\"\n"
      "info /shop/basic#1 the mode is off mode=basic cause=\"nothing was unhealthy for 30000 "
      "ms\"\n");
}

TEST_CASE("a breaker that stays open without requests turns a mode on only once") {
  degradable d;
  d.script.otherwise = 503;
  d.browse(2s);
  d.run.advance(10min);
  CHECK_FALSE(d.basic);
  CHECK(std::ranges::count(d.changes(), '\n') == 2);
}

TEST_CASE("a mode stays on while a guard's target cannot start, and for 30 s afterwards") {
  degradable d;
  d.script.may_start = false;
  stage::kill(d.site);
  d.run.advance(1'900ms);
  CHECK_FALSE(d.basic);
  d.run.advance(300ms);
  CHECK(d.basic);
  CHECK(d.registry().all().at(0).cause == "/shop/services/site is waiting for a restart");
  d.run.advance(10min);
  d.script.may_start = true;
  while (!d.run.ask(d.site, get_page{}, 100ms)) d.run.advance(100ms);
  d.run.advance(29s);
  CHECK(d.basic);
  d.run.advance(2s);
  CHECK_FALSE(d.basic);
}

TEST_CASE("outages that are shorter than `after` do not add up") {
  degradable d;
  for (int outage = 0; outage < 5; ++outage) {
    d.script.may_start = false;
    stage::kill(d.site);
    d.run.advance(500ms);
    d.script.may_start = true;
    REQUIRE(d.run.ask(d.site, get_page{}));
    d.run.advance(1s);
  }
  CHECK(d.changes().empty());
}

TEST_CASE("an overloaded group turns a mode on, and a group with a similar name does not") {
  mode of_pool, of_other;
  service s{[&](children& top, ledger* book) {
    const auto pool = top.replicas<server>({.id = "pool", .replicas = 2}, book);
    of_pool = top.mode({.id = "basic", .when = {pool}, .recover_after = 5s});
    of_other = top.mode({.id = "other", .when = {top.add<server>("poo", book)}});
    return pool;
  }};
  s.offer(200, 5s);
  CHECK(of_pool);
  CHECK_FALSE(of_other);
  CHECK(s.logged("cause=\"/shop/pool is overloaded\"").size() == 1);
  s.run.advance(7s);
  CHECK_FALSE(of_pool);
}

TEST_CASE("an override applies at once, and ends with the automatic value") {
  degradable d;
  d.registry().set("basic", detail::mode_setting::on);
  CHECK(d.basic);
  d.run.advance(1min);
  CHECK(d.basic);
  d.registry().set("basic", detail::mode_setting::off);
  d.script.may_start = false;
  stage::kill(d.site);
  d.run.advance(10s);
  CHECK_FALSE(d.basic);
  d.registry().set("basic", detail::mode_setting::automatic);
  CHECK(d.basic);
  d.run.advance(1s);
  CHECK(std::ranges::count(d.changes(), '\n') == 3);
  CHECK(d.changes().find("cause=\"set by an operator\"") != std::string::npos);
}

TEST_CASE("a mode keeps its value when its child is restarted") {
  degradable d;
  d.script.may_start = false;
  stage::kill(d.site);
  d.run.advance(3s);
  REQUIRE(d.run.ask(d.self, terminate_child{"basic"}));
  REQUIRE(d.run.ask(d.self, restart_child{"basic"}));
  d.run.advance(1s);
  CHECK(d.basic);
  d.script.may_start = true;
  d.run.advance(2min);
  CHECK_FALSE(d.basic);
}

TEST_CASE("a mode that cannot work is refused with the reason") {
  const auto failure = [](const mode_spec& spec) {
    return failure_of([spec](children& top) { top.mode(spec); });
  };
  CHECK(failure({.id = "a b"}).find("letters, digits") != std::string::npos);
  CHECK(failure({.id = "a", .when = {ref<>{}}}).find("is empty") != std::string::npos);
  CHECK(failure({.id = "a", .recover_after = 25h}).find("`recover_after`") != std::string::npos);
  CHECK(failure_of([](children& top) {
          top.mode({.id = "a"});
          top.supervise("below", [](children& below) { below.mode({.id = "a"}); });
        }).find("already declared in /shop") != std::string::npos);
  CHECK_FALSE(mode{});
}

TEST_CASE("a reply that counts as a failure is retried only if its request is idempotent") {
  degradable d;
  d.script.next = {503, 429};
  CHECK(d.run.ask(d.guarded, get_page{})->status == 200);
  CHECK(d.script.requests == 3);
  d.script.next = {503, 404};
  CHECK(d.run.ask(d.guarded, post_form{})->status == 503);
  CHECK(d.run.ask(d.guarded, get_page{})->status == 404);
  CHECK(d.script.requests == 5);
}

TEST_CASE("the caller gets the last reply when all retries have failed") {
  degradable d;
  d.script.next = {503, 503, 503, 429};
  CHECK(d.run.ask(d.guarded, get_page{})->status == 429);

  d.script.otherwise = 503;
  auto waiting = d.run.begin_ask(d.guarded, get_page{});
  d.run.run_until_idle();
  REQUIRE(d.run.ask(stage::supervisor_of(d.site), terminate_child{"site"}));
  d.run.advance(5s);
  REQUIRE(waiting.answered());
  CHECK(waiting.take()->status == 503);
}

TEST_CASE("a predicate that throws counts the reply as a failure, and does not crash the guard") {
  web_script script;
  stage::world w;
  ref<get_page> guarded;
  w.open([&](children& top) {
    guarded = top.guard({.id = "guard"}, top.add<web_site>("site", &script),
                        [](const http_response&) -> bool { throw std::runtime_error{"a bug"}; });
  });
  CHECK(w.run.ask(guarded, get_page{})->status == 200);
  CHECK(script.requests == 4);
}
