// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/store/shards/adoption_note_private.hpp>
#include <coppice/runtime/store/shards/directory_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

namespace shard_bank {

namespace store = coppice::store;
using row_map = std::map<std::string, std::string>;

inline row_map rows_of(store::snapshot_reader& snapshot) {
  row_map all;
  for (auto rows = snapshot.next().value(); !rows.empty(); rows = snapshot.next().value())
    for (store::piece& row : rows)
      if (!all.emplace(row.key, row.value).second)
        throw coppice::bad_result{coppice::fail("the snapshot repeats " + row.key)};
  return all;
}

/// The sum of all balances and waiting transfers, which is 0 in a consistent backup.
inline long sum_of(const row_map& rows) {
  long sum = 0;
  for (const auto& [key, value] : rows)
    if (key.starts_with("s/") || key.starts_with("o/")) sum += std::stol(value);
  return sum;
}

/// A node that transfers money between shards with outbox rows and adoption notes, one commit at a
/// time. It writes no commit markers.
class node {
 public:
  node(const std::vector<std::string>& urls, unsigned seed,
       const std::function<std::shared_ptr<store::shard_servers>()>& connect)
      : directory(urls), random_(seed), connections_(urls.size()) {
    while (servers_.size() < urls.size()) servers_.push_back(connect());
  }

  std::optional<store::record> read(std::size_t shard, const store::look& question) {
    if (!connect(shard)) return {};
    if (auto found = connections_[shard]->read(question)) return *found;
    connections_[shard].reset();
    return {};
  }
  bool write(std::size_t shard, const store::change& what) {
    if (!connect(shard)) return false;
    const store::look again{what.key};
    if (random_() % 2 == 0) {
      if (const auto done = connections_[shard]->write({&what, 1}))
        return done->front().version != 0;
    } else if (const auto done = connections_[shard]->write_and_read({&what, 1}, {&again, 1})) {
      const auto version = done->changes.front().version;
      if (version != 0 && !what.value.empty() && !done->records.empty() &&
          done->records.front().version != version)
        has_lost_a_commit = true;
      return version != 0;
    }
    connections_[shard].reset();
    return false;
  }

  void step() {
    read(store::home_shard, {"probe"});
    const std::size_t account = random_() % servers_.size();
    if (random_() % 3 == 0) send(account);
    else adopt(account);
  }
  /// Whether every shard commits, after the few requests that following a move takes.
  bool reaches_all() {
    bool all = false;
    for (int round = 0; round < 4 && !all; ++round) {
      all = read(store::home_shard, {"probe"}).has_value();
      for (std::size_t i = 0; i < servers_.size(); ++i) all = send(i) && all;
    }
    return all;
  }

  store::shard_directory directory;
  long rows_per_transfer = 1;
  bool has_lost_a_commit = false;

 private:
  static std::string key_of(std::size_t account) { return "s/accounts/" + std::to_string(account); }
  static long balance_in(const store::record& x) {
    return x.value.empty() ? 0 : std::stol(x.value);
  }
  std::size_t shard_of(const std::string& key) const {
    return store::shard_of(key, {}, servers_.size());
  }

  bool connect(std::size_t shard) {
    if (connections_[shard]) return true;
    auto opened = directory.open(*servers_[shard], shard);
    if (opened) connections_[shard] = std::move(*opened);
    return opened.has_value();
  }

  bool send(std::size_t account) {
    const std::string key = key_of(account);
    const auto found = read(shard_of(key), {key});
    if (!found) return false;
    long balance = balance_in(*found);
    has_lost_a_commit = has_lost_a_commit || balance > acknowledged_[account];
    store::change transfer{key, found->version, std::to_string(balance - rows_per_transfer)};
    while (std::ssize(transfer.pieces) < rows_per_transfer)
      transfer.pieces.push_back(
          {"o/inbox/00/" + std::to_string(--balance) + "/1" + key.substr(1), "1"});
    if (!write(shard_of(key), transfer)) return false;
    acknowledged_[account] = balance;
    return true;
  }

  /// Takes the next of the three steps of an adoption.
  void adopt(std::size_t account) {
    const std::string partition = "inbox/" + std::to_string(account % 2), key = "s/" + partition,
                      note_key = "q/" + partition + "/n/" + std::to_string(account);
    const std::size_t own = shard_of(key), other = shard_of(key_of(account));
    const auto inbox = read(own, {key, 1, note_key, note_key + '\0'});
    const auto waiting = read(other, {key_of(account), 100, "o/", "o0"});
    if (!inbox || !waiting) return;
    store::adoption_note note;
    if (inbox->rows.empty()) {
      for (const store::piece& row : waiting->rows) note.suffixes.push_back(row.key);
      if (note.suffixes.empty()) return;
      write(own, {key,
                  inbox->version,
                  std::to_string(balance_in(*inbox) + std::ssize(note.suffixes)),
                  false,
                  {{note_key, coppice::detail::row_value(note)}}});
      return;
    }
    coppice::detail::read_value(inbox->rows.front().value, note);
    store::change deletion{"none", 0, {}};
    for (const std::string& row : note.row_keys()) deletion.pieces.push_back({row, {}});
    if (write(other, deletion) && random_() % 2 == 0)
      write(own, {key, inbox->version, inbox->value, false, {{note_key, {}}}});
  }

  std::mt19937 random_;
  std::vector<std::shared_ptr<store::shard_servers>> servers_;
  std::vector<std::unique_ptr<store::database>> connections_;
  std::map<std::size_t, long> acknowledged_;
};

}  // namespace shard_bank
