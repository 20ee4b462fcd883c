// SPDX-License-Identifier: BSD-3-Clause
// What goes to servers, beside a bare loop with the same batch: 64 durable asks over etcd or
// PostgreSQL, 512 events over RabbitMQ. Usage: bench_server_rows etcd|postgresql|rabbitmq URL
//
// With SECONDS behind it: ours alone, for so long, and the longest time without an answer.

#include "coppice_callers.hpp"
#include "table.hpp"

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>
#include <coppice/runtime/engines/rabbitmq/amqp_private.hpp>
#include <coppice/runtime/engines/rabbitmq/rabbitmq_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/store/batcher_private.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <libpq-fe.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string_view>

using namespace coppice;
using namespace coppice::bench;

namespace {

constexpr int callers = 64, window = 512;
const std::string value(120, 'x');

auto engine_at(const std::string& url) {
  return [url](coppice::system& home) {
    const auto to = std::make_shared<store::server_options>();
    to->url = url;
    to->cluster = "bench";
    return home.spawn<store::batcher>(
        {.id = "store", .capacity = 60'000, .own_thread = true},
        store::batcher::opener{[to](const std::stop_token&) {
          return detail::find_engine(to->url).value()->open_store(*to);
        }},
        std::make_shared<store::health>(
            [](bool, const std::string& what) { std::fprintf(stderr, "%s\n", what.c_str()); }));
  };
}

/// How often `f` does its work of `each` things in a second.
template <class F>
double loop(int each, F f) {
  const auto since = coppice::bench::clock::now();
  double done = 0;
  for (; coppice::bench::clock::now() - since < measured; done += each) f();
  return done / std::chrono::duration<double>(coppice::bench::clock::now() - since).count();
}

double bare_etcd(const std::string& url) {
  store::server_options to;
  to.url = url;
  store::etcd_connection line{to, store::servers_in(url).all.front()};
  return loop(callers, [&] {
    store::transaction all;
    for (int i = 0; i < callers; ++i) all.put("bare/" + std::to_string(i), value);
    line.post("KV/Txn", all.text(), 5s).value();
  });
}

double bare_postgresql(const std::string& url) {
  PGconn* const to = PQconnectdb(url.c_str());
  PQclear(PQexec(to, "DROP TABLE IF EXISTS bare; CREATE TABLE bare (k int PRIMARY KEY, v text)"));
  const std::string sql = "INSERT INTO bare SELECT n, $1::text FROM generate_series(1, " +
                          std::to_string(callers) +
                          ") n ON CONFLICT (k) DO UPDATE SET v = excluded.v";
  PQclear(PQprepare(to, "put", sql.c_str(), 1, nullptr));
  const char* const with[] = {value.c_str()};
  const double each =
      loop(callers, [&] { PQclear(PQexecPrepared(to, "put", 1, with, nullptr, nullptr, 0)); });
  PQfinish(to);
  return each;
}

struct order {
  static constexpr std::string_view name = "bench.order";
  std::uint64_t of = 0;
  std::string text = std::string(100, 'x');
  using reply = done;
};

auto broker_at(const std::string& url) {
  return [url](coppice::system& home) {
    detail::queue_registry::of(detail::core_of(home)).open_broker =
        [url](const std::string& queue) {
          return detail::make_rabbitmq({.name = queue, .url = url}, "bench." + queue);
        };
    const std::string file = "bench-" + std::to_string(::getpid()) + ".db";
    auto opened = store::sqlite_file::open(file, 0ms).value();
    return home.spawn<store::batcher>({.id = "store", .capacity = 60'000, .own_thread = true},
                                      std::shared_ptr<store::sqlite_file>{std::move(opened)},
                                      std::make_shared<store::health>());
  };
}
void callers_of_orders(children& all, std::atomic<std::uint64_t>* count,
                       const ref<order>& handler = {}) {
  const auto orders = all.queue("orders", handler);
  for (std::uint64_t i = 0; i < window; ++i) all.add<caller<order>>(child_id(i), orders, i, count);
}

class handler : public actor<order> {
 public:
  done on(const order&) { return {}; }
};
/// The queue stays short.
void callers_and_handler(children& all, std::atomic<std::uint64_t>* count) {
  callers_of_orders(all, count, all.add<handler>("handler"));
}

/// For so long; prints how many answers there were.
auto lasting(std::chrono::seconds time) {
  return [time](const std::atomic<std::uint64_t>& answers) {
    using coppice::bench::clock;
    const std::uint64_t before = answers;
    std::uint64_t seen = before;
    clock::duration longest{};
    const auto until = clock::now() + time;
    for (auto last = clock::now(), now = last; now < until; now = clock::now()) {
      if (seen == answers) longest = std::max(longest, now - last);
      else last = now;
      seen = answers;
      std::this_thread::sleep_for(5ms);
    }
    std::printf("%llu answers in %lld s, the longest time without one %lld ms\n",
                static_cast<unsigned long long>(seen - before), static_cast<long long>(time / 1s),
                static_cast<long long>(longest / 1ms));
  };
}

double bare_rabbitmq(std::string url) {
  url = url.substr(url.find("//") + 2);
  url = url.substr(0, url.find(','));
  const std::size_t colon = url.find(':');
  amqp_connection_state_t to = amqp_new_connection();
  amqp_socket_open(amqp_tcp_socket_new(to), url.substr(0, colon).c_str(),
                   std::stoi(url.substr(colon + 1)));
  amqp_login(to, "/", 0, 131'072, 0, AMQP_SASL_METHOD_PLAIN, "guest", "guest");
  amqp_channel_open(to, 1);
  amqp_confirm_select(to, 1);
  std::uint64_t sent = 0, kept = 0;
  amqp_basic_properties_t about{};
  about._flags = AMQP_BASIC_DELIVERY_MODE_FLAG;
  about.delivery_mode = AMQP_DELIVERY_PERSISTENT;
  const auto since = coppice::bench::clock::now();
  while (coppice::bench::clock::now() - since < measured) {
    for (; sent - kept < window; ++sent)
      amqp_basic_publish(to, 1, amqp_empty_bytes, amqp_cstring_bytes("bench.orders"), 1, 0, &about,
                         {value.size(), const_cast<char*>(value.data())});
    amqp_frame_t frame;
    amqp_simple_wait_frame(to, &frame);
    if (frame.frame_type == AMQP_FRAME_METHOD && frame.payload.method.id == AMQP_BASIC_ACK_METHOD) {
      const auto* const ack = static_cast<amqp_basic_ack_t*>(frame.payload.method.decoded);
      kept = ack->multiple ? ack->delivery_tag : kept + 1;
    }
    amqp_maybe_release_buffers(to);
  }
  const std::chrono::duration<double> took = coppice::bench::clock::now() - since;
  amqp_destroy_connection(to);
  return static_cast<double>(kept) / took.count();
}

}  // namespace

int main(int argc, char** argv) {
  const std::string_view kind = argc >= 3 ? argv[1] : "";
  if (argc == 4) {
    const auto watch = lasting(std::chrono::seconds{std::atoi(argv[3])});
    if (kind == "rabbitmq") while_they_ask(broker_at(argv[2]), callers_and_handler, watch);
    else while_they_ask(engine_at(argv[2]), callers_of_pages(callers), watch);
    return 0;
  }
  double ours = 0, bare = 0;
  for (int round = 0; round < 3; ++round) {
    if (kind == "rabbitmq") {
      ours += per_second(broker_at(argv[2]),
                         [](children& all, auto* count) { callers_of_orders(all, count); });
      bare += bare_rabbitmq(argv[2]);
    } else if (kind == "etcd" || kind == "postgresql") {
      ours += asks_per_second(callers, engine_at(argv[2]));
      bare += kind == "etcd" ? bare_etcd(argv[2]) : bare_postgresql(argv[2]);
    } else {
      std::fputs("usage: bench_server_rows etcd|postgresql|rabbitmq URL [SECONDS]\n", stderr);
      return 2;
    }
  }
  const double target = kind == "rabbitmq" ? 0.8 : 0.5;
  print_beside_bare(argv[1], ours / 3, bare / 3, target);
  return 0;
}
