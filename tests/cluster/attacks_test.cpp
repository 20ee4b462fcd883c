// SPDX-License-Identifier: BSD-3-Clause
//
// What breaks the network layer of CAF 0.17.6 (one frame of 32 bytes ends the process), and what
// else someone may try, against live nodes: before it has said who it is, and as a node of the
// cluster that has gone bad. After each of these the node answers, has not grown, has said in its
// log who it was, and two other nodes have not noticed anything.
//
// Where CAF failed, and what shows that we do not:
//
// - a handshake of 32 bytes, nested messages, announced sizes, random and truncated frames, frames
//   to actors by number or name, exit messages, forged sources, links to what is not there, remote
//   spawning and configuration, a second connection with a name that is taken, all of it with a
//   valid certificate too: here
// - idle connections for ever, no more descriptors: crowds_test; carriers alone: wire/links_test,
//   wire/tls_test; HTTP: http/hostile_test
// - no backpressure, a slow receiver is fed without end: here (busy actor), wire/exchange_test
// - a bad index of a variant, decoding what is no event: here, actors/codec_test, the fuzzers
// - data without its type is an empty message: wire/exchange_test (builds that differ)
// - a peer that hangs or is cut off is never noticed, pending asks hang for ever, no buffer is
//   bounded: silent_test, liveness_*, wire/exchange_test
// - one connect that hangs blocks all others: wire/links_test (black hole)
// - a slow or long handshake or message is cut off: wire/association_test, wire/links_test
// - a restart with the same process number is the same: cluster_test (another incarnation)
// - no monitor fires across a route: no routes, each node has its own session
// - a plaintext port on a node with TLS: wire/tls_test (who dials without TLS)
// - wrong authority, expired, no certificate, wrong name, wrong purpose, each with its own
//   reason: wire/tls_test
// - a bad certificate file ends the process: wire/tls_test (files that cannot be used)
#include "town.hpp"

#include <doctest/doctest.h>

#include <random>

using namespace coppice;
using namespace std::chrono_literals;
using namespace local;
using tools::connected_to;
using tools::raw_socket;

namespace {

struct attack {
  const char* what;
  bytes said;
  const char* why;  ///< in the log
};

/// All that may be said instead of a hello.
std::vector<attack> before_hello() {
  const bytes good = hello_frame([](wire::hello&) {});
  const char* unread = "a hello cannot be read";
  const char* no_kind = "a frame is of a kind that does not exist";
  const char* place = "a handshake frame is out of place";
  const char* early = "a frame comes before the handshake is done";
  const char* longer = "a handshake frame is longer than allowed";
  return {
      {"CAF's client handshake", raw({1}) + repeated(0, 31), unread},
      {"CAF's server handshake", repeated(0, 32), no_kind},
      {"CAF's message of 4 GiB", raw({2, 0, 0, 0, 0xff, 0xff, 0xff, 0xff}) + repeated(0, 24),
       place},
      {"a hello of 16 MiB", header(1, 0xffffff), longer},
      {"a hello of 5 KiB", header(1, 5'000) + repeated(0x90, 5'000), longer},
      {"a message of 16 MiB", header(0x10, 0xffffff), early},
      {"a hello of nothing", header(1, 0), unread},
      {"a hello of nested arrays", header(1, 4'000) + repeated(0x91, 4'000), unread},
      {"a hello of four billion fields", header(1, 5) + raw({0xdd, 255, 255, 255, 255}), unread},
      {"a hello of a string of 4 GiB", header(1, 8) + raw({0x9c, 1, 1, 0xdb, 255, 255, 255, 255}),
       unread},
      {"a hello of a string that ends early", header(1, 5) + raw({0x9c, 1, 1, 0xd9, 200}), unread},
      {"a hello of a map", header(1, 5) + raw({0xdf, 255, 255, 255, 255}), unread},
      {"a hello with something behind",
       header(1, good.size() - 4 + 1) + bytes(good.begin() + 4, good.end()) + raw({0xc0}), unread},
      {"a welcome", frame(frame_kind::welcome), place},
      {"a refusal", frame(frame_kind::refuse), place},
      {"a ready", frame(frame_kind::ready), place},
      {"a heartbeat", frame(frame_kind::heartbeat), early},
      {"an ack", frame(frame_kind::ack, repeated(255, 16)), early},
      {"a goodbye", frame(frame_kind::goodbye), early},
      {"gossip", frame(frame_kind::gossip, raw({0x90})), early},
      {"an event", pieces(message(message_kind::event, {1, 0})), early},
      {"a kind that does not exist", header(0xee, 0), no_kind},
      {"two hellos", good + good, place},
      {"an event behind the hello", good + pieces(message(message_kind::event, {1, 0})), early},
      {"another cluster", hello_frame([](auto& h) { h.cluster = "other"; }), "(cluster)"},
      {"no such version", hello_frame([](auto& h) { h.newest = h.oldest = 99; }), "(protocol)"},
      {"another node's link", hello_frame([](auto& h) { h.to = "beta"; }), "(wrong_node)"},
      {"its own name", hello_frame([](auto& h) { h.from = "alpha"; }), "(own_name)"},
      {"no such node", hello_frame([](auto& h) { h.from = "mallory"; }), ""},
      {"no incarnation", hello_frame([](auto& h) { h.incarnation = {}; }), "(malformed)"},
  };
}

}  // namespace

TEST_CASE(
    "whatever a stranger says instead of a hello, it is hung up on, and nobody else notices") {
  for (const bool tls : {false, true}) {
    CAPTURE(tls);
    town t{{.tls = tls}};
    t.open_beta();
    const passers_by others{t};
    for (const attack& a : before_hello()) {
      CAPTURE(std::string{a.what});
      t.forget_log();
      const auto one = t.enter();
      one->say(a.said);
      CHECK(one->hung_up_on());
      CHECK(t.named("", a.why));
    }
    if (tls) {  // without it nothing proves a name
      t.forget_log();
      const auto one = t.enter();
      one->say(hello_frame([](auto& h) { h.from = "beta"; }));
      CHECK(one->hung_up_on());
      CHECK(t.named("beta", "(certificate)"));
    }
    CHECK(t.alpha->cluster->traffic().refused >= before_hello().size());
  }
}

TEST_CASE("short random connections, whole frames cut short, and hang-ups do no harm") {
  for (const bool tls : {false, true}) {
    CAPTURE(tls);
    town t{{.tls = tls}};
    t.open_beta();
    const std::size_t before = open_descriptors();
    {
      const passers_by others{t};
      const unsigned seed = 20'260'210;
      CAPTURE(seed);
      std::mt19937 random{seed};
      const bytes good = hello_frame([](wire::hello&) {});
      for (int i = 0; i < 400; ++i) {
        bytes said = i % 2 ? good : bytes(random() % 300);
        if (i % 2) said.resize(random() % said.size());
        else
          for (std::byte& x : said) x = static_cast<std::byte>(random());
        raw_socket one = connected_to(t.address);
        one.send(text_of(said));
        if (i % 4 < 2) one.reset();
      }
    }
    CHECK(eventually([&] { return open_descriptors() <= before; }));
    CHECK(eventually([&] { return !t.said("127.0.0.1:").empty(); }));
  }
}

namespace {

struct offence {
  const char* what;
  std::function<bytes(const handle&)> said;
  const char* why;  ///< in the log; null: it is no offence, and nothing comes of it
};

bytes as_is(bytes x) { return x; }
std::function<bytes(const handle&)> just(bytes x) {
  return [x = std::move(x)](const handle&) { return as_is(x); };
}
/// An event whose fields are these bytes, to an actor that takes it.
std::function<bytes(const handle&)> parcel_of(bytes fields) {
  return [fields = std::move(fields)](const handle& to) {
    return pieces(message(message_kind::event, {to.number, to.events.at("test.parcel")}) + fields);
  };
}
/// A message to that actor.
std::function<bytes(const handle&)> to_it(message_kind what, std::vector<std::uint64_t> numbers,
                                          std::function<void(detail::writer&)> rest = {}) {
  return [=](const handle& to) {
    return pieces(message(what, {to.number}, [&](detail::writer& w) {
      for (const std::uint64_t x : numbers) w.unsigned_integer(x);
      if (rest) rest(w);
    }));
  };
}

const bytes endless_array = raw({0xdd, 255, 255, 255, 255});
const bytes endless_text = raw({0xdb, 255, 255, 255, 255});
const bytes endless_map = raw({0xdf, 255, 255, 255, 255});

/// What ends the session of the node that says it.
std::vector<offence> violations() {
  const auto handshake = [](frame_kind kind) { return just(frame(kind)); };
  const char* late = "a handshake frame comes after the handshake";
  const char* no_kind = "a frame is of a kind that does not exist";
  const char* lie = "it acknowledges what was never sent";
  bytes endless;
  for (int i = 0; i < 33; ++i)
    endless = std::move(endless) + frame(frame_kind::user_more, bytes(wire::max_frame));
  return {
      {"a second hello", just(hello_frame([](wire::hello&) {})), late},
      {"a hello as another node", just(hello_frame([](auto& h) { h.from = "beta"; })), late},
      {"a welcome", handshake(frame_kind::welcome), late},
      {"a refusal", handshake(frame_kind::refuse), late},
      {"a second ready", handshake(frame_kind::ready), late},
      {"a kind that does not exist", just(header(0x14, 0)), no_kind},
      {"a kind of zero", just(header(0, 0)), no_kind},
      {"a frame of 16 MiB", just(header(0x10, 0xffffff)), "a frame is longer than allowed"},
      {"gossip of 16 MiB", just(header(7, 0xffffff)), "a frame is longer than allowed"},
      {"a message without an end", just(endless), "a message is longer than limits.message_bytes"},
      {"an ack of what was never sent", just(frame(frame_kind::ack, repeated(1, 16))), lie},
      {"an ack of nothing", just(frame(frame_kind::ack)), lie},
  };
}

/// What a session survives.
std::vector<offence> nonsense() {
  const char* unread = "that cannot be read";
  const auto reply_to = [](std::uint64_t of) {
    return pieces(message(message_kind::reply, {of}) + raw({0x91, 7}));
  };
  bytes replies, failures, tables;
  for (std::uint64_t i = 0; i < 1'000; ++i) {
    replies = std::move(replies) + reply_to(i);
    failures = std::move(failures) +
               pieces(message(message_kind::failure, {i, 7}, [](auto& w) { w.array(0); }));
    tables = std::move(tables) +
             pieces(message(message_kind::resolved, {i, 1, 1}, [](auto& w) { w.array(0); }));
  }
  bytes strangers;
  for (std::uint64_t i = 0; i < 1'000; ++i)
    strangers = std::move(strangers) +
                pieces(message(message_kind::event, {i + 10, 0}) + raw({0x90})) +
                pieces(message(message_kind::request, {i + 10, 0, i, 1'000}) + raw({0x90, 0x90})) +
                pieces(message(message_kind::credit, {i + 10, i, 1'000})) +
                pieces(message(message_kind::release, {i + 10, 1}));
  return {
      {"an empty message", just(pieces({})), unread},
      {"a message of one wrong byte", just(pieces(raw({0xc1}))), unread},
      {"a kind of a later build", just(pieces(raw({0x7f}))), nullptr},
      {"a handle out of all range", just(pieces(message(message_kind::event, {~0ull, 0}))), unread},
      {"handles that nobody has given", just(strangers), nullptr},
      {"answers to what nobody has asked", just(replies + failures + tables), nullptr},
      {"an event that the actor has not", to_it(message_kind::event, {99}), "no such event"},
      {"an event of nothing", parcel_of({}), unread},
      {"nested arrays", parcel_of(raw({0x93}) + repeated(0x91, 200'000)), unread},
      {"nested arrays in a field of a later build",
       parcel_of(raw({0x94, 0x90, 0x92, 0, 1, 0x80}) + repeated(0x91, 200'000) + raw({0xc0})),
       nullptr},
      {"an array of four billion", parcel_of(raw({0x93}) + endless_array), unread},
      {"an array of arrays of four billion", parcel_of(raw({0x93, 0x91}) + endless_array), unread},
      {"a text of 4 GiB", parcel_of(raw({0x93, 0x91, 0x91}) + endless_text), unread},
      {"a map of four billion", parcel_of(raw({0x93, 0x90, 0x92, 0, 1}) + endless_map), unread},
      {"a variant of no such kind", parcel_of(raw({0x93, 0x90, 0x92, 99, 1, 0x80})), unread},
      {"200,000 empty arrays",
       parcel_of(raw({0x93, 0xdd, 0, 3, 0x0d, 0x40}) + repeated(0x90, 200'000) +
                 raw({0x92, 0, 1, 0x80})),
       nullptr},
      {"an ask with a chain of four billion",
       [](const handle& to) {
         return pieces(
             message(message_kind::request, {to.number, to.events.at("test.take"), 1, 1'000}) +
             endless_array);
       },
       unread},
      {"an answer to an event that is no ask",
       [](const handle& to) {
         return pieces(
             message(message_kind::request, {to.number, to.events.at("test.parcel"), 1, 1'000}) +
             raw({0x90, 0x90}));
       },
       ""},
      {"an exit signal",
       to_it(message_kind::signal, {1},
             [](auto& w) {
               w.text("/killer");
               put_reason(w, exit_reason::kind::kill);
               w.boolean(false);
             }),
       "it may not send exit signals to this actor"},
      {"a signal by a link that there is not",
       to_it(message_kind::signal, {1},
             [](auto& w) {
               w.text("/killer");
               put_reason(w, exit_reason::kind::failed);
               w.boolean(true);
             }),
       nullptr},
      {"the end of an actor that nobody watches",
       to_it(message_kind::ended, {1},
             [](auto& w) {
               w.text("/killer");
               w.unsigned_integer(1);
               put_reason(w, exit_reason::kind::failed);
               w.boolean(true);
               w.unsigned_integer(1);
             }),
       nullptr},
      {"a link to the actor itself",
       to_it(message_kind::link, {},
             [](auto& w) {
               w.array(2);
               w.unsigned_integer(1);
               w.unsigned_integer(1);
             }),
       unread},
      {"a watch for another node",
       to_it(message_kind::watch, {},
             [](auto& w) {
               w.array(5);
               w.unsigned_integer(2);
               w.text("beta");
               w.text("/store");
               w.unsigned_integer(1);
               w.boolean(false);
               w.unsigned_integer(1);
               w.boolean(false);
             }),
       unread},
      {"an invalid path",
       just(pieces(message(message_kind::resolve, {1, 0, 0}, [](auto& w) { w.text("store"); }))),
       unread},
      {"a path of 20,000 characters",
       just(pieces(message(message_kind::resolve, {1, 0, 0},
                           [](auto& w) { w.text('/' + std::string(20'000, 'x')); }))),
       unread},
      {"gossip of nested arrays", just(frame(frame_kind::gossip, repeated(0x91, 30'000))),
       "gossip that cannot be read"},
      {"gossip of four billion", just(frame(frame_kind::gossip, endless_array)),
       "gossip that cannot be read"},
      {"a heartbeat with a load", just(frame(frame_kind::heartbeat, bytes(30'000))), nullptr},
  };
}

}  // namespace

TEST_CASE("a node that has gone bad loses its own session by breaking the protocol, and is named") {
  for (const bool tls : {false, true}) {
    CAPTURE(tls);
    town t{{.tls = tls}};
    t.open_beta();
    const passers_by others{t};
    for (const offence& o : violations()) {
      CAPTURE(std::string{o.what});
      t.forget_log();
      const auto one = t.enter();
      one->join();
      one->say(o.said(one->resolve("/store")));
      CHECK(one->hung_up_on());
      CHECK(t.named("node gamma", o.why));
      CHECK(eventually([&] { return !t.said("(violation)").empty(); }));
    }
  }
}

TEST_CASE("messages of a bad node that make no sense are told, and cost nobody anything") {
  for (const bool tls : {false, true}) {
    CAPTURE(tls);
    town t{{.tls = tls}};
    t.open_beta();
    const passers_by others{t};
    const auto one = t.enter();
    one->join();
    const handle to = one->resolve("/store");
    REQUIRE(to.number != 0);
    for (const offence& o : nonsense()) {
      CAPTURE(std::string{o.what});
      t.forget_log();
      one->say(o.said(to));
      CHECK(one->answered());
      if (o.why) CHECK(t.named("node gamma", o.why));
      else CHECK(t.said("node gamma").empty());
    }
    CHECK(one->still_there());
    CHECK(t.alpha->cluster->traffic().malformed > 0);
  }
}

TEST_CASE("actors of the runtime itself are out of reach for nodes without the role admin") {
  town t;
  t.open_beta();
  const passers_by others{t};
  const auto one = t.enter();
  one->join();
  const handle to = one->resolve("/coppice.directory");
  REQUIRE(to.number != 0);  // known, and of no use
  for (const auto& [event, index] : to.events) {
    one->say(pieces(message(message_kind::event, {to.number, index}) + raw({0x90})));
    one->say(
        pieces(message(message_kind::request, {to.number, index, 1, 1'000}) + raw({0x90, 0x90})));
  }
  for (const auto what : {message_kind::link, message_kind::watch})
    one->say(pieces(message(what, {to.number}, [&](auto& w) {
      put_ref(w, 1, "/spy");
      if (what == message_kind::link) return;
      w.unsigned_integer(1);
      w.boolean(false);
    })));
  one->say(to_it(message_kind::signal, {1}, [](auto& w) {
    w.text("/spy");
    put_reason(w, exit_reason::kind::kill);
    w.boolean(false);
  })(to));
  CHECK(one->answered());
  CHECK(t.named("node gamma", "it may not link to this actor"));
  CHECK(t.named("node gamma", "it may not watch this actor"));
  CHECK(t.named("node gamma", "it may not send exit signals to this actor"));
  CHECK(t.alpha->cluster->traffic().denied >= 3);
  // It still finds actors, so it is there.
  CHECK(t.beta->cluster->find<take>("alpha:/store", 20s));
}

TEST_CASE("an actor that is busy collects no more who wait for room than a peer may have") {
  struct busy : actor<take> {
    busy(std::atomic<bool>* in, std::atomic<bool>* out) : begun(in), over(out) {}
    left on(const take&) {
      *begun = true;
      over->wait(false);
      return {};
    }
    std::atomic<bool>*begun, *over;
  };
  std::atomic<bool> begun{false}, over{false};
  town t;
  t.open_beta();
  const passers_by others{t};
  t.alpha->system->spawn<busy>({.id = "busy"}, &begun, &over);
  const auto one = t.enter();
  one->join();
  const handle to = one->resolve("/busy");
  one->say(
      pieces(message(message_kind::request, {to.number, 0, 1, 60'000}) + raw({0x90, 0x91, 1})));
  CHECK(eventually([&] { return begun.load(); }));
  for (std::uint64_t i = 0; i < 1'001; ++i)
    one->say(pieces(message(message_kind::credit, {to.number, 10 + i, 60'000})));
  one->hears(message_kind::failure, 10 + 1'000);
  over = true;
  over.notify_all();
  one->hears(message_kind::reply, 10 + 999);
  one->say(pieces(message(message_kind::credit, {to.number, 5'000, 60'000})));
  one->hears(message_kind::reply, 5'000);
}

TEST_CASE("a node that lives and confirms nothing loses its session at the limit") {
  town t{{.unreachable_after = 3s}};
  const auto one = t.enter();
  one->join();
  REQUIRE(one->resolve("/store").number != 0);  // the answer is never confirmed
  CHECK(eventually([&] {
    one->say(frame(frame_kind::heartbeat));
    return t.alpha->cluster->traffic().sessions_ended == 1;
  }));
  // The session is counted before its end is logged.
  CHECK(eventually(
      [&] { return t.said("node gamma has not acknowledged any data for 3000 ms").size() == 1; }));
  CHECK(t.said("nothing was received from node gamma").empty());
}

TEST_CASE("a configuration that nobody has to tell, or tells twice, is not compared") {
  town t;
  t.open_beta();
  const passers_by others{t};
  const auto one = t.enter();
  one->join();
  t.forget_log();
  for (int i = 0; i < 100; ++i) {
    bytes said;
    detail::writer to{said};
    detail::encode(to, gossip{.config = "cluster.name = \"test" + std::to_string(i) + "\"\n"});
    one->say(frame(frame_kind::gossip, said));
  }
  CHECK(one->answered());
  CHECK(t.said("configuration of node gamma").empty());
}
