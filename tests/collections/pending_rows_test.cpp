// SPDX-License-Identifier: BSD-3-Clause
#include "lockers.hpp"

#include <coppice/runtime/durable/detail/pending_rows.hpp>
#include <coppice/runtime/durable/rows/row_scan_private.hpp>

#include <map>
#include <random>

using namespace lockers;

namespace {

using row_vector = std::vector<store::piece>;

std::string listed(const store::piece& row) { return row.key + '=' + row.value + ' '; }
std::string listed(const store::piece* row) { return listed(*row); }
template <class Row>
std::string listed(const std::vector<Row>& rows) {
  std::string text;
  for (const Row& row : rows) text += listed(row);
  return text;
}

/// What `pending_rows` holds, without any index.
struct plain_lists {
  static void move_rows(row_vector& from, row_vector& to) {
    to.insert(to.end(), from.begin(), from.end());
    from.clear();
  }
  row_vector find(const detail::pending_rows::query& wanted) const {
    std::map<std::string, std::string> newest;
    for (const row_vector* const list : {&sent, &next, &turn})
      for (const store::piece& row : *list)
        if ((list != &turn || wanted.with_turn) && row.key >= wanted.from && row.key < wanted.to)
          newest[row.key] = row.value;
    row_vector found;
    std::size_t values = 0;
    for (const auto& [key, value] : newest) {
      found.push_back({key, value});
      if (!value.empty() && ++values == wanted.max_values) break;
    }
    return found;
  }
  row_vector turn, next, sent;
};

/// Makes random turns of one locker, and knows what each of their reads must return.
class locker_model {
 public:
  explicit locker_model(unsigned seed) : random_(seed) {}

  std::vector<step> any_turn() {
    std::vector<step> steps;
    for (auto count = below(3) == 0 ? 80 : below(6); count > 0; --count)
      steps.push_back(below(3) == 0 ? any_read() : any_write());
    return steps;
  }
  /// `failure` undoes the turn, whose reads still see its writes.
  std::vector<step> any_turn_until(const step& failure) {
    const contents before = now_;
    std::vector<step> steps = any_turn();
    steps.push_back(failure);
    now_ = before;
    return steps;
  }
  std::vector<step> full_read() { return {table_read({}), journal_read(0, 1'000)}; }
  std::uint32_t below(std::size_t end) { return static_cast<std::uint32_t>(random_() % end); }

 private:
  struct contents {
    std::map<std::string, char> rows;
    std::string entries;
  };

  /// Checks each execution, also the replay after a rollback.
  static task<std::string> compare(locker& self, const step& read, const std::string& expected) {
    auto reading = read.reads(self);
    const std::string found = co_await reading;
    CHECK(found == expected);
    co_return "";
  }
  static step expects(const step& read, const std::string& expected) {
    return [=](locker& self) { return compare(self, read, expected); };
  }
  std::string any_key() { return std::to_string(below(40)); }

  step any_write() {
    const std::string key = any_key();
    const char value = static_cast<char>('a' + below(26));
    if (below(200) == 0) {
      now_ = {};
      return erases();
    }
    switch (below(4)) {
      case 0: now_.entries += value; return appends({value});
      case 1: now_.rows.erase(key); return removes(key);
      default: now_.rows[key] = value; return stores(key, {value});
    }
  }
  step any_read() {
    const std::string key = any_key();
    const std::uint32_t limit = 1 + below(6);
    switch (below(4)) {
      case 0: return expects(finds(key), {now_.rows.contains(key) ? now_.rows[key] : '-'});
      case 1: return journal_read(below(now_.entries.size() + 1), limit);
      case 2: return newest_entries(limit);
      default: return table_read({.after = key, .limit = limit});
    }
  }
  step table_read(const table_range<std::string>& range) const {
    std::string text;
    auto row = now_.rows.upper_bound(range.after.value_or(""));
    for (std::uint32_t left = range.limit; left > 0 && row != now_.rows.end(); --left, ++row)
      text += row->first + '=' + row->second + ' ';
    return expects(scans(range), text + (row == now_.rows.end() ? "" : "+"));
  }
  std::string entry(std::size_t number) const {
    return std::to_string(number) + ':' + now_.entries[number - 1] + ' ';
  }
  step journal_read(std::size_t after, std::uint32_t limit) const {
    std::string text;
    const std::size_t last = std::min(after + limit, now_.entries.size());
    for (std::size_t number = after + 1; number <= last; ++number) text += entry(number);
    return expects(reads({.after = after, .limit = limit}),
                   text + (last < now_.entries.size() ? "+" : ""));
  }
  step newest_entries(std::uint32_t limit) const {
    std::string text;
    std::size_t number = now_.entries.size();
    for (std::uint32_t left = limit; left > 0 && number > 0; --left) text += entry(number--);
    return expects(reads({.limit = limit, .newest_first = true}), text + (number > 0 ? "+" : ""));
  }

  std::mt19937 random_;
  contents now_;
};

}  // namespace

TEST_CASE("pending rows match plain lists through commits and postponed commits") {
  for (unsigned seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    const auto any_key = [&] {
      std::string key(random() % 4, ' ');
      for (char& c : key) c = "\0a\xff"[random() % 3];
      return key;
    };
    detail::pending_rows rows;
    plain_lists model;
    for (int i = 0; i < 1'000; ++i) {
      const store::piece row{any_key(), random() % 3 == 0 ? "" : std::to_string(i)};
      // With higher seeds, the lists live long enough to be indexed.
      const auto action = random() % (std::size_t{10} * seed);
      if (action == 0) {
        rows.stage_turn();
        plain_lists::move_rows(model.turn, model.next);
      } else if (action <= 2 && model.sent.empty()) {
        plain_lists::move_rows(model.next, model.sent);
        REQUIRE(listed(rows.start_commit()) == listed(model.sent));
      } else if (action == 1) {
        rows.on_committed();
        model.sent.clear();
      } else if (action == 2) {
        rows.on_commit_postponed();
        plain_lists::move_rows(model.next, model.sent);
        model.next.swap(model.sent);
      } else if (action == 3) {
        rows.add_to_commit(model.next.emplace_back(row));
      } else if (action == 4) {
        rows.add_to_commit_once(row);
        if (std::ranges::count(model.next, row.key, &store::piece::key) == 0)
          model.next.push_back(row);
      } else if (action < 16) {
        rows.add_to_turn(model.turn.emplace_back(row));
      }
      const std::string from = any_key(), to = any_key();
      const detail::pending_rows::query wanted{from, to, random() % 4 != 0, 1 + random() % 9};
      REQUIRE(listed(rows.find(wanted)) == listed(model.find(wanted)));
    }
  }
}

TEST_CASE("lookups between writes visit each pending row a bounded number of times") {
  constexpr std::size_t count = 3'000;
  detail::pending_rows rows;
  std::size_t found = 0;
  for (std::size_t i = 1; i <= count; ++i) {
    const std::string key = std::to_string(i * 7 % count);
    rows.add_to_turn({key, "x"});
    found += rows.find({key, "z", true, 1}).size();
    if (i == count / 3 || i == count / 3 * 2) rows.stage_turn();
    if (i == count / 3) rows.start_commit();
  }
  CHECK(found == count);
  CHECK(rows.visits() >= count);
  CHECK(rows.visits() <= 100 * count);
}

TEST_CASE("a scan asks the store for further rows only to replace uncommitted deletions") {
  const store::piece added{"b", "x"}, deleted{"c", ""};
  detail::row_scan scan{"a", "z", 5};
  scan.overlay({&added, &deleted});
  CHECK(scan.question().value_or(store::look{}).most == 5 + 1 + 1);
}

TEST_CASE("reads match a model with commits in flight, failed turns and rollbacks") {
  const step is_refused = stores(std::string(513, 'k'), "!");
  const step cannot_commit = becomes({std::string(std::size_t{1} << 20, '!')});
  for (unsigned seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    testing::memory_store shared{{.seed = seed,
                                  .max_latency = 2ms,
                                  .lose_one_reply_in = 8,
                                  .batching = testing::store_batching{}}};
    process node{shared, false};
    locker_model model{seed};
    int turns_behind_commits = 0;
    const step notes_commits = [&](locker& self) {
      if (!detail::durable_turns::persister_of(self).uncommitted_rows({"m/", "m0"}).empty())
        ++turns_behind_commits;
    };
    const auto send = [&](std::vector<step> steps) {
      steps.insert(steps.begin(), notes_commits);
      node.run.send(node.all, node.event("a", std::move(steps)));
    };
    for (const step& failure : {throws(), is_refused, throws(), is_refused}) {
      const std::uint32_t failing = model.below(6);
      for (std::uint32_t i = 0; i < 6; ++i)
        send(i == failing ? model.any_turn_until(failure) : model.any_turn());
      REQUIRE(node.turn("a", model.full_read()).empty());
    }
    send(model.any_turn());
    CHECK(has(node.turn("a", model.any_turn_until(cannot_commit)), "cannot be committed"));
    CHECK(node.turn("a", model.full_read()).empty());
    node.restart();
    CHECK(node.turn("a", model.full_read()).empty());
    CHECK(turns_behind_commits > 0);
  }
}
