// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/testing/probe.hpp>
#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <deque>

/// A durable actor with a journal, tables and an index, whose turns a test supplies.
namespace lockers {

using namespace coppice;
using namespace std::chrono_literals;

struct status {
  std::string region{};
  int battery = 0;
};
inline constexpr journal<std::string> history{.name = "history"};
inline constexpr journal<std::string> recent{.name = "recent", .max_entries = 16, .max_age = 1h};
inline constexpr table<std::string, std::string> parcels{.name = "parcels"};
inline constexpr table<int, std::string> slots{.name = "slots"};

struct play {
  static constexpr std::string_view name = "lockers.play";
  std::string id{};
  std::size_t script = 0;
  std::string request{};
  static constexpr auto key = &play::id;
  static constexpr auto idempotency_key = &play::request;
  using reply = std::string;
};
struct peek {
  static constexpr std::string_view name = "lockers.peek";
  static constexpr bool allow_stale_read = true;
  std::string id{};
  bool appends = false;
  static constexpr auto key = &peek::id;
  using reply = status;
};

class locker;
/// The texts of a turn's steps are its reply.
struct step {
  template <std::invocable<locker&> F>
  step(F f) {
    if constexpr (detail::is_task<std::invoke_result_t<F, locker&>>) reads = std::move(f);
    else writes = std::move(f);
  }
  std::function<void(locker&)> writes;
  std::function<task<std::string>(locker&)> reads;
};
using scripts = std::deque<std::vector<step>>;

/// Such as `~3:c 4:d +`, where `~` is `is_trimmed` and `+` is `has_more`.
inline std::string text_of(const journal_page<std::string>& page) {
  std::string text = page.is_trimmed ? "~" : "";
  for (const auto& x : page.entries)
    text += std::to_string(x.sequence) + ':' + x.value.substr(0, 1) + ' ';
  return text + (page.has_more ? "+" : "");
}
inline std::string text_of(const result<key_page>& page) {
  if (!page) return page.error().message();
  std::string text;
  for (const std::string& key : page->keys) text += key + ' ';
  return text + (page->next.empty() ? "" : "+");
}

class locker : public durable<status, play, peek> {
 public:
  static constexpr auto collections = std::tuple{history, recent, parcels, slots};
  explicit locker(const scripts* all) : all_(*all) {}
  using durable::ask, durable::change, durable::erase;

  task<std::string> on(const play& p) {
    std::string text;
    for (const step& each : all_.at(p.script)) {
      if (each.writes) each.writes(*this);
      if (!each.reads) continue;
      auto reading = each.reads(*this);
      const auto part = co_await reading;
      text += part;
    }
    co_return text;
  }
  status on(const peek& p) {
    if (p.appends) history.append(*this, "stale");
    return state();
  }

  task<std::string> save() {
    auto saved = commit(*this);
    co_await saved;
    co_return "";
  }
  task<std::string> entries(journal_range range) {
    auto reading = history.read(*this, range);
    const auto page = co_await reading;
    co_return text_of(page);
  }
  task<std::string> parcel(std::string code) {
    auto reading = parcels.get(*this, std::move(code));
    const auto found = co_await reading;
    co_return found.value_or("-").substr(0, 1);
  }
  template <class Key>
  task<std::string> rows(table<Key, std::string> of, table_range<Key> range) {
    auto reading = of.scan(*this, std::move(range));
    const auto page = co_await reading;
    std::string text;
    for (const auto& row : page.rows) {
      if constexpr (std::integral<Key>) text += std::to_string(row.key) + ' ';
      else text += row.key + '=' + row.value.substr(0, 1) + ' ';
    }
    co_return text + (page.has_more ? "+" : "");
  }

 private:
  const scripts& all_;
};

// ---- steps --------------------------------------------------------------------------------------

inline step appends(const std::string& text, int count = 1, journal<std::string> to = history) {
  return [=](locker& self) {
    for (int i = 0; i < count; ++i) to.append(self, text);
  };
}
inline step stores(const std::string& code, const std::string& value) {
  return [=](locker& self) { parcels.put(self, code, value); };
}
inline step removes(const std::string& code) {
  return [=](locker& self) { parcels.erase(self, code); };
}
inline step becomes(const status& now) {
  return [=](locker& self) { self.change() = now; };
}
inline step reads(journal_range range = {}) {
  return [=](locker& self) { return self.entries(range); };
}
inline step finds(const std::string& code) {
  return [=](locker& self) { return self.parcel(code); };
}
inline step scans(const table_range<std::string>& range = {}) {
  return [=](locker& self) { return self.rows(parcels, range); };
}
inline step saves() {
  return [](locker& self) { return self.save(); };
}
inline step erases() {
  return [](locker& self) { self.erase(); };
}
inline step throws() {
  return [](locker&) { throw std::runtime_error{"a bug"}; };
}

inline bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

/// One process of a service with one node.
struct process {
  explicit process(testing::memory_store& shared, bool with_index = true)
      : store(shared), is_indexed(with_index) {
    store.connect(run);
    start();
  }
  void start() {
    tree.emplace(run.system(), "fleet", [this](children& top) {
      if (other_build) return other_build(top);
      all = top.keyed<locker>("lockers", &turns);
      reader = top.journal_reader("history", all, history);
      recent_reader = top.journal_reader("recent", all, recent);
      if (is_indexed)
        by_region = top.index<locker, &status::region, &status::battery>("by-region", all);
    });
    run.run_until_idle();
  }
  void restart() {
    store.crash(run, *tree);
    start();
  }
  play event(const std::string& id, std::vector<step> steps, const std::string& request = {}) {
    turns.push_back(std::move(steps));
    return {id, turns.size() - 1, request};
  }
  /// The reply, or the error.
  std::string turn(const std::string& id, std::vector<step> steps,
                   const std::string& request = {}) {
    const auto reply = run.ask(all, event(id, std::move(steps), request), 60s);
    return reply ? *reply : reply.error().message();
  }
  std::string page(read_journal<std::string> request) {
    return text_of(run.ask(reader, std::move(request)).value());
  }
  std::string keys(find_keys query = {}) {
    return text_of(run.ask(by_region, std::move(query), 60s));
  }
  std::size_t rows(std::string_view prefix, std::size_t shard = 0) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(store.records_of_shard(shard).all(),
                              [prefix](const auto& row) { return row.first.starts_with(prefix); }));
  }
  /// As an earlier release writes: without a write mark.
  void overwrite(const std::string& key, const std::string& value) const {
    store.records().write({key, store.records().read({key}).version, value});
  }

  testing::memory_store& store;
  bool is_indexed;
  scripts turns;
  children::builder other_build;
  testing::executor run;
  keyed_ref<locker> all;
  ref<read_journal<std::string>> reader, recent_reader;
  index_ref by_region;
  std::optional<supervised_tree> tree;
};

struct with_store {
  testing::memory_store own_store{{.max_latency = 2ms, .batching = testing::store_batching{}}};
};
struct site : with_store, process {
  explicit site(bool with_index = true) : process(own_store, with_index) {}
};

}  // namespace lockers
