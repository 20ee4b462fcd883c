// SPDX-License-Identifier: BSD-3-Clause
// Durable asks: each caller has an actor of its own, whose state is on the disk before it is told.
// The reference is the slower of two floors: SQLite alone, with as many changes in each transaction
// as there are callers, and the same asks with a store in memory.

#include "coppice_state_rows.hpp"
#include "coppice_callers.hpp"
#include "coppice_house.hpp"
#include "scratch.hpp"

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <sqlite3.h>

#include <algorithm>
#include <atomic>
#include <stdexcept>
#include <string>
#include <thread>

namespace coppice::bench {

namespace {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

struct order {
  static constexpr std::string_view name = "bench.order";
  std::uint64_t of = 0;
  std::string text = std::string(100, 'x');
  using reply = done;
};
class clerk : public actor<order> {
 public:
  explicit clerk(std::atomic<std::uint64_t>* handled) : handled_(handled) {}
  done on(const order&) {
    handled_->fetch_add(1, std::memory_order_relaxed);
    return {};
  }

 private:
  std::atomic<std::uint64_t>* handled_;
};

/// With 64 in hand it handles some 20,000 a second.
class slow_clerk : public actor<interleaved<order>> {
 public:
  explicit slow_clerk(std::atomic<std::uint64_t>* handled) : handled_(handled) {}
  task<done> on(const order&) {
    auto working = pause(3ms);
    co_await working;
    handled_->fetch_add(1, std::memory_order_relaxed);
    co_return done{};
  }

 private:
  std::atomic<std::uint64_t>* handled_;
};

double raw_changes_per_second(const std::string& file, std::uint64_t each) {
  sqlite3* db = nullptr;
  const auto run = [&db](const char* sql) {
    if (sqlite3_exec(db, sql, nullptr, nullptr, nullptr) != SQLITE_OK)
      throw std::runtime_error{sqlite3_errmsg(db)};
  };
  sqlite3_open(file.c_str(), &db);
  run("PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
      "CREATE TABLE t (k BLOB PRIMARY KEY, v BLOB) WITHOUT ROWID");
  sqlite3_stmt* put = nullptr;
  sqlite3_prepare_v2(db, "INSERT OR REPLACE INTO t VALUES (?, ?)", -1, &put, nullptr);
  const std::string value(120, 'x');
  std::uint64_t changes = 0;
  const auto since = clock::now();
  while (clock::now() - since < measured) {
    run("BEGIN");
    for (std::uint64_t i = 0; i < each; ++i, ++changes) {
      const std::string key = "s/pages/" + std::to_string(i);
      sqlite3_bind_blob(put, 1, key.data(), static_cast<int>(key.size()), SQLITE_STATIC);
      sqlite3_bind_blob(put, 2, value.data(), static_cast<int>(value.size()), SQLITE_STATIC);
      sqlite3_step(put);
      sqlite3_reset(put);
    }
    run("COMMIT");
  }
  const std::chrono::duration<double> took = clock::now() - since;
  sqlite3_finalize(put);
  sqlite3_close(db);
  return static_cast<double>(changes) / took.count();
}

void measure(const char* row, std::uint64_t callers) {
  const scratch ours, raw;
  report(row, asks_per_second(callers, file_engine(ours.file())), "asks/s");
  const double in_memory = asks_per_second(callers, [](coppice::system& home) {
    return home.spawn<store::memory_engine>({.id = "store", .capacity = 60'000});
  });
  report_reference(row, std::min(in_memory, raw_changes_per_second(raw.file(), callers)), "asks/s");
}

/// `through`: what has been handled counts, and not what was put.
void measure_queue(const char* row, bool through) {
  constexpr std::uint64_t callers = 512;
  const scratch ours, others;
  const double events = per_second(
      file_engine(ours.file()), [through](children& all, std::atomic<std::uint64_t>* count) {
        static std::atomic<std::uint64_t> puts;
        const ref<order> to = through ? ref<order>{all.add<clerk>("clerk", count)} : ref<order>{};
        const auto orders =
            all.queue({.id = "orders", .max_in_flight = 512, .capacity = 100'000'000}, to);
        for (std::uint64_t i = 0; i < callers; ++i)
          all.add<caller<order>>(child_id(i), orders, i, through ? &puts : count);
      });
  report(row, events, "events/s");
  report_reference(row, asks_per_second(callers, file_engine(others.file())), "events/s");
}

}  // namespace

void queue_backlog(std::chrono::seconds sending) {
  const scratch folder;
  std::atomic<std::uint64_t> puts{0}, handled{0};
  coppice::system home;
  const auto store = file_engine(folder.file())(home);
  detail::durable_registry::of(detail::core_of(home)).open_store = [store] {
    return coppice::store::address{store};
  };
  supervised_tree tree{home, "bench", [&](children& all) {
                         const auto orders = all.queue(
                             "orders", ref<order>{all.add<slow_clerk>("clerk", &handled)});
                         for (std::uint64_t i = 0; i < 512; ++i)
                           all.add<caller<order>>(child_id(i), orders, i, &puts);
                       }};
  tree.wait_until_up(30s).value();
  std::this_thread::sleep_for(sending);
  constexpr double mib = 1 << 20;
  const auto seconds = static_cast<double>(sending.count());
  report("queue_backlog", peak_resident_bytes() / mib, "MiB");
  report("queue_backlog_put", static_cast<double>(puts) / seconds, "events/s");
  report("queue_backlog_handled", static_cast<double>(handled) / seconds, "events/s");
}

void queue_put(std::chrono::seconds) { measure_queue("queue_put", false); }
void queue_through(std::chrono::seconds) { measure_queue("queue_through", true); }

void durable_64(std::chrono::seconds) { measure("durable_64", 64); }
void durable_512(std::chrono::seconds) { measure("durable_512", 512); }

}  // namespace coppice::bench
