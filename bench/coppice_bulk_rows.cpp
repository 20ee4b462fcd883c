// SPDX-License-Identifier: BSD-3-Clause
// The CPU time of one turn with 10,000 rows on the store file, against one with 1,000.
#include "coppice_callers.hpp"
#include "coppice_state_rows.hpp"
#include "rows.hpp"
#include "scratch.hpp"

#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/table.hpp>

namespace coppice::bench {

namespace bulk_rows {

/// A row's key has 40 bytes more. Those around the codec's first 64 bytes take different paths.
constexpr std::size_t actor_key_lengths[] = {4, 12, 20, 36, 200};

constexpr journal<std::uint64_t> full{.name = "full"};
constexpr journal<std::uint64_t> tail{.name = "tail", .max_entries = 8};
constexpr table<std::uint64_t, std::uint64_t> sums{.name = "sums"};

enum class operation : std::uint8_t { append, append_trimmed, put, erase, update };

/// Applies the operation to the rows from 1 to `count`.
struct write_rows {
  std::string id;
  operation what = operation::append;
  std::uint64_t count = 0;
  static constexpr auto key = &write_rows::id;
  using reply = done;
};
/// All values of the collection that the operation writes.
struct list_values {
  std::string id;
  operation what = operation::append;
  static constexpr auto key = &list_values::id;
  using reply = std::vector<std::uint64_t>;
};

class row_owner : public durable<total, write_rows, list_values> {
 public:
  static constexpr auto collections = std::tuple{full, tail, sums};

  task<done> on(const write_rows& request) {
    for (std::uint64_t i = 1; i <= request.count; ++i) {
      switch (request.what) {
        case operation::append: full.append(*this, i); break;
        case operation::append_trimmed: tail.append(*this, i); break;
        case operation::put: sums.put(*this, i, i); break;
        case operation::erase: sums.erase(*this, i); break;
        case operation::update: {
          auto reading = sums.get(*this, i);
          const auto before = co_await reading;
          sums.put(*this, i, before.value_or(0) + i);
        }
      }
    }
    co_return done{};
  }
  task<list_values::reply> on(const list_values& request) {
    if (request.what == operation::append) return journal_values(full);
    return request.what == operation::append_trimmed ? journal_values(tail) : table_values();
  }

 private:
  task<list_values::reply> journal_values(journal<std::uint64_t> of) {
    list_values::reply values;
    for (journal_range range{.limit = 1'000};;) {
      auto reading = of.read(*this, range);
      const auto found = co_await reading;
      for (const auto& entry : found.entries) values.push_back(entry.value);
      if (!found.has_more) co_return values;
      range.after = found.entries.back().sequence;
    }
  }
  task<list_values::reply> table_values() {
    list_values::reply values;
    for (table_range<std::uint64_t> range{.limit = 1'000};;) {
      auto reading = sums.scan(*this, range);
      const auto found = co_await reading;
      for (const auto& each : found.rows) values.push_back(each.value);
      if (!found.has_more) co_return values;
      range.after = found.rows.back().key;
    }
  }
};

/// One run of a service on the file. It begins with no cached rows and an empty log.
class service {
 public:
  explicit service(const std::string& file) {
    detail::durable_registry::of(detail::core_of(home_)).open_store =
        [engine = file_engine(file)(home_)] { return store::address{engine}; };
    tree_.emplace(home_, "bench", [this](children& all) { group_ = all.keyed<row_owner>("bulk"); });
    tree_->wait_until_up(30s).value();
  }
  template <class Request>
  typename Request::reply ask(Request request) {
    return client_.ask(group_, std::move(request), 100s).value();
  }

 private:
  coppice::system home_;
  ref<write_rows, list_values> group_;
  std::optional<supervised_tree> tree_;
  outside client_{home_};
};

list_values::reply values_after(const write_rows& turn) {
  list_values::reply values;
  if (turn.what == operation::erase) return values;
  const std::uint64_t kept = turn.what == operation::append_trimmed ? tail.max_entries : turn.count;
  for (std::uint64_t i = turn.count - kept + 1; i <= turn.count; ++i)
    values.push_back(turn.what == operation::update ? 2 * i : i);
  return values;
}

/// Without the activation and the wait for the disk, which would add the same to both sizes.
double cpu_ms_of_turn(const std::string& file, const write_rows& turn) {
  service node{file};
  node.ask(write_rows{"warm-up", turn.what, 10});
  node.ask(write_rows{turn.id, turn.what, 0});
  const double before = cpu_seconds();
  node.ask(turn);
  return (cpu_seconds() - before) * 1e3;
}

double verified_cpu_ms(const write_rows& turn) {
  const scratch folder;
  if (turn.what == operation::erase || turn.what == operation::update)
    service{folder.file()}.ask(write_rows{turn.id, operation::put, turn.count});
  const double used = cpu_ms_of_turn(folder.file(), turn);
  if (service{folder.file()}.ask(list_values{turn.id, turn.what}) != values_after(turn))
    throw std::runtime_error{"the store has wrong rows after a turn with " +
                             std::to_string(turn.count)};
  return used;
}

void compare_turns(const std::string& name, operation what) {
  for (const std::size_t length : actor_key_lengths) {
    const std::string id(length, 'k'), figure = name + "@key_" + std::to_string(length);
    std::vector<double> large, small;
    for (int round = 0; round < 3; ++round) {
      large.push_back(verified_cpu_ms({id, what, 10'000}));
      small.push_back(verified_cpu_ms({id, what, 1'000}));
    }
    report(figure, percentile(large, 50), "ms");
    report_reference(figure, percentile(small, 50), "ms");
  }
}

}  // namespace bulk_rows

void bulk_append(std::chrono::seconds) {
  compare_turns("bulk_append", bulk_rows::operation::append);
}
void bulk_append_trimmed(std::chrono::seconds) {
  compare_turns("bulk_append_trimmed", bulk_rows::operation::append_trimmed);
}
void bulk_put(std::chrono::seconds) { compare_turns("bulk_put", bulk_rows::operation::put); }
void bulk_erase(std::chrono::seconds) { compare_turns("bulk_erase", bulk_rows::operation::erase); }
void bulk_update(std::chrono::seconds) {
  compare_turns("bulk_update", bulk_rows::operation::update);
}

}  // namespace coppice::bench
