// SPDX-License-Identifier: BSD-3-Clause
// The service that `./dev bench aged` measures. It also compiles against release 0.5.
//
// GET /plain, /keyed, /rising    increments a random counter, without an idempotency key, with a
//                                random UUID, or with one that rises with time
// POST /each?work=W&prefix=P&actors=A&count=N
//                                sends N requests to A actors in turn, and sums their replies
// GET /                          the increments that have succeeded and failed
// GET /first?from=K&to=K         the first row of a range of the store: key and value, in hex
// GET /size?from=K&to=K          the number of rows in a range, and their bytes

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <sys/syscall.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <tuple>
#include <type_traits>
#include <utility>

namespace aged {

using namespace std::chrono_literals;
using coppice::done;
using coppice::ref;
using coppice::result;
namespace http = coppice::http;
namespace store = coppice::store;

constexpr std::uint64_t counter_count = 1'000;
constexpr int entries_per_append = 100;

struct total {
  std::int64_t value = 0;
};
struct add {
  static constexpr std::string_view name = "bench.add";
  std::string counter, request{};
  std::uint16_t amount = 1;
  static constexpr auto key = &add::counter;
  static constexpr auto idempotency_key = &add::request;
  using reply = total;
};
struct look {
  static constexpr std::string_view name = "bench.look";
  std::string counter;
  static constexpr auto key = &look::counter;
  using reply = total;
};
struct credit {
  static constexpr std::string_view name = "bench.credit";
  std::string counter;
  static constexpr auto key = &credit::counter;
  using reply = done;
};
struct edit {
  static constexpr std::string_view name = "bench.edit";
  std::string device, action;  ///< `erase`, `touch`, or the name of the journal to append to
  static constexpr auto key = &edit::device;
  using reply = done;
};

class counter : public coppice::durable<total, add, look, credit> {
 public:
  total on(const add& a) { return {change().value += a.amount}; }
  total on(const look&) { return state(); }
  done on(const credit&) {
    ++change().value;
    return {};
  }
};

constexpr coppice::journal<total> kept{.name = "kept"}, expiring{.name = "expiring", .max_age = 1s};

class device : public coppice::durable<total, edit> {
 public:
  static constexpr auto collections = std::tuple{kept, expiring};

  done on(const edit& e) {
    if (e.action == "erase") erase();
    else if (e.action == "touch") ++change().value;
    else
      for (int i = 0; i < entries_per_append; ++i)
        (e.action == kept.name ? kept : expiring).append(*this, total{i});
    return {};
  }
};

/// Has a fixed width, so that the store sorts actors by their numbers.
std::string actor_key(const std::string& prefix, std::uint64_t number) {
  return prefix + std::to_string(10'000'000 + number).substr(1);
}

void append_hex(std::string& to, std::uint64_t number, int digits) {
  while (digits-- > 0) to += "0123456789abcdef"[(number >> (4 * digits)) & 15];
}

std::string hex(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) append_hex(text, static_cast<unsigned char>(c), 2);
  return text;
}

std::string uuid(std::uint64_t high, std::uint64_t low) {
  std::string text;
  append_hex(text, high, 16);
  append_hex(text, low, 16);
  for (const unsigned at : {8U, 13U, 18U, 23U}) text.insert(at, 1, '-');
  return text;
}

class front : public coppice::actor<http::request> {
 public:
  front(ref<add, look> counters, ref<edit> devices, ref<credit> queue)
      : counters_(std::move(counters)), devices_(std::move(devices)), queue_(std::move(queue)) {}

  void on(const http::request& request, coppice::reply_slot<http::response> slot) {
    const auto reply = std::make_shared<pending_reply>(std::move(slot));
    const std::string& path = request.path;
    const auto& query = request.query;
    if (path == "/plain") increment(reply, {});
    else if (path == "/keyed") increment(reply, uuid(random_(), random_()));
    else if (path == "/rising") increment(reply, uuid(++last_rising_, random_()));
    else if (path == "/first") read_first(reply, {{}, 1, query.at("from"), query.at("to")});
    else if (path == "/size") measure(reply, {{}, 10'000, query.at("from"), query.at("to")}, 0, 0);
    else if (path == "/each") {
      batch_ = {query.at("work"), query.at("prefix"), std::stoull(query.at("actors")),
                std::stoull(query.at("count"))};
      for (int callers = 256; callers > 0; --callers) continue_batch(reply);
    } else reply->body = std::to_string(succeeded_) + ' ' + std::to_string(failed_);
  }

 private:
  /// Is sent when the last ask that shares it has ended.
  struct pending_reply {
    explicit pending_reply(coppice::reply_slot<http::response> to) : slot(std::move(to)) {}
    ~pending_reply() {
      slot.answer(error.empty() ? http::response{.body = body} : http::refusal(503, error));
    }
    template <class T>
    bool check(const result<T>& outcome) {
      if (!outcome) error = outcome.error().message();
      return error.empty();
    }
    coppice::reply_slot<http::response> slot;
    std::string body, error;
  };
  using reply_ptr = std::shared_ptr<pending_reply>;

  struct batch {
    std::string work, prefix;
    std::uint64_t actors = 0, count = 0, sent = 0;
    std::int64_t sum = 0;
  };

  void increment(const reply_ptr& reply, std::string key) {
    ask(counters_, add{actor_key("c", random_() % counter_count), std::move(key)}, 60s)
        .then([this, reply](const result<total>& outcome) {
          ++(reply->check(outcome) ? succeeded_ : failed_);
        });
  }

  void continue_batch(const reply_ptr& reply) {
    if (batch_.sent == batch_.count) return;
    const std::string key = actor_key(batch_.prefix, batch_.sent++ % batch_.actors);
    if (batch_.work == "add") ask_in_batch(reply, counters_, add{key});
    else if (batch_.work == "look") ask_in_batch(reply, counters_, look{key});
    else if (batch_.work == "enqueue") ask_in_batch(reply, queue_, credit{key});
    else ask_in_batch(reply, devices_, edit{key, batch_.work});
  }

  template <class Receiver, class Event>
  void ask_in_batch(const reply_ptr& reply, const Receiver& to, Event event) {
    ask(to, std::move(event), 60s)
        .then([this, reply](const result<typename Event::reply>& outcome) {
          if (!reply->check(outcome)) return;
          if constexpr (std::is_same_v<typename Event::reply, total>) batch_.sum += outcome->value;
          reply->body = std::to_string(batch_.sum);
          continue_batch(reply);
        });
  }

  void read_first(const reply_ptr& reply, store::look range) {
    ask(store_, std::move(range), 60s).then([reply](const result<store::record>& page) {
      if (reply->check(page) && !page->rows.empty())
        reply->body = hex(page->rows.front().key) + ' ' + hex(page->rows.front().value);
    });
  }

  void measure(const reply_ptr& reply, const store::look& range, std::uint64_t rows,
               std::uint64_t bytes) {
    reply->body = std::to_string(rows) + ' ' + std::to_string(bytes);
    ask(store_, range, 60s).then([=, this](const result<store::record>& page) {
      if (!reply->check(page) || page->rows.empty()) return;
      std::uint64_t sum = bytes;
      for (const store::piece& row : page->rows) sum += row.key.size() + row.value.size();
      measure(reply, {{}, range.most, page->rows.back().key + '\0', range.to},
              rows + page->rows.size(), sum);
    });
  }

  ref<add, look> counters_;
  ref<edit> devices_;
  ref<credit> queue_;
  store::address store_ = coppice::detail::durable_registry::of(cell_->home()).open_store();
  std::mt19937_64 random_{std::random_device{}()};
  std::uint64_t last_rising_ = std::uint64_t{0xffff'ffff} << 32;  ///< above the stored keys
  std::uint64_t succeeded_ = 0, failed_ = 0;
  batch batch_;
};

/// Its address gives the builder access to the node, before any background job is scheduled.
struct placeholder : coppice::actor<done> {
  void on(const done&) {}
};

/// Is set before any thread starts.
std::uint64_t flush_delay_ms = 0;

}  // namespace aged

/// Replaces the C library's function, with which SQLite flushes a commit.
extern "C" [[gnu::visibility("default")]] int fdatasync(int fildes) {
  std::this_thread::sleep_for(std::chrono::milliseconds{aged::flush_delay_ms});
  return static_cast<int>(::syscall(SYS_fdatasync, fildes));
}

int main(int argc, char** argv) {
  using namespace aged;
  coppice::program service{"aged", "Counters, journals and a queue."};
  http::listener_options listener;
  listener.deadline = 2min;  // for /each
  std::uint64_t ttl_seconds = 86'400, interval_seconds = 0;
  bool has_index = false;
  service.flag("--index", has_index, "adds an index of the devices");
  service.option("--listen", listener.address, "the address of the HTTP listener");
  service.option("--ttl", ttl_seconds, "the lifetime of idempotency keys, in seconds");
  service.option("--interval", interval_seconds, "the longest pause of a job, in seconds");
  service.option("--flush-delay", flush_delay_ms, "slows each flush of a file, in milliseconds");
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto first = top.add<placeholder>("placeholder");
    if (interval_seconds != 0)
      coppice::detail::context_of(*coppice::detail_ref::get(first)).limits.background_interval_ms =
          static_cast<std::int64_t>(interval_seconds * 1'000);
    const auto counters =
        top.keyed<counter>({.id = "counters",
                            .passivate_after = 1h,
                            .idempotency_ttl = std::chrono::seconds{ttl_seconds}});
    const auto devices = top.keyed<device>("devices");
    if (has_index) top.index<device, &total::value>("by-value", devices);
    const auto queue = top.queue({.id = "credits"}, ref<credit>{counters});
    top.add<http::listener>("listener", listener,
                            top.add<front>("front", counters, devices, queue));
  });
}
