// SPDX-License-Identifier: BSD-3-Clause
// Each figure and its reference come from separate nodes, each with a new SQLite store.
#include "coppice_outbox_rows.hpp"

#include "coppice_nodes.hpp"
#include "scratch.hpp"

#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace coppice::bench {

namespace {

using std::chrono::steady_clock;

constexpr std::uint64_t callers = 64;
/// The requests of one caller whose effects may be outstanding. This bounds the backlog.
constexpr std::uint64_t window = 64;
constexpr auto warm_up = 500ms, measuring_time = 2'000ms;
constexpr std::uint64_t latency_warm_up = 20, latency_samples = 200;
constexpr auto idle_gap = 5ms;

/// Tells a caller that one effect of its request has happened.
struct applied {
  steady_clock::time_point handled_at;
};
using caller_refs = std::vector<ref<applied>>;

struct deposit {
  std::uint64_t to = 0;
  static constexpr auto key = &deposit::to;
  using reply = done;
};
struct idempotent_deposit {
  static constexpr std::string_view name = "bench.idempotent_deposit";
  std::uint64_t to = 0;
  std::string request;
  static constexpr auto key = &idempotent_deposit::to;
  static constexpr auto idempotency_key = &idempotent_deposit::request;
  using reply = done;
};
struct transfer {
  std::uint64_t from = 0, to = 0, caller = 0;
  static constexpr auto key = &transfer::from;
  using reply = done;
};
struct credit {
  static constexpr std::string_view name = "bench.credit";
  std::uint64_t to = 0, caller = 0;
  static constexpr auto key = &credit::to;
  using reply = done;
};
struct notice {
  static constexpr std::string_view name = "bench.notice";
  std::uint64_t caller = 0;
  std::string text = std::string(100, 'x');
  using reply = done;
};

struct balance {
  std::int64_t cents = 0;
  std::string padding = std::string(100, 'x');
};

class account : public durable<balance, deposit, idempotent_deposit, transfer, credit> {
 public:
  explicit account(caller_refs all) : callers_(std::move(all)) {}

  done on(const deposit&) { return add(1); }
  done on(const idempotent_deposit&) { return add(1); }
  done on(const transfer& t) {
    deliver(*this, accounts_, credit{t.to, t.caller});
    return add(-1);
  }
  done on(const credit& c) {
    send(callers_[c.caller], applied{steady_clock::now()});  // leaves after the commit
    return add(1);
  }

 private:
  done add(std::int64_t cents) {
    change().cents += cents;
    return {};
  }

  const caller_refs callers_;
  const ref<credit> accounts_ = own_group<credit>(*this);
};

class subscriber : public actor<notice> {
 public:
  explicit subscriber(caller_refs all) : callers_(std::move(all)) {}

  done on(const notice& n) {
    send(callers_[n.caller], applied{steady_clock::now()});
    return {};
  }

 private:
  const caller_refs callers_;
};

/// Receivers need the callers' refs, so callers are added first and look their receiver up later.
constexpr std::string_view receiver_id = "receiver";
struct start_calling {
  static constexpr std::string_view name = "bench.start_calling";
};

std::string caller_id(std::uint64_t number) { return "caller-" + std::to_string(number); }

void start_caller(node& here, std::uint64_t number) {
  const auto caller = here.find<start_calling>("bench:/bench/" + caller_id(number));
  here.outside().send(caller.value(), start_calling{});
}

void add_accounts(children& top, const caller_refs& all) { top.keyed<account>(receiver_id, all); }

// ---- throughput --------------------------------------------------------------------------------

template <class E>
struct load_spec {
  std::function<void(children&, const caller_refs&)> add_receiver;
  std::function<E(std::uint64_t caller, std::uint64_t sequence)> make_request;
  /// The `applied` messages that each request causes. 0: the reply completes it.
  std::uint64_t effects = 0;
};

struct progress {
  std::atomic<std::uint64_t> replies{0}, effects{0};
  std::atomic<std::uint64_t> drained_callers{0};
  std::atomic<bool> is_stopping{false}, has_failed{false};
};

/// Sends its next request as soon as it has a reply and its window has room.
template <class E>
class windowed_caller : public actor<start_calling, applied> {
 public:
  windowed_caller(const load_spec<E>* load, std::uint64_t number, progress* all)
      : load_(*load), number_(number), all_(*all) {}

  void on(const start_calling&) {
    to_ = find_group<E>(*this, receiver_id);
    call_next();
  }
  void on(const applied&) {
    all_.effects.fetch_add(1, std::memory_order_relaxed);
    if (outstanding_ == 0) return fail("a message was applied twice");
    --outstanding_;
    call_next();
  }

 private:
  void call_next() {
    if (is_asking_) return;
    if (all_.is_stopping) {
      if (outstanding_ == 0) ++all_.drained_callers;
      return;
    }
    if (outstanding_ + load_.effects > window * load_.effects) return;
    is_asking_ = true;
    outstanding_ += load_.effects;
    this->ask(to_, load_.make_request(number_, sequence_++), 30s)
        .then([this](const result<done>& reply) {
          if (!reply) return fail(reply.error().message());
          all_.replies.fetch_add(1, std::memory_order_relaxed);
          is_asking_ = false;
          call_next();
        });
  }

  void fail(const std::string& why) {
    if (!all_.has_failed.exchange(true)) std::fprintf(stderr, "%s\n", why.c_str());
  }

  const load_spec<E>& load_;
  const std::uint64_t number_;
  progress& all_;
  ref<E> to_;
  std::uint64_t sequence_ = 0, outstanding_ = 0;
  bool is_asking_ = false;
};

void drain(progress& all) {
  all.is_stopping = true;
  const stopwatch watch;
  while (all.drained_callers < callers && !all.has_failed) {
    check(watch.seconds() < 30, "messages were still outstanding 30 s after the last request");
    std::this_thread::sleep_for(5ms);
  }
  check(!all.has_failed, "a caller failed; its error is on standard error");
}

/// The requests per second that complete with all their effects.
template <class E>
double completed_per_second(const load_spec<E>& load) {
  const scratch folder;
  progress all;
  node here{lone_node_options(folder), [&](children& top) {
              caller_refs listeners;
              for (std::uint64_t i = 0; i < callers; ++i)
                listeners.push_back(top.add<windowed_caller<E>>(caller_id(i), &load, i, &all));
              load.add_receiver(top, listeners);
            }};
  here.start().value();
  for (std::uint64_t i = 0; i < callers; ++i) start_caller(here, i);
  const auto completed = [&] {
    return load.effects > 0 ? all.effects / load.effects : all.replies.load();
  };
  std::this_thread::sleep_for(warm_up);
  const std::uint64_t before = completed();
  const stopwatch watch;
  std::this_thread::sleep_for(measuring_time);
  const double rate = static_cast<double>(completed() - before) / watch.seconds();
  drain(all);
  return rate;
}

/// The callers are spread evenly over `accounts` keys.
double deposits_per_second(std::uint64_t accounts) {
  return completed_per_second<deposit>(
      {add_accounts,
       [accounts](std::uint64_t caller, std::uint64_t) { return deposit{caller % accounts}; }});
}

void measure_transfers(std::string_view row, transfer (*make)(std::uint64_t, std::uint64_t)) {
  report(row, completed_per_second<transfer>({add_accounts, make, 1}), "transfers/s");
  report_reference(row, deposits_per_second(callers), "transfers/s");
}

/// Unique, and as unordered as a UUID: an odd multiplier permutes the 64-bit integers.
std::string request_id(std::uint64_t caller, std::uint64_t sequence) {
  return std::to_string((sequence * callers + caller) * 0x9e37'79b9'7f4a'7c15);
}

void measure_idempotent(std::string_view row, std::uint64_t accounts) {
  const auto make = [accounts](std::uint64_t caller, std::uint64_t sequence) {
    return idempotent_deposit{caller % accounts, request_id(caller, sequence)};
  };
  report(row, completed_per_second<idempotent_deposit>({add_accounts, make}), "asks/s");
  report_reference(row, deposits_per_second(accounts), "asks/s");
}

// ---- activities --------------------------------------------------------------------------------

struct place_order {
  std::uint64_t order = 0, caller = 0;
  static constexpr auto key = &place_order::order;
  using reply = done;
};
struct payment {
  static constexpr std::string_view name = "bench.payment";
  std::uint64_t order = 0, caller = 0;
  static constexpr auto key = &payment::order;
  using reply = done;
};

/// Pays with an activity, or else through a queue whose worker returns the payment with an ask.
class order : public durable<balance, place_order, payment, activity_result<payment>> {
 public:
  order(caller_refs all, activity_ref<payment> activity)
      : callers_(std::move(all)), activity_(std::move(activity)) {
    if (!activity_) queue_ = find_group<payment>(*this, "payments");
  }

  done on(const place_order& p) {
    if (activity_) start_activity(*this, activity_, payment{p.order, p.caller});
    else deliver(*this, queue_, payment{p.order, p.caller});
    --change().cents;
    return {};
  }
  done on(const payment& p) {
    send(callers_[p.caller], applied{steady_clock::now()});
    ++change().cents;
    return {};
  }
  done on(const activity_result<payment>& r) {
    r.outcome.value();
    return on(r.request);
  }

 private:
  const caller_refs callers_;
  const activity_ref<payment> activity_;
  ref<payment> queue_;
};

struct idle_worker : actor<payment> {
  static done on(const payment&) { return {}; }
};

class asking_worker : public actor<interleaved<payment>> {
 public:
  explicit asking_worker(ref<payment> orders) : orders_(std::move(orders)) {}

  task<result<done>> on(const payment& p) {
    auto asking = ask(orders_, p, 30s);
    auto reply = co_await asking;
    co_return reply;
  }

 private:
  const ref<payment> orders_;
};

// ---- latency -----------------------------------------------------------------------------------

struct latencies {
  std::vector<double> ask_us, delivery_us;
};
struct deposit_due {};
struct transfer_due {};

/// Alternates between a deposit and a transfer, and lets the node become idle before each.
class latency_probe : public actor<start_calling, deposit_due, transfer_due, applied> {
 public:
  latency_probe(latencies* samples, work* all) : samples_(*samples), all_(*all) {}

  void on(const start_calling&) {
    accounts_ = find_group<deposit, transfer>(*this, receiver_id);
    send_after(idle_gap, deposit_due{});
  }
  task<> on(const deposit_due&) {
    const auto asked_at = steady_clock::now();
    auto asking = ask(accounts_, deposit{0}, 30s);
    const auto reply = co_await asking;
    if (!reply) co_return all_.failed(reply.error().message());
    samples_.ask_us.push_back(microseconds(steady_clock::now() - asked_at));
    send_after(idle_gap, transfer_due{});
  }
  /// `applied` waits in the mailbox until this handler ends.
  task<> on(const transfer_due&) {
    auto asking = ask(accounts_, transfer{0, 1, 0}, 30s);
    const auto reply = co_await asking;
    committed_at_ = steady_clock::now();
    if (!reply) all_.failed(reply.error().message());
  }
  void on(const applied& event) {
    samples_.delivery_us.push_back(microseconds(event.handled_at - committed_at_));
    if (samples_.delivery_us.size() == latency_warm_up + latency_samples) all_.done();
    else send_after(idle_gap, deposit_due{});
  }

 private:
  static double microseconds(std::chrono::duration<double, std::micro> time) {
    return time.count();
  }

  latencies& samples_;
  work& all_;
  ref<deposit, transfer> accounts_;
  steady_clock::time_point committed_at_;
};

double median_after_warm_up(const std::vector<double>& samples) {
  return percentile({samples.begin() + latency_warm_up, samples.end()}, 50);
}

}  // namespace

void transfers(std::chrono::seconds) {
  measure_transfers("transfers", [](std::uint64_t caller, std::uint64_t sequence) {
    return transfer{caller, (caller + 1 + sequence % (callers - 1)) % callers, caller};
  });
}

void transfers_hot(std::chrono::seconds) {
  measure_transfers("transfers_hot", [](std::uint64_t caller, std::uint64_t) {
    return transfer{caller, callers, caller};
  });
}

void transfers_pair(std::chrono::seconds) {
  measure_transfers("transfers_pair", [](std::uint64_t caller, std::uint64_t) {
    return transfer{0, 1, caller};
  });
}

void topic_through(std::chrono::seconds) {
  constexpr std::uint64_t subscriptions = 2;
  const auto add_topic = [](children& top, const caller_refs& all) {
    const ref<notice> notices = top.topic<notice>(receiver_id);
    for (std::uint64_t i = 0; i < subscriptions; ++i) {
      const auto consumer = top.add<subscriber>("subscriber-" + std::to_string(i), all);
      top.subscribe({.id = "subscription-" + std::to_string(i), .max_in_flight = 512}, notices,
                    consumer);
    }
  };
  const auto make = [](std::uint64_t caller, std::uint64_t) { return notice{caller}; };
  report("topic_through", completed_per_second<notice>({add_topic, make, subscriptions}),
         "events/s");
  report_reference("topic_through", deposits_per_second(callers), "events/s");
}

void idempotent_64(std::chrono::seconds) { measure_idempotent("idempotent_64", callers); }
void idempotent_hot(std::chrono::seconds) { measure_idempotent("idempotent_hot", 1); }

void activities(std::chrono::seconds) {
  const auto with_activity = [](children& top, const caller_refs& all) {
    const auto payments = top.activity<payment>("payments", top.add<idle_worker>("worker"));
    top.keyed<order>(receiver_id, all, payments);
  };
  const auto with_queue = [](children& top, const caller_refs& all) {
    const ref<payment> orders = top.keyed<order>(receiver_id, all, activity_ref<payment>{});
    top.queue<payment>("payments", top.add<asking_worker>("worker", orders));
  };
  const auto make = [](std::uint64_t caller, std::uint64_t sequence) {
    return place_order{caller * window + sequence % window, caller};
  };
  report("activities", completed_per_second<place_order>({with_activity, make, 1}), "calls/s");
  report_reference("activities", completed_per_second<place_order>({with_queue, make, 1}),
                   "calls/s");
}

void deliver_p50(std::chrono::seconds) {
  const scratch folder;
  latencies samples;
  work all;
  node here{lone_node_options(folder), [&](children& top) {
              const auto probe = top.add<latency_probe>(caller_id(0), &samples, &all);
              add_accounts(top, {probe});
            }};
  here.start().value();
  start_caller(here, 0);
  all.wait();
  const double delivery = median_after_warm_up(samples.delivery_us);
  const double one_ask = median_after_warm_up(samples.ask_us);
  report("deliver_p50", delivery / one_ask, "times");
  report("deliver_p50_time", delivery, "us");
  report_reference("deliver_p50_time", one_ask, "us");
}

}  // namespace coppice::bench
