// SPDX-License-Identifier: BSD-3-Clause
// The service of conformance.py. All nodes append what their consumers do to one journal file.
//
// Each line of `POST /KIND` is one request, and the response has one line for each: "ok" or the
// error. The kinds are `numbers`, `outbox` and `deposits` with "KEY NUMBER [BEHAVIOUR]", and
// `notes` and `lines` with any text. `GET /?account=KEY` returns that account's tally.
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <sstream>

using namespace std::chrono_literals;
using coppice::done;
using coppice::interleaved;
using coppice::ref;
using coppice::result;
using coppice::task;
namespace http = coppice::http;

struct numbered {
  static constexpr std::string_view name = "conformance.numbered";
  std::string of;
  std::int64_t number = 0;
  std::string behaviour;  ///< "fail-once", "wait-for-repair", "slow" or "poison"
  static constexpr auto key = &numbered::of;
  using reply = done;
};
struct note {
  static constexpr std::string_view name = "conformance.note";
  std::string text;
  using reply = done;
};
struct line {
  static constexpr std::string_view name = "conformance.line";
  static constexpr bool bare = true;
  std::string text;
  using reply = done;
};
struct tally {
  std::int64_t count = 0, last = 0, out_of_order = 0;
};
struct get_tally {
  static constexpr std::string_view name = "conformance.get_tally";
  std::string of;
  static constexpr auto key = &get_tally::of;
  using reply = tally;
};

/// One `write` with O_APPEND is atomic, so the file has the order of all nodes' deliveries.
void record(const std::string& entry) {
  static const int journal = ::open("journal", O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
  const std::string text = std::to_string(::getpid()) + ' ' + entry + '\n';
  if (::write(journal, text.data(), text.size()) != static_cast<ssize_t>(text.size())) std::abort();
}

class recorder : public coppice::actor<interleaved<numbered>, note, interleaved<line>> {
 public:
  explicit recorder(bool stalls) : stalls_(stalls) {}

  task<result<done>> on(const numbered& n) {
    const std::string id = n.of + ' ' + std::to_string(n.number);
    if (n.behaviour == "fail-once" && ::symlink(".", ("failed " + id).c_str()) == 0) {
      record("failed " + id);
      co_return coppice::fail("the first attempt fails");
    }
    if (n.behaviour == "wait-for-repair" && ::access("repaired", F_OK) != 0)
      co_return coppice::retry_later("it is not repaired");
    if (n.behaviour == "poison") {
      record("killed " + id);
      std::raise(SIGKILL);
    }
    if (n.behaviour == "slow") {
      record("started " + id);
      auto working = pause(15s);
      co_await working;
    }
    record("handled " + id);
    co_return done{};
  }
  done on(const note& n) {
    record("note " + n.text);
    return {};
  }
  task<done> on(const line& l) {
    record("line " + l.text.substr(0, 100));
    if (stalls_) {
      auto forever = pause(1h);
      co_await forever;
    }
    co_return done{};
  }

 private:
  const bool stalls_;
};

class account : public coppice::durable<tally, numbered, get_tally> {
 public:
  done on(const numbered& n) {
    if (std::exchange(change().last, n.number) + 1 != n.number) ++change().out_of_order;
    ++change().count;
    return {};
  }
  tally on(const get_tally&) { return state(); }
};

class sender : public coppice::durable<tally, numbered> {
 public:
  explicit sender(ref<numbered> to) : to_(std::move(to)) {}
  done on(const numbered& n) {
    ++change().count;
    deliver(*this, to_, n);
    return {};
  }

 private:
  ref<numbered> to_;
};

struct targets {
  ref<numbered> numbers{}, deposits{}, outbox{};
  ref<note> notes{};
  ref<line> lines{};
  ref<get_tally> accounts{};
};

class gate : public coppice::actor<http::request> {
 public:
  explicit gate(targets to) : to_(std::move(to)) {}

  void on(const http::request& r, coppice::reply_slot<http::response> slot) {
    const auto all = std::make_shared<batch>(std::move(slot));
    if (r.method == "GET") return read_tally(r.query.at("account"), all);
    const std::chrono::milliseconds timeout{std::stoll(r.query.at("timeout_ms"))};
    std::istringstream body{r.body};
    for (std::string text; std::getline(body, text);) {
      const auto then = [all, at = all->outcomes.size()](const result<done>& outcome) {
        all->finish(at, outcome ? "ok" : outcome.error().message());
      };
      all->outcomes.emplace_back();
      numbered n;
      std::istringstream{text} >> n.of >> n.number >> n.behaviour;
      if (r.path == "/notes") ask(to_.notes, note{text}, timeout).then(then);
      else if (r.path == "/lines") ask(to_.lines, line{text}, timeout).then(then);
      else if (r.path == "/outbox") ask(to_.outbox, n, timeout).then(then);
      else ask(r.path == "/deposits" ? to_.deposits : to_.numbers, n, timeout).then(then);
    }
  }

 private:
  struct batch {
    explicit batch(coppice::reply_slot<http::response> to) : slot(std::move(to)) {}
    void finish(std::size_t at, std::string outcome) {
      outcomes[at] = std::move(outcome);
      if (++finished < outcomes.size()) return;
      http::response all;
      for (const std::string& each : outcomes) all.body += each + '\n';
      slot.answer(std::move(all));
    }

    coppice::reply_slot<http::response> slot;
    std::vector<std::string> outcomes;
    std::size_t finished = 0;
  };

  void read_tally(const std::string& key, const std::shared_ptr<batch>& reply) {
    reply->outcomes.emplace_back();
    ask(to_.accounts, get_tally{key}, 5s).then([reply](const result<tally>& t) {
      reply->finish(0, t ? std::to_string(t->count) + ' ' + std::to_string(t->out_of_order)
                         : t.error().message());
    });
  }

  targets to_;
};

int main(int argc, char** argv) {
  coppice::program service{"conformance", "Records what its queues deliver."};
  http::listener_options door;
  bool stalls = false;
  service.option("--listen", door.address, "the HTTP address");
  service.flag("--stall", stalls, "the consumer of `lines` never replies");
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto consumer = top.add<recorder>("recorder", stalls);
    const auto accounts = top.keyed<account>("accounts");
    targets to{.accounts = accounts};
    to.numbers = top.queue<numbered>({.id = "numbers", .retry = {200ms, 1s, 20}}, consumer);
    to.deposits = top.queue<numbered>("deposits", accounts);
    to.notes = top.queue<note>("notes", consumer);
    to.lines = top.queue<line>({.id = "lines", .role = "lines", .max_in_flight = 256}, consumer);
    to.outbox = top.keyed<sender>("senders", to.numbers);
    top.add<http::listener>({.id = "door", .backoff = {}}, door, top.add<gate>("gate", to));
  });
}
