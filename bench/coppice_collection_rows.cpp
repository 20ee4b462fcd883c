// SPDX-License-Identifier: BSD-3-Clause
// Journals, tables and indexes on the store file. See README.md for the references.
#include "coppice_callers.hpp"
#include "coppice_state_rows.hpp"
#include "scratch.hpp"

#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/table.hpp>

#include <random>

namespace coppice::bench {

namespace collection_rows {

constexpr std::uint64_t caller_count = 64, element_count = 1'000;

struct increment {
  std::uint64_t count = 0;
};
constexpr journal<increment> increments{.name = "increments"};
constexpr table<std::uint64_t, std::string> elements{.name = "elements"};

class logged_page : public durable<total, hit> {
 public:
  static constexpr auto collections = std::tuple{increments};
  total on(const hit&) {
    increments.append(*this, {++change().count});
    return {state().count, {}};
  }
};

struct all_elements {
  std::uint64_t count = 0;
  std::vector<std::string> each = std::vector(element_count, std::string(100, 'x'));
};
class elements_in_state : public durable<all_elements, hit> {
 public:
  total on(const hit&) {
    all_elements& all = change();
    all.each[++all.count * 7 % element_count][0] ^= 1;
    return {all.count, {}};
  }
};
class elements_in_table : public durable<increment, hit> {
 public:
  static constexpr auto collections = std::tuple{elements};
  void started() {
    for (std::uint64_t i = 0; i < element_count; ++i) elements.put(*this, i, std::string(100, 'x'));
  }
  task<total> on(const hit&) {
    const std::uint64_t which = ++change().count * 7 % element_count;
    auto reading = elements.get(*this, which);
    auto found = co_await reading;
    std::string text = std::move(found).value_or("");
    text.at(0) ^= 1;
    elements.put(*this, which, std::move(text));
    co_return total{state().count, {}};
  }
};

template <class Actor>
double changes_per_second(bool is_indexed = false) {
  const scratch folder;
  return per_second(file_engine(folder.file()),
                    [=](children& all, std::atomic<std::uint64_t>* answers) {
                      const auto group = all.keyed<Actor>("pages");
                      if (is_indexed) all.index<page, &total::count>("by-count", group);
                      for (std::uint64_t i = 0; i < caller_count; ++i)
                        all.add<caller<hit>>(child_id(i), group, i, answers);
                    });
}

struct grow {
  std::uint64_t of = 0, entries = 0, rows = 0;
  static constexpr auto key = &grow::of;
  using reply = done;
};
class hoarder : public durable<increment, grow> {
 public:
  static constexpr auto collections = std::tuple{increments, elements};
  explicit hoarder(std::atomic<std::uint64_t>* starts) { ++*starts; }
  done on(const grow& g) {
    if (g.of > 0) change().count = g.of;
    for (std::uint64_t i = 0; i < g.entries; ++i) increments.append(*this, {i});
    for (std::uint64_t i = 0; i < g.rows; ++i) elements.put(*this, ++change().count, "x");
    if (g.entries + g.rows == 0) stop(exit_reason{exit_reason::kind::renewed});  // without backoff
    return {};
  }
};

enum class subject : std::uint8_t { entries, keys, rows };

/// One caller reads pages at random places, or activates an actor.
double reads_per_second(subject what, std::uint64_t size) {
  constexpr std::uint64_t batch = 1'000;
  const scratch folder;
  coppice::system* home = nullptr;
  ref<grow> group;
  ref<read_journal<increment>> reader;
  ref<find_keys, count_keys> by_count;
  // Pages bypass the store's log, which would keep all of the small size in memory.
  const auto limits =
      what == subject::rows ? store::log_limits{} : store::log_limits{.max_bytes = 0};
  const auto engine = [&](coppice::system& in) {
    return file_engine(folder.file(), limits)(*(home = &in));
  };
  const auto build = [&](children& all, std::atomic<std::uint64_t>* starts) {
    group = all.keyed<hoarder>("hoarders", starts);
    reader = all.journal_reader("reader", group, increments);
    by_count = all.index<hoarder, &increment::count>("by-count", group);
  };
  return while_they_ask(engine, build, [&](const std::atomic<std::uint64_t>& starts) {
    outside client{*home};
    for (std::uint64_t made = 0; made < size; made += batch) {
      for (std::uint64_t i = 1; what == subject::keys && i <= batch; ++i)
        client.send(group, grow{made + i});
      client
          .ask(group,
               grow{0, what == subject::entries ? batch : 1, what == subject::rows ? batch : 0},
               30s)
          .value();
    }
    client.ask(group, grow{0, 1}, 30s).value();
    std::this_thread::sleep_for(300ms);
    if (what == subject::keys &&
        client.ask(by_count, count_keys{.from = 1, .limit = 1'000'000}, 30s).value().count != size)
      throw std::runtime_error{"the index lacks keys"};
    std::minstd_rand random;
    const std::uint64_t starts_before = starts;
    std::uint64_t pages = 0;
    for (const auto since = clock::now(); clock::now() - since < measured; ++pages) {
      const std::uint64_t place = random() % (size - 100);
      std::size_t found = 100;
      if (what == subject::entries)
        found = client.ask(reader, read_journal<increment>{"0", place}, 30s).value().entries.size();
      else if (what == subject::keys)
        found = client.ask(by_count, find_keys{.from = place}, 30s).value().keys.size();
      else client.ask(group, grow{}, 30s).value();
      if (found != 100) throw std::runtime_error{"a page is incomplete"};
    }
    group = {};
    reader = {};
    by_count = {};
    return static_cast<double>(what == subject::rows ? starts - starts_before : pages) /
           std::chrono::duration<double>{measured}.count();
  });
}

void compare_sizes(const char* row, subject what, std::uint64_t small) {
  report(row, reads_per_second(what, 1'000'000), "asks/s");
  report_reference(row, reads_per_second(what, small), "asks/s");
}

}  // namespace collection_rows

using collection_rows::changes_per_second, collection_rows::subject;

void journal_append(std::chrono::seconds) {
  report("journal_append", changes_per_second<collection_rows::logged_page>(), "asks/s");
  report_reference("journal_append", changes_per_second<page>(), "asks/s");
}
void table_row(std::chrono::seconds) {
  report("table_row", changes_per_second<collection_rows::elements_in_table>(), "asks/s");
  report_reference("table_row", changes_per_second<collection_rows::elements_in_state>(), "asks/s");
}
void indexed_change(std::chrono::seconds) {
  report("indexed_change", changes_per_second<page>(true), "asks/s");
  report_reference("indexed_change", changes_per_second<page>(), "asks/s");
}
void journal_paging(std::chrono::seconds) {
  compare_sizes("journal_paging", subject::entries, 10'000);
}
void index_paging(std::chrono::seconds) { compare_sizes("index_paging", subject::keys, 10'000); }
void table_activation(std::chrono::seconds) { compare_sizes("table_activation", subject::rows, 0); }

}  // namespace coppice::bench
