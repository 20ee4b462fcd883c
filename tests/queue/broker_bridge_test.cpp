// SPDX-License-Identifier: BSD-3-Clause
// A queue in front of a broker that does what the test says.
#include <coppice/actors/delegate.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <deque>
#include <map>

#include "durable_stage.hpp"
#include "trace/spans.hpp"

using namespace groups_tools;

namespace {

struct job {
  static constexpr std::string_view name = "broker.job";
  int number = 0;
  using reply = coppice::done;
};
/// As other programs have it, too.
struct line {
  static constexpr std::string_view name = "broker.line";
  static constexpr bool bare = true;
  std::string text;
  using reply = coppice::done;
};

/// What waits with a broker is read by later releases.
const std::string of_the_first_release = "\xa3{i}\x91\x07";

class played_broker : public coppice::detail::event_broker {
 public:
  coppice::result<void> open(std::uint32_t count) override {
    prefetch = count;
    ++opened;
    if (away) return coppice::error{coppice::errc::unreachable, "it is away"};
    return {};
  }
  coppice::result<void> publish(std::uint64_t number, const std::string& body,
                                const headers& with) override {
    bodies[number] = body;
    last_headers = with;
    if (keeps) next.kept.push_back(number);
    return {};
  }
  coppice::result<void> acknowledge(std::uint64_t tag) override {
    confirmed.push_back(tag);
    return {};
  }
  coppice::result<incoming> poll() override {
    if (std::exchange(breaks, false)) return coppice::error{coppice::errc::unreachable, "reset"};
    return std::exchange(next, {});
  }
  void wait(std::function<void()>) override {}
  void forget() override {}

  bool away = false, keeps = true, breaks = false;
  std::uint32_t prefetch = 0;
  int opened = 0;
  std::map<std::uint64_t, std::string> bodies;
  headers last_headers;
  std::vector<std::uint64_t> confirmed;
  incoming next;
};

template <class E>
class worker : public coppice::actor<E> {
 public:
  explicit worker(std::vector<E>* all) : all_(all) {}
  coppice::result<coppice::done> on(const E& e) {
    all_->push_back(e);
    if constexpr (std::is_same_v<E, job>)
      if (e.number < 0 && all_->size() == 1)
        return coppice::error{coppice::errc::failed, "not the first time"};
    return coppice::done{};
  }

 private:
  std::vector<E>* all_;
};

class tag_reader : public coppice::actor<job> {
 public:
  explicit tag_reader(coppice::detail::deferral_tag* seen) : seen_(seen) {}
  coppice::done on(const job&) {
    *seen_ = coppice::detail::received_deferral();
    return {};
  }

 private:
  coppice::detail::deferral_tag* seen_;
};

template <class E>
struct queue_stage : stage {
  std::shared_ptr<played_broker> broker = std::make_shared<played_broker>();
  std::shared_ptr<played_broker> source = std::make_shared<played_broker>();  ///< of what comes
  std::shared_ptr<played_broker> next = broker;
  std::vector<E> handled;
  coppice::ref<E> jobs;

  queue_stage() {
    store.write_always();
    coppice::detail::queue_registry::of(coppice::detail::core_of(run.system())).open_broker =
        [this](const std::string& queue) {
          if (queue != "jobs") return std::shared_ptr<played_broker>{};
          return std::exchange(next, source);
        };
  }
  void begin() {
    plant([this](coppice::children& site) {
      jobs = site.queue<E>("jobs", site.add<worker<E>>("worker", &handled));
    });
  }
};

}  // namespace

TEST_CASE("an event is answered when the broker has kept it") {
  queue_stage<job> s;
  s.begin();
  s.broker->keeps = false;
  auto asked = s.run.begin_ask(s.jobs, job{7}, 10s);
  s.run.advance(1s);
  CHECK_FALSE(asked.answered());
  REQUIRE(s.broker->bodies.size() == 1);
  CHECK(s.broker->bodies[1] == of_the_first_release);
  s.broker->next.kept = {1};
  s.run.advance(1s);
  CHECK(asked.answered());
  CHECK(s.handled.empty());
}

TEST_CASE("what the broker hands out is confirmed when it is handled, or in the store") {
  queue_stage<job> s;
  s.begin();
  SUBCASE("handled") { s.source->next.events = {{3, false, of_the_first_release}}; }
  SUBCASE("it has failed, and the store tries it again") {
    s.source->next.events = {{3, false, "\xa3{i}\x91\xff"}};
  }
  SUBCASE("somebody may have died of it") {
    s.source->next.events = {{3, true, of_the_first_release}};
  }
  s.run.advance(5s);
  CHECK(s.source->confirmed == std::vector<std::uint64_t>{3});
  CHECK_FALSE(s.handled.empty());
}

TEST_CASE("a delivery that fails straight from the broker is recorded like one from the store") {
  queue_stage<job> s;
  s.begin();
  s.source->next.events = {{3, false, "\xa3{i}\x91\xff"}};
  s.run.advance(5s);
  CHECK(coppice::detail::core_of(s.run.system())
            .failures->count(coppice::detail::failure_type::delivery) == 1);
}

TEST_CASE("a trace continues through the broker, and through the store if that is needed") {
  queue_stage<job> s;
  const auto seen = traced::record(s.run.system(), 0);
  s.begin();
  const auto enqueue = [&s](int number) {
    const auto scope = traced::caller(s.run.system(), traced::sampled_header);
    s.run.begin_ask(s.jobs, job{number});
  };
  const auto consume = [&s] {
    s.run.advance(1s);
    s.source->next.events = {{3, false, s.broker->bodies[1], {}, {}, s.broker->last_headers}};
  };
  std::size_t expected = 2;
  SUBCASE("handled") {
    enqueue(7);
    consume();
    s.run.advance(1s);
    CHECK(coppice::detail::core_of(s.run.system())
              .metrics.value("coppice_queue_delay_seconds_sum", {{"queue", "jobs"}}) >= 1.0);
  }
  SUBCASE("retried from the store") {
    enqueue(-1);
    consume();
    expected = 4;
  }
  SUBCASE("the broker is unavailable") {
    s.broker->away = s.broker->breaks = true;
    enqueue(7);
    expected = 3;
  }
  s.run.advance(10s);
  REQUIRE(seen->all.size() == expected);
  CHECK(std::any_of(seen->all.begin(), seen->all.end(),
                    [](const auto& x) { return x.actor == "/site/worker" && !x.has_failed(); }));
  for (const traced::span_record& x : seen->all)
    CHECK(coppice::detail::hex_of(x.trace) == traced::header_trace_id);
}

TEST_CASE("a deferral tag reaches the consumer, also if its message moves to the store") {
  queue_stage<job> s;
  coppice::detail::deferral_tag seen;
  s.plant([&seen](coppice::children& site) {
    site.queue<job>("jobs", site.add<tag_reader>("worker", &seen));
  });
  const coppice::detail::deferral_tag tag{1, 2, 3};
  played_broker::taken message{3, false, of_the_first_release};
  message.with.deferral = deferral_text(tag);
  SUBCASE("directly") {}
  SUBCASE("redelivered") { message.again = true; }
  SUBCASE("from a newer build") {
    message.body = "\xa5{i,i}\x92\x07\x08";
    message.names = coppice::detail::schema_of<job>().names + "xx";
  }
  s.source->next.events = {message};
  s.run.advance(5s);
  CHECK((seen == tag));
}

TEST_CASE("other producers cannot force more than 100 traces per second") {
  queue_stage<line> s;
  const auto seen = traced::record(s.run.system(), 0);
  s.begin();
  for (std::uint64_t tag = 1; tag <= 150; ++tag)
    s.source->next.events.push_back({tag, false, "text", {}, {}, {traced::sampled_header}});
  s.run.advance(1s);
  CHECK(s.handled.size() == 150);
  CHECK(seen->all.size() == 100);
}

TEST_CASE("what no build can read is a dead letter") {
  queue_stage<job> s;
  s.begin();
  std::string why;
  SUBCASE("no event") {
    s.source->next.events = {{3, false, "hello"}};
    why = "it cannot be read: it is not an event of this queue";
  }
  SUBCASE("a text of somebody else") {
    s.source->next.events = {{3, false, "\xa5hello"}};
    why = "it cannot be read: it is not an event of this queue";
  }
  SUBCASE("damaged") {
    s.source->next.events = {{3, false, "\xa3{i}\x91"}};
    why = "it is damaged";
  }
  s.run.advance(1s);
  CHECK(s.source->confirmed == std::vector<std::uint64_t>{3});
  CHECK(s.handled.empty());
  int letters = 0;
  for (const auto& one : s.store.all.all()) {
    if (one.first.find("/d/") == std::string::npos) continue;
    ++letters;
    CHECK_MESSAGE(one.second.value.find(why) != std::string::npos, one.second.value);
  }
  CHECK(letters == 1);
}

TEST_CASE("what another build can read waits for it in the store") {
  queue_stage<job> s;
  s.begin();
  SUBCASE("more fields") { s.source->next.events = {{3, false, "\xa5{i,i}\x92\x07\x08"}}; }
  SUBCASE("another type") { s.source->next.events = {{3, false, "\xa3{s}\x91\xa5hello"}}; }
  SUBCASE("a wider integer") {
    s.source->next.events = {{3, false, "\xa3{i}\x91\xce\xff\xff\xff\xff"}};
  }
  s.run.advance(1s);
  CHECK(s.source->confirmed == std::vector<std::uint64_t>{3});
  CHECK(s.handled.empty());
  CHECK(coppice::metrics::value(s.run.system(), "coppice_queue_aside", {{"queue", "jobs"}}) == 1);
  CHECK(coppice::metrics::value(s.run.system(), "coppice_queue_dead", {{"queue", "jobs"}}) == 0);
}

TEST_CASE("the field names beside a broker's message decide whether it is read") {
  struct appended {
    int number = 0, fee = 0;
  };
  struct inserted {
    int fee = 0, number = 0;
  };
  queue_stage<job> s;
  s.begin();
  s.source->next.events = {
      {3, false, "\xa5{i,i}\x92\x07\x01", coppice::detail::schema_of<appended>().names},
      {4, false, "\xa5{i,i}\x92\x01\x08", coppice::detail::schema_of<inserted>().names}};
  s.run.advance(1s);
  REQUIRE(s.handled.size() == 1);
  CHECK(s.handled.front().number == 7);
  CHECK(coppice::metrics::value(s.run.system(), "coppice_queue_aside", {{"queue", "jobs"}}) == 1);
}

TEST_CASE("a broker's message names its event, and is not handled as another one") {
  queue_stage<job> s;
  s.begin();
  REQUIRE(s.run.ask(s.jobs, job{1}));
  CHECK(s.broker->last_headers.event == "broker.job");
  s.source->next.events = {{.tag = 3, .body = "\xa3{i}\x91\x07", .with = {.event = "broker.job"}},
                           {.tag = 4, .body = "\xa3{i}\x91\x08", .with = {.event = "broker.bill"}}};
  s.run.advance(1s);
  REQUIRE(s.handled.size() == 1);
  CHECK(s.handled.front().number == 7);
  CHECK(coppice::metrics::value(s.run.system(), "coppice_queue_aside", {{"queue", "jobs"}}) == 1);
}

TEST_CASE("a bare message names no event, and a named message is not taken for a bare one") {
  queue_stage<line> s;
  s.begin();
  REQUIRE(s.run.ask(s.jobs, line{"own"}));
  CHECK(s.broker->last_headers.event.empty());
  s.source->next.events = {{.tag = 3, .body = "foreign"},
                           {.tag = 4, .body = "\xa3{i}\x91\x08", .with = {.event = "broker.job"}}};
  s.run.advance(1s);
  REQUIRE(s.handled.size() == 1);
  CHECK(s.handled.front().text == "foreign");
  CHECK(coppice::metrics::value(s.run.system(), "coppice_queue_aside", {{"queue", "jobs"}}) == 1);
}

TEST_CASE("a broker's messages that wait for a slow consumer are each handled once") {
  class slow : public coppice::actor<job> {
   public:
    explicit slow(int* runs) : runs_(runs) {}
    coppice::task<coppice::done> on(const job&) {
      ++*runs_;
      auto working = pause(2'100ms);
      co_await working;
      co_return coppice::done{};
    }

   private:
    int* runs_;
  };
  int runs = 0;
  queue_stage<job> s;
  s.plant([&runs](coppice::children& top) { top.queue("jobs", top.add<slow>("slow", &runs)); });
  for (std::uint64_t tag = 1; tag <= 64; ++tag)
    s.source->next.events.push_back({tag, false, of_the_first_release});
  s.run.advance(5min);
  CHECK(runs == 64);
  CHECK(s.source->confirmed.size() == 64);
}

TEST_CASE("a message stays with the broker while the receiver behind a forwarder refuses it") {
  struct absent : coppice::actor<job> {
    absent() { throw std::runtime_error{"its server is down"}; }
    coppice::done on(const job&) { return {}; }
  };
  struct relay : coppice::actor<job> {
    explicit relay(coppice::ref<job> receiver) : to(std::move(receiver)) {}
    void on(const job& x, coppice::reply_slot<coppice::done> slot) {
      coppice::delegate(*this, to, x, std::move(slot));
    }
    coppice::ref<job> to;
  };
  queue_stage<job> s;
  s.plant([](coppice::children& top) {
    const coppice::ref<job> receiver =
        top.add<absent>({.id = "absent", .backoff = {10ms, 1h, 1}, .park = true});
    top.queue("jobs", top.add<relay>("relay", receiver));
  });
  s.run.advance(1s);
  s.source->next.events.push_back({1, false, of_the_first_release});
  s.run.advance(5s);
  CHECK(s.source->confirmed.empty());
}

TEST_CASE("foreign messages with many long shapes do not fill a partition's record") {
  queue_stage<job> s;
  s.begin();
  for (std::uint64_t tag = 100; tag < 300; ++tag)
    s.source->next.events.push_back(
        {tag, false, "\xda\x0f\xa4{" + std::to_string(tag) + std::string(4'001, 'x'),
         std::string(4'000, 'n')});
  s.run.advance(1s);
  CHECK(coppice::metrics::value(s.run.system(), "coppice_queue_dead", {{"queue", "jobs"}}) == 200);
}

TEST_CASE("a broker that takes nothing more goes on to hand out") {
  queue_stage<job> s;
  s.begin();
  s.run.advance(1s);
  const int opened = s.source->opened;
  s.broker->keeps = false;
  s.source->next.events = {{3, false, of_the_first_release}};
  for (int i = 0; i < 20; ++i) {
    auto asked = s.run.begin_ask(s.jobs, job{i + 8}, 60s);
    s.run.advance(10ms);
    s.broker->next.refused = {static_cast<std::uint64_t>(i) + 1};
    s.run.advance(100ms);
  }
  CHECK(s.broker->opened > 1);
  CHECK(s.source->opened == opened);
  CHECK(s.source->confirmed == std::vector<std::uint64_t>{3});
}

TEST_CASE("an event in flight into the store is answered before its queue stops") {
  queue_stage<job> s;
  s.broker->away = true;
  s.begin();
  s.store.holds = true;
  auto asked = s.run.begin_ask(s.jobs, job{7}, 60s);
  s.run.advance(1s);
  REQUIRE(s.store.waiting() > 0);
  s.tree->request_stop();
  s.run.advance(1s);
  CHECK_FALSE(asked.answered());
  s.store.write_always();
  s.run.advance(1s);
  REQUIRE(asked.answered());
  CHECK(asked.take());
}

TEST_CASE("while the broker is away, or refuses, the store takes its place") {
  queue_stage<job> s;
  SUBCASE("away") { s.broker->away = true; }
  SUBCASE("it refuses") {
    s.broker->keeps = false;
    s.broker->next.refused = {1};
  }
  s.begin();
  auto asked = s.run.begin_ask(s.jobs, job{7}, 60s);
  for (int i = 0; i < 400 && !asked.answered(); ++i) {
    if (!s.broker->bodies.empty() && !s.broker->away) s.broker->next.refused = {1};
    s.run.advance(100ms);
  }
  REQUIRE(asked.answered());
  CHECK(asked.take());
  s.run.advance(5s);
  REQUIRE(s.handled.size() == 1);
  CHECK(s.handled.front().number == 7);
}

TEST_CASE("of what is in flight only what the broker refuses goes into the store") {
  queue_stage<job> s;
  s.begin();
  s.broker->keeps = false;
  std::vector<decltype(s.run.begin_ask(s.jobs, job{}, 60s))> asked;
  for (int i = 1; i <= 3; ++i) asked.push_back(s.run.begin_ask(s.jobs, job{i}, 60s));
  s.run.advance(10ms);
  s.broker->next.refused = {2};
  s.run.advance(1s);
  CHECK_FALSE(asked[0].answered());
  CHECK(asked[1].answered());
  CHECK(s.broker->opened == 1);
  s.broker->next.kept = {1, 3};
  s.run.advance(1s);
  CHECK(asked[0].answered());
  CHECK(asked[2].answered());
  CHECK(s.broker->opened == 2);  // it may be a lost leader's
  REQUIRE(s.handled.size() == 1);
  CHECK(s.handled.front().number == 2);
}

TEST_CASE("a bare event is the message itself") {
  queue_stage<line> s;
  s.begin();
  REQUIRE(s.run.ask(s.jobs, line{"hello, world"}, 10s));
  CHECK(s.broker->bodies[1] == "hello, world");
  s.source->next.events = {{3, false, "from elsewhere"}};
  s.run.advance(1s);
  REQUIRE(s.handled.size() == 1);
  CHECK(s.handled.front().text == "from elsewhere");
}

TEST_CASE("a broker's message is written once, however long the store is unavailable") {
  queue_stage<job> s;
  s.begin();
  s.run.advance(1s);
  s.store.holds = true;
  s.source->next.events = {{3, true, of_the_first_release}, {4, false, "hello"}};
  s.run.advance(190s);
  CHECK(s.source->confirmed.empty());
  s.store.write_always();
  s.run.advance(5s);
  CHECK(s.source->confirmed.size() == 2);
  CHECK(s.handled.size() == 1);
  CHECK(coppice::metrics::value(s.run.system(), "coppice_queue_dead", {{"queue", "jobs"}}) == 1);
}

TEST_CASE("a node subscribes again only after the store has accepted what it had received") {
  queue_stage<job> s;
  s.begin();
  s.run.advance(1s);
  s.store.holds = true;
  s.source->next.events = {{3, true, of_the_first_release, {}, "a"}};
  s.run.advance(1s);
  s.source->breaks = true;
  s.run.advance(10s);
  CHECK(s.source->prefetch == 0);
  s.store.write_always();
  s.run.advance(5s);
  CHECK(s.source->prefetch == 64);

  s.source->next.events = {{4, true, "\xa3{i}\x91\x08", {}, "a"},  // another with the same id
                           {5, true, of_the_first_release, {}, "a"}};
  s.run.advance(5s);
  CHECK(s.source->confirmed == std::vector<std::uint64_t>{5, 4});
  REQUIRE(s.handled.size() == 2);
  CHECK(s.handled.back().number == 8);
}

TEST_CASE("a full queue keeps a node from subscribing again, an oversized message does not") {
  class refusing : public coppice::actor<line> {
   public:
    explicit refusing(const bool* refuses) : refuses_(refuses) {}
    coppice::result<coppice::done> on(const line&) {
      if (*refuses_) return coppice::error{coppice::errc::failed};
      return coppice::done{};
    }

   private:
    const bool* refuses_;
  };
  bool refuses = true;
  queue_stage<line> s;
  s.plant([&refuses](coppice::children& top) {
    top.queue({.id = "jobs", .capacity = 32}, top.add<refusing>("refusing", &refuses));
  });
  const auto prefetch_after_break = [&s](std::uint64_t count, const std::string& body) {
    s.run.advance(1s);
    for (std::uint64_t tag = 1; tag <= count; ++tag)
      s.source->next.events.push_back({tag, false, body});
    s.run.advance(1s);
    s.source->breaks = true;
    s.run.advance(2s);
    return s.source->prefetch;
  };
  CHECK(prefetch_after_break(1, std::string(600'000, 'x')) == 64);
  CHECK(prefetch_after_break(80, "small") == 0);
  refuses = false;
  s.run.advance(2s);
  CHECK(s.source->prefetch == 64);
}
