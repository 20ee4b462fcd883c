// SPDX-License-Identifier: BSD-3-Clause
// The overhead of a queue over a bare librdkafka loop with the same properties, against the mock
// cluster. It says nothing about the throughput of Kafka. Usage: bench_kafka_rows URL
//
// The cluster must have the topics `bench.orders` and `bench.backlog`, the latter with 32
// partitions.

#include "coppice_callers.hpp"
#include "table.hpp"

#include <coppice/runtime/engines/kafka/client_private.hpp>
#include <coppice/runtime/engines/kafka/kafka_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/store/batcher_private.hpp>

#include <cstdio>
#include <memory>

using namespace coppice;
using namespace coppice::bench;
namespace kafka = coppice::detail::kafka;

namespace {

constexpr std::uint64_t window = 512;
/// The mock keeps 5 MiB of each partition.
constexpr std::uint64_t backlog = 640'000;
constexpr std::size_t value_bytes = 120;

struct order {
  static constexpr std::string_view name = "bench.order";
  static constexpr bool bare = true;
  std::string text;
  using reply = done;
};

/// Asks again as soon as it has an answer.
class producer : public actor<go_on> {
 public:
  producer(ref<order> to, std::atomic<std::uint64_t>* answers)
      : to_(std::move(to)), answers_(answers) {}
  void started() { on(go_on{}); }
  void on(const go_on&) {
    ask(to_, order{std::string(value_bytes, 'x')}, 30s).then([this](const result<done>& answer) {
      answer.value();
      answers_->fetch_add(1, std::memory_order_relaxed);
      on(go_on{});
    });
  }

 private:
  ref<order> to_;
  std::atomic<std::uint64_t>* answers_;
};

class handler : public actor<order> {
 public:
  explicit handler(std::atomic<std::uint64_t>* handled) : handled_(handled) {}
  done on(const order&) {
    handled_->fetch_add(1, std::memory_order_relaxed);
    return {};
  }

 private:
  std::atomic<std::uint64_t>* handled_;
};

/// Each call has a new consumer group, which starts at the beginning.
queue_config queue_on(const std::string& url, const std::string& topic) {
  static int groups = 0;
  return {.url = url, .topic = topic, .group = "bench-" + std::to_string(++groups)};
}

auto engine_for(const queue_config& to) {
  return [to](coppice::system& home) {
    detail::queue_registry::of(detail::core_of(home)).open_broker = [to](const std::string& name) {
      return detail::make_kafka(to, name);
    };
    auto opened = store::sqlite_file::open(to.group + ".db", 0ms).value();
    return home.spawn<store::batcher>({.id = "store", .capacity = 60'000, .own_thread = true},
                                      std::shared_ptr<store::sqlite_file>{std::move(opened)},
                                      std::make_shared<store::health>());
  };
}

/// The rate at which `count` grows from a twentieth of the backlog to all of it. `advance` waits
/// for progress.
template <class Advance>
double backlog_rate(const std::atomic<std::uint64_t>& count, Advance advance) {
  const auto deadline = clock::now() + 60s;
  const auto reach = [&](std::uint64_t target) {
    while (count < target) {
      if (clock::now() > deadline) throw std::runtime_error{"the backlog was not consumed"};
      advance();
    }
    return clock::now();
  };
  const auto since = reach(backlog / 20);
  const std::uint64_t before = count;
  const std::chrono::duration<double> took = reach(backlog) - since;
  return static_cast<double>(backlog - before) / took.count();
}

double our_producing(const queue_config& to) {
  const auto build = [](children& all, std::atomic<std::uint64_t>* answers) {
    const auto orders = all.queue("orders", ref<order>{});
    for (std::uint64_t i = 0; i < window; ++i) all.add<producer>(child_id(i), orders, answers);
  };
  return while_they_ask(engine_for(to), build, [](const std::atomic<std::uint64_t>& answers) {
    for (int i = 0; i < 1'000 && answers == 0; ++i) std::this_thread::sleep_for(10ms);
    const std::uint64_t before = answers;
    const auto since = clock::now();
    std::this_thread::sleep_for(measured);
    return static_cast<double>(answers - before) /
           std::chrono::duration<double>(clock::now() - since).count();
  });
}

double our_consuming(const queue_config& to) {
  const auto build = [](children& all, std::atomic<std::uint64_t>* handled) {
    all.queue({.id = "orders", .max_in_flight = window}, all.add<handler>("handler", handled));
  };
  return while_they_ask(engine_for(to), build, [](const std::atomic<std::uint64_t>& handled) {
    return backlog_rate(handled, [] { std::this_thread::sleep_for(2ms); });
  });
}

/// Produces for the measured time, or `limit` records with keys that spread them evenly.
double bare_producing(const queue_config& to, std::uint64_t limit = 0) {
  const kafka::handle client = kafka::connect(to, RD_KAFKA_PRODUCER).value();
  const kafka::owned<rd_kafka_topic_t> topic{
      rd_kafka_topic_new(client.get(), to.topic.c_str(), nullptr)};
  const kafka::owned<rd_kafka_queue_t> events{rd_kafka_queue_get_main(client.get())};
  std::string value(value_bytes, 'x');
  const std::uint64_t in_flight = limit ? 50'000 : window;
  std::uint64_t sent = 0, kept = 0;
  auto since = clock::now();
  while (limit ? kept < limit : kept == 0 || clock::now() - since < measured) {
    for (; sent - kept < in_flight && (!limit || sent < limit); ++sent) {
      const std::string key = limit ? std::to_string(sent % 10'000) : "";
      rd_kafka_produce(topic.get(), RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value.data(),
                       value.size(), limit ? key.data() : nullptr, key.size(), nullptr);
    }
    const kafka::owned<rd_kafka_event_t> event{rd_kafka_queue_poll(events.get(), 30'000)};
    if (!event) throw std::runtime_error{"no delivery report has arrived"};
    if (kept == 0) since = clock::now();
    for (; const rd_kafka_message_t* report = rd_kafka_event_message_next(event.get()); ++kept)
      if (report->err) throw std::runtime_error{rd_kafka_err2str(report->err)};
  }
  return static_cast<double>(kept) / std::chrono::duration<double>(clock::now() - since).count();
}

/// Discards the records, and commits as often as a queue does.
double bare_consuming(const queue_config& to) {
  const kafka::handle client = kafka::connect(to, RD_KAFKA_CONSUMER).value();
  kafka::partition_list all{to.topic};
  for (std::int32_t p = 0; p < 32; ++p) all.add(p, RD_KAFKA_OFFSET_BEGINNING);
  rd_kafka_assign(client.get(), all.get());
  std::atomic<std::uint64_t> count{0};
  auto next_commit = clock::now();
  const double rate = backlog_rate(count, [&] {
    std::uint64_t read = 0;
    for (; read < window && count + read < backlog; ++read) {
      rd_kafka_message_t* const record = rd_kafka_consumer_poll(client.get(), 100);
      if (!record) break;
      if (record->err) --read;  // the end of a partition
      else all.get()->elems[record->partition].offset = record->offset + 1;
      rd_kafka_message_destroy(record);
    }
    count += read;
    if (clock::now() < next_commit) return;
    next_commit = clock::now() + 100ms;
    rd_kafka_commit(client.get(), all.get(), 1);
  });
  rd_kafka_consumer_close(client.get());
  return rate;
}

template <class Ours, class Bare>
void print_row(const char* name, Ours our_rate, Bare bare_rate) {
  constexpr int rounds = 2;
  constexpr double target = 0.8;
  double ours = 0, bare = 0;
  for (int round = 0; round < rounds; ++round) {
    ours += our_rate();
    bare += bare_rate();
  }
  print_beside_bare(name, ours / rounds, bare / rounds, target);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fputs("usage: bench_kafka_rows URL\n", stderr);
    return 2;
  }
  const auto orders = [argv] { return queue_on(argv[1], "bench.orders"); };
  const auto filled = [argv] { return queue_on(argv[1], "bench.backlog"); };
  print_row(
      "kafka_produce", [&] { return our_producing(orders()); },
      [&] { return bare_producing(orders()); });
  bare_producing(filled(), backlog);
  print_row(
      "kafka_consume", [&] { return our_consuming(filled()); },
      [&] { return bare_consuming(filled()); });
  // Before librdkafka 2.2, a bare loop sleeps whenever it has filled the prefetch queue.
  const auto prefetched = [&] {
    queue_config to = filled();
    to.properties = {"queued.min.messages=1000000", "queued.max.messages.kbytes=1000000"};
    return to;
  };
  print_row(
      "kafka_prefetch", [&] { return our_consuming(prefetched()); },
      [&] { return bare_consuming(prefetched()); });
}
