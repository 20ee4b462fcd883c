// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/large_change_private.hpp>
#include <coppice/runtime/engines/etcd/session_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>

#include <algorithm>
#include <memory>
#include <optional>
#include <random>
#include <span>
#include <utility>

namespace coppice::store {

namespace {

constexpr std::size_t etcd_reads_per_request = 32;

/// The distance between numbers while they are ahead of the clock, as after a restore. A node's
/// request ids must fit below its next number, see `calls_per_number`.
constexpr std::uint64_t etcd_number_step = 1'000'000;

/// A record's version is its etcd revision. The bits above count how often this process has seen
/// the servers restored from an etcd snapshot, after which revisions repeat.
constexpr int revision_bits = 48;

/// The records of one cluster in etcd, over a connection to one of its servers.
class etcd : public database {
 public:
  etcd(server_options& to, const std::string& server) : options_(to), session_(to, server, stop) {
    stop = to.stop;
  }

  result<void> connect() { return session_.open(); }

  const std::string& id() const noexcept override { return options_.id; }
  result<std::vector<written>> write(std::span<const change> all) override;
  std::size_t max_changes_per_write(std::span<const change> all) const override;
  result<record> read(const look& l) override;
  result<std::vector<record>> read_together(std::span<const look> all) override;
  result<std::uint64_t> take_number() override;

 private:
  /// A change that fits into one transaction.
  struct small_change {
    const change& request;
    std::uint64_t expected_revision;
    written& outcome;
  };

  const etcd_keys& keys() const noexcept { return session_.keys(); }
  std::uint64_t version_of(std::uint64_t revision) const {
    return revision == 0 ? 0 : options_.restored << revision_bits | revision;
  }
  /// Empty if the servers were restored after the version was handed out.
  std::optional<std::uint64_t> revision_of(std::uint64_t version) const {
    if (version != 0 && version >> revision_bits != options_.restored) return std::nullopt;
    return version & ((std::uint64_t{1} << revision_bits) - 1);
  }
  result<void> add(transaction& to, const small_change& c);
  void acknowledge(const small_change& c, std::uint64_t revision) const {
    c.outcome.version = c.request.confirms ? 1 : version_of(revision);
  }
  result<void> write_small(std::span<const small_change> all);
  result<void> write_nested(std::span<const small_change> all);
  result<void> read_rows(const look& l, record& into);

  server_options& options_;
  etcd_session session_;
  // The end and the zoom of the latest scan of a large range, which its caller is likely to resume.
  std::string scan_end_;
  std::size_t scan_zoom_ = 0;
};

std::size_t operations_of(const change& c) { return 1 + c.pieces.size(); }
std::size_t bytes_of(const change& c) {
  return c.bytes() + c.key.size() + operations_of(c) * etcd_operation_bytes;
}
bool fits(const change& c) {
  return operations_of(c) + 2 <= etcd_operations && bytes_of(c) <= etcd_bytes;
}

// ---- writing ------------------------------------------------------------------------------------

std::size_t etcd::max_changes_per_write(std::span<const change> all) const {
  std::size_t n = 0, bytes = 0, operations = 0;
  for (const change& c : all.first(without_repeats(all, etcd_bytes))) {
    bytes += bytes_of(c);
    operations = std::max(operations, operations_of(c));
    if (n > 0 && (n + 2 + operations > etcd_operations || bytes > etcd_bytes)) break;
    ++n;
  }
  return n;
}

result<std::vector<written>> etcd::write(std::span<const change> all) {
  std::vector<written> outcomes(all.size());
  std::vector<small_change> small;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const change& c = all[i];
    const auto expected = revision_of(c.seen);
    if (!expected) continue;
    options_.written += bytes_of(c);
    if (fits(c)) {
      small.push_back({c, *expected, outcomes[i]});
      continue;
    }
    const auto revision = write_large_change(session_, c, *expected, options_.me);
    if (!revision) return revision.error();
    outcomes[i].version = version_of(*revision);
  }
  if (auto done = write_small(small); !done) return done.error();
  session_.reset_timeout();
  session_.compact_if_due();
  return outcomes;
}

result<void> etcd::add(transaction& to, const small_change& c) {
  to.compare(keys().record(c.request.key), c.expected_revision);
  if (c.request.confirms) return {};
  if (auto added = session_.put_record(to, c.request.key, c.request.value); !added) return added;
  for (const piece* p : last_of_each(c.request.pieces))
    if (auto added = session_.put_record(to, p->key, p->value); !added) return added;
  return {};
}

/// Tries one flat transaction first: conflicts are rare, and it takes etcd half the time.
result<void> etcd::write_small(std::span<const small_change> all) {
  if (all.empty()) return {};
  std::size_t operations = 0;
  for (const small_change& c : all) operations += operations_of(c.request);
  if (operations > etcd_operations) return write_nested(all);
  transaction flat;
  for (const small_change& c : all)
    if (auto added = add(flat, c); !added) return added;
  const auto response = session_.run(std::move(flat));
  if (!response) return response.error();
  if (!is_true(*response, "succeeded")) return all.size() > 1 ? write_nested(all) : result<void>{};
  for (const small_change& c : all) acknowledge(c, revision_in(*response));
  return {};
}

/// Each change is a nested transaction, which succeeds or fails independently of the others.
result<void> etcd::write_nested(std::span<const small_change> all) {
  transaction batch;
  bool writes = false;
  for (const small_change& c : all) {
    transaction nested;
    if (auto added = add(nested, c); !added) return added;
    batch.add(nested);
    writes = writes || !c.request.confirms;
  }
  if (writes) batch.put(keys().quota_check(), {});
  const auto response = session_.run(std::move(batch));
  if (!response) return response.error();
  const boost::json::array& results = list_of(*response, "responses");
  for (std::size_t i = 0; i < std::min(all.size(), results.size()); ++i)
    if (is_true(part_of(results[i], "response_txn"), "succeeded"))
      acknowledge(all[i], revision_in(*response));
  return {};
}

result<std::uint64_t> etcd::take_number() {
  for (;;) {
    const auto found = session_.get({keys().number()});
    if (!found) return found.error();
    const etcd_entry last = first_entry(*found);
    const std::uint64_t previous = from_decimal(last.value), now = microseconds_now();
    const std::uint64_t next = previous < now ? now : previous + etcd_number_step;
    transaction take;
    take.compare(keys().number(), last.revision);
    take.put(keys().number(), std::to_string(next));
    const auto taken = session_.run_repeatable(std::move(take));
    if (!taken) return taken.error();
    if (is_true(*taken, "succeeded")) return next;
  }
}

// ---- reading ------------------------------------------------------------------------------------

result<std::vector<record>> etcd::read_together(std::span<const look> all) {
  all = all.first(std::min(all.size(), etcd_reads_per_request));
  transaction each;
  for (const look& l : all) {
    each.get({keys().record(l.key)});
    each.get({keys().note(l.key)});
  }
  const auto found = session_.run_repeatable(std::move(each));
  if (!found) return found.error();
  std::vector<record> records(all.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    const etcd_entry note = first_entry(range_in(*found, 2 * i + 1));
    if (auto done = finish_large_change(session_, note); !done) return done.error();
    etcd_entry entry = first_entry(range_in(*found, 2 * i));
    records[i] = {version_of(entry.revision), std::move(entry.value)};
    if (all[i].most > 0)
      if (auto rows = read_rows(all[i], records[i]); !rows) return rows.error();
  }
  session_.reset_timeout();
  return records;
}

/// Reads a few rows first, and then as many as should fit, judging by their size.
result<void> etcd::read_rows(const look& l, record& into) {
  etcd_pager pager{keys().record(l.from), keys().record(l.to), l.to == scan_end_ ? scan_zoom_ : 0};
  const std::size_t prefix_size = keys().record().size();
  std::size_t bytes = 0, limit = l.keys_only ? 1'000 : 8;
  while (!pager.done() && into.rows.size() < l.most) {
    limit = std::min<std::size_t>(limit, l.most - into.rows.size());
    const auto found = session_.get({pager.from(), pager.end(), limit, l.keys_only});
    if (!found) return found.error();
    std::vector<etcd_entry> page = take_page(*found, pager);
    if (pager.zoom() > 0 || l.to == scan_end_) {
      scan_end_ = l.to;
      scan_zoom_ = pager.done() ? 0 : pager.zoom();
    }
    for (etcd_entry& entry : page) {
      piece row{entry.key.substr(prefix_size), std::move(entry.value)};
      bytes += row.key.size() + row.value.size();
      if (bytes > max_row_bytes && !into.rows.empty()) return {};
      into.rows.push_back(std::move(row));
    }
    if (into.rows.empty()) continue;
    const std::size_t room = max_row_bytes - std::min(bytes, max_row_bytes);
    limit = std::max<std::size_t>(room / (bytes / into.rows.size() + 1), 1);
  }
  return {};
}

result<record> etcd::read(const look& l) {
  auto found = read_together({&l, 1});
  if (!found) return found.error();
  return std::move(found->front());
}

}  // namespace

result<std::unique_ptr<database>> open_etcd(server_options& to) {
  const auto server = next_etcd_server(to);
  if (!server) return server.error();
  if (to.me.empty())
    to.me = std::to_string(std::random_device{}()) + std::to_string(std::random_device{}());
  auto made = std::make_unique<etcd>(to, *server);
  if (auto connected = made->connect(); !connected) {
    ++to.next_server;
    return connected.error();
  }
  return std::unique_ptr<database>{std::move(made)};
}

}  // namespace coppice::store
