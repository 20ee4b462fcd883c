// SPDX-License-Identifier: BSD-3-Clause
// The synchronisation of two registries over a link that loses, repeats and reorders messages.
#include <coppice/runtime/cluster/registry/entry_sync_private.hpp>

#include <doctest/doctest.h>

#include <random>
#include <set>

#include "seeds.hpp"

using namespace coppice;
using namespace coppice::detail;

namespace {

struct copy {
  copy(const std::string& name, const std::string& peer, std::size_t update_bytes)
      : sync{table, {name, 1, {peer}, update_bytes}} {
    sync.on_status(0, opinion::up, 1);
  }
  std::set<std::uint64_t> ids() const {
    std::set<std::uint64_t> all;
    for (const listed_ptr& each : table.find("key")) all.insert(each->id);
    return all;
  }

  std::atomic<std::size_t> memory{0};
  entry_table table{memory};
  entry_sync sync;
};

/// `writer` has entries, and `reader` lists them.
struct two_copies {
  explicit two_copies(std::size_t update_bytes = 200)
      : writer{"writer", "reader", update_bytes}, reader{"reader", "writer", update_bytes} {}

  std::uint64_t add(std::uint64_t replaced = 0) {
    return writer.sync.add({"key", std::make_shared<listed_value>()}, replaced);
  }
  std::optional<untyped_update> next() {
    std::vector<entry_sync::outgoing> all = writer.sync.advance(now);
    return all.empty() ? std::nullopt : std::optional{std::move(all.front().update)};
  }
  update_reply deliver(const untyped_update& update, bool has_room = true, bool resolves = true) {
    std::vector<keyed_value> added;
    for (const listed_ptr& each : update.added) {
      added.push_back({"key", std::make_shared<listed_value>(), !resolves});
      added.back().value->id = each->id;
      added.back().value->first_id = each->first_id;
    }
    return reader.sync.receive(update.head, added, has_room);
  }
  void lose(const untyped_update& update) {
    writer.sync.on_failure(0, update.head.number, update_failure::unknown, {}, now);
  }
  /// Returns the number of changes that were sent.
  std::size_t settle() {
    std::size_t changes = 0;
    for (const tick end = now + 3'000; now < end; now += 10) {
      reader.sync.advance(now);
      while (const auto update = next()) {
        changes += update->added.size() + update->head.removed.size();
        writer.sync.on_reply(0, update->head.number, deliver(*update), now);
      }
    }
    return changes;
  }

  copy writer, reader;
  tick now = 0;
};

void play_faults(two_copies& c, std::mt19937_64& random) {
  const auto any = [&random](std::size_t below) { return random() % below; };
  std::vector<untyped_update> on_link;
  for (int step = 0; step < 2'000; ++step) {
    c.now += static_cast<tick>(any(200));
    const auto& own = c.writer.sync.own();
    const std::uint64_t some =
        own.empty() ? 0
                    : std::next(own.begin(), static_cast<std::ptrdiff_t>(any(own.size())))->first;
    const std::size_t what = any(100);
    if (what < 30) c.add(what < 10 ? some : 0);
    else if (what < 45 && some != 0) c.writer.sync.remove(some);
    else if (what < 47) {
      entry_sync& side = what == 45 ? c.writer.sync : c.reader.sync;
      side.on_status(0, opinion::unreachable, 1);
      side.on_status(0, opinion::up, 1);
    } else if (what < 55) c.reader.sync.advance(c.now);
    else if (auto update = c.next()) on_link.push_back(std::move(*update));
    else if (!on_link.empty()) {
      const untyped_update& sent = any(4) == 0 ? on_link.at(any(on_link.size())) : on_link.back();
      const std::size_t fate = any(6);
      const bool arrives = fate > 0, is_answered = fate > 1;
      const bool has_room = any(10) != 0, resolves = any(10) != 0;
      const update_reply outcome = arrives ? c.deliver(sent, has_room, resolves) : update_reply{};
      if (is_answered) c.writer.sync.on_reply(0, sent.head.number, outcome, c.now);
      else c.lose(sent);
    }
  }
  for (const untyped_update& each : on_link) c.lose(each);
}

}  // namespace

TEST_CASE("two registries converge after updates were lost, repeated, reordered and refused") {
  const seeds played{50, 20'000};
  for (std::uint64_t seed = played.first; seed < played.end; ++seed) {
    INFO("COPPICE_SEED=", seed);
    std::mt19937_64 random{seed};
    two_copies c;
    play_faults(c, random);
    c.add();
    c.settle();
    REQUIRE(c.reader.ids() == c.writer.ids());
  }
}

TEST_CASE("a lost update is repeated, and not the full list") {
  two_copies c;
  for (int i = 0; i < 100; ++i) c.add();
  CHECK(c.settle() == 100);
  c.add();
  c.lose(c.next().value());
  CHECK(c.settle() == 1);
  CHECK(c.reader.ids().size() == 101);
}

TEST_CASE("entries that come and go while a peer does not answer leave nothing to send") {
  two_copies c;
  const std::uint64_t known = c.add();
  c.settle();
  c.writer.sync.remove(known);
  for (int i = 0; i < 10'000; ++i) {
    if (const auto update = c.next()) c.lose(*update);
    c.writer.sync.remove(c.add());
    c.now += 10;
  }
  CHECK(c.settle() == 1);
  CHECK(c.reader.ids().empty());
}

TEST_CASE("an update stays within its size, and a removal of many entries takes several steps") {
  two_copies c{1'000};
  c.settle();
  for (std::size_t i = 0; i < 3 * entry_sync::sweep_step; ++i) c.add();
  const untyped_update first = c.next().value();
  CHECK(first.added.size() == 1'000 / 20);
  c.lose(first);
  c.settle();
  c.reader.sync.on_status(0, opinion::left, 1);
  for (std::size_t left = 3; left-- > 0;) {
    CHECK(c.reader.sync.due_at() == 0);
    c.reader.sync.advance(c.now);
    CHECK(c.reader.table.size() == left * entry_sync::sweep_step);
  }
  CHECK(c.reader.table.key_count() == 0);
  CHECK(!c.reader.sync.due_at());
}

TEST_CASE("an update of a peer's earlier process is not applied") {
  two_copies c;
  c.settle();
  c.add();
  const untyped_update late = c.next().value();
  c.reader.sync.on_status(0, opinion::up, 2);
  CHECK(c.deliver(late).outcome == update_outcome::later);
  CHECK(c.reader.ids().empty());
}

TEST_CASE("a peer's next process waits until the entries of the earlier one are removed") {
  two_copies c;
  c.add();
  c.settle();
  c.reader.sync.on_status(0, opinion::up, 2);
  const untyped_update first{
      {.node = "writer", .process = 2, .list = 1, .number = 1, .begins_list = true}, {}};
  CHECK(c.deliver(first).outcome == update_outcome::later);
  c.reader.sync.advance(c.now);
  CHECK(c.deliver(first).outcome == update_outcome::applied);
}

TEST_CASE("an update that its retry has overtaken does not bring a removed entry back") {
  two_copies c;
  c.settle();
  const std::uint64_t id = c.add();
  const untyped_update late = c.next().value();
  c.lose(late);
  c.writer.sync.remove(id);
  c.settle();
  c.deliver(late);
  CHECK(c.reader.ids().empty());
}
