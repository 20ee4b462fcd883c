// SPDX-License-Identifier: BSD-3-Clause
// The service of ../transfers.py. It resembles examples/bank, but every actor keeps a tally of what
// it has applied, so that a lost or repeated message shows in its stored state.
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/store_monitor.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include <fstream>
#include <map>

using namespace std::chrono_literals;
using coppice::done;
using coppice::ref;
namespace http = coppice::http;

struct receipt {
  std::int64_t sequence = 0;  ///< counts the transfers from one account
};
struct transfer {
  static constexpr std::string_view name = "transfers.transfer";
  std::string id, from, to;
  std::int64_t cents = 0, hash = 0;  ///< the hash of the id has 40 bits
  static constexpr auto key = &transfer::from;
  static constexpr auto idempotency_key = &transfer::id;
  using reply = receipt;
};
struct credit {
  static constexpr std::string_view name = "transfers.credit";
  std::string from, to;
  std::int64_t cents = 0, hash = 0, sequence = 0;
  static constexpr auto key = &credit::to;
  using reply = done;
};
struct follow_up {
  static constexpr std::string_view name = "transfers.follow_up";
  std::int64_t hash = 0, due_ms = 0;
};
/// Has no key, so that its queue can be on a broker.
struct notice {
  static constexpr std::string_view name = "transfers.notice";
  std::string text;
  using reply = done;
};

struct tally {
  std::int64_t count = 0, hashes = 0;

  void add(std::int64_t hash) {
    ++count;
    hashes += hash;
  }
};
/// Asks for the latest transfer of `from` that `to` has applied.
struct get_last_credit {
  static constexpr std::string_view name = "transfers.get_last_credit";
  std::string from, to;
  static constexpr auto key = &get_last_credit::to;
  using reply = receipt;
};
struct books {
  std::int64_t cents = 0;
  tally debited{}, credited{}, reminded{};
  std::int64_t out_of_order = 0, early = 0;
  std::map<std::string, std::int64_t> last_sequence{};  ///< by sender

  void add(const credit& c) {
    cents += c.cents;
    credited.add(c.hash);
    if (std::exchange(last_sequence[c.from], c.sequence) >= c.sequence) ++out_of_order;
  }
};

struct receivers {
  ref<credit> topic;
  ref<notice> notice_topic{}, notice_queue{};  ///< empty without --notices
  bool uses_send = false;
};

class account : public coppice::durable<books, transfer, credit, follow_up, get_last_credit> {
 public:
  explicit account(receivers to) : to_(std::move(to)) {}

  receipt on(const transfer& t) {
    change().cents -= t.cents;
    change().debited.add(t.hash);
    const credit message{t.from, t.to, t.cents, t.hash, state().debited.count};
    if (to_.uses_send) send(accounts_, message);
    else deliver(*this, accounts_, message);
    // Keyed by the sender: a subscription would deliver the hot receiver's messages one at a time.
    deliver(*this, to_.topic, credit{t.from, t.from, t.cents, t.hash, message.sequence});
    if (to_.notice_topic) {
      deliver(*this, to_.notice_topic, notice{"<published " + t.id + '>'});
      deliver(*this, to_.notice_queue, notice{"<delivered " + t.id + '>'});
    }
    const std::chrono::milliseconds due = wall_ms() + std::chrono::milliseconds{t.hash % 500};
    remind_at(*this, t.id, std::chrono::sys_time<std::chrono::milliseconds>{due},
              follow_up{t.hash, due.count()});
    return {message.sequence};
  }
  done on(const credit& c) {
    change().add(c);
    return {};
  }
  receipt on(const get_last_credit& asked) {
    const auto found = state().last_sequence.find(asked.from);
    return {found == state().last_sequence.end() ? 0 : found->second};
  }
  void on(const follow_up& f) {
    change().reminded.add(f.hash);
    if (wall_ms().count() < f.due_ms) ++change().early;
  }

 private:
  std::chrono::milliseconds wall_ms() const {
    return std::chrono::floor<std::chrono::milliseconds>(wall_time(*this).time_since_epoch());
  }

  ref<credit> accounts_ = coppice::own_group<credit>(*this);
  receivers to_;
};

class subscriber : public coppice::durable<books, credit> {
 public:
  done on(const credit& c) {
    change().add(c);
    return {};
  }
};

/// Appends each notice to a file, which survives a kill of the process.
class notice_writer : public coppice::actor<notice> {
 public:
  explicit notice_writer(const std::string& path) : file_(path, std::ios::app) {}
  coppice::result<done> on(const notice& n) {
    if (file_ << n.text << '\n' << std::flush) return done{};
    return coppice::fail("the notice could not be written");
  }

 private:
  std::ofstream file_;
};

/// Also the volatile subscriber: GET / returns how many messages this process has seen.
class gate : public coppice::actor<coppice::interleaved<http::request>, credit> {
 public:
  explicit gate(ref<transfer, get_last_credit> accounts) : accounts_(std::move(accounts)) {}

  coppice::task<coppice::result<http::response>> on(const http::request& r) {
    if (r.path == "/last-credit") {
      auto reading = ask(accounts_, get_last_credit{r.query.at("from"), r.query.at("to")}, 5s);
      auto last = co_await reading;
      if (!last) co_return last.error();
      co_return http::response{.body = std::to_string(last->sequence)};
    }
    if (r.method == "GET") co_return http::response{.body = std::to_string(seen_)};
    const transfer t{r.query.at("id"), r.query.at("from"), r.query.at("to"),
                     std::stoll(r.query.at("cents")), std::stoll(r.query.at("hash"))};
    auto asked = ask(accounts_, t, 5s);
    auto answer = co_await asked;
    if (!answer) co_return answer.error();
    co_return http::response{.body = std::to_string(answer->sequence)};
  }
  done on(const credit&) {
    ++seen_;
    return {};
  }

 private:
  ref<transfer, get_last_credit> accounts_;
  std::int64_t seen_ = 0;
};

int main(int argc, char** argv) {
  coppice::program service{"transfers", "Transfers money, and tallies what it applies."};
  http::listener_options door;
  std::string notice_file;
  bool uses_send = false;
  service.option("--listen", door.address, "the HTTP address");
  service.option("--notices", notice_file, "adds two queues, whose messages go to this file");
  service.flag("--send", uses_send, "credits with `send`, which loses money");
  return service.run(argc, argv, [&](coppice::children& top) {
    receivers to{.topic = top.topic<credit>("credits"), .uses_send = uses_send};
    top.subscribe("to-journal", to.topic, top.keyed<subscriber>("journal"));
    top.subscribe("to-audit", to.topic, top.keyed<subscriber>("audit"));
    if (!notice_file.empty()) {
      const auto writer = top.add<notice_writer>("writer", notice_file);
      to.notice_topic = top.topic<notice>("notices");
      top.subscribe("published", to.notice_topic, writer);
      to.notice_queue = top.queue<notice>("delivered", writer);
    }
    const auto gates = top.add<gate>("gate", top.keyed<account>("accounts", to));
    top.subscribe_volatile("live", to.topic, gates);
    top.mode({.id = "outage",
              .when = {top.add<coppice::store_monitor>("store")},
              .after = 0ms,
              .recover_after = 0ms});
    top.add<http::listener>({.id = "door", .backoff = {}}, door, gates);
  });
}
