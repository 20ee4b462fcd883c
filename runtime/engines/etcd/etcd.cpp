// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/abandoned_changes_private.hpp>
#include <coppice/runtime/engines/etcd/large_change_private.hpp>
#include <coppice/runtime/engines/etcd/scanner_private.hpp>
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
/// Limits the response, because each first page of a scan may hold several large rows.
constexpr std::size_t etcd_first_pages_per_request = 8;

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
  bool has_costly_commits() const noexcept override { return true; }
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
  result<bool> finish_changes(std::size_t looks, bool checks, std::span<const etcd_message> ranges,
                              std::uint64_t revision);

  server_options& options_;
  etcd_session session_;
  etcd_scanner scanner_{session_};
  abandoned_changes abandoned_{session_, options_};
};

std::size_t operations_of(const change& c) { return 1 + c.pieces.size(); }
std::size_t bytes_of(const change& c) {
  return c.bytes() + c.key.size() + operations_of(c) * etcd_operation_bytes;
}
bool fits(const change& c) {
  return operations_of(c) + 2 <= etcd_operations && bytes_of(c) <= etcd_bytes;
}

/// A large change is committed before its rows are placed. A row that etcd then refused would block
/// its record and all scans for ever.
result<void> check_row_sizes(const change& c) {
  constexpr std::size_t key_shown = 100;
  // etcd's default for `max-request-bytes`, less the other keys of the transaction.
  constexpr std::size_t limit = (std::size_t{3} << 19) - (std::size_t{16} << 10);
  for (const piece& row : c.pieces)
    if (const std::size_t bytes = row.key.size() + row.value.size(); bytes > limit)
      return error{errc::invalid, "etcd: the row '" + row.key.substr(0, key_shown) +
                                      "' is too large: it has " + std::to_string(bytes) +
                                      " bytes, and the limit is " + std::to_string(limit)};
  return {};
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
  for (const change& c : all)
    if (auto sizes = check_row_sizes(c); !sizes) return sizes.error();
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
  if (!has_succeeded(*response)) return all.size() > 1 ? write_nested(all) : result<void>{};
  const std::uint64_t revision = revision_in(*response);
  for (const small_change& c : all) acknowledge(c, revision);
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
  const std::vector<etcd_message> results = results_in(*response, etcd_field::operation::txn);
  for (std::size_t i = 0; i < std::min(all.size(), results.size()); ++i)
    if (has_succeeded(results[i])) acknowledge(all[i], revision_in(*response));
  return {};
}

result<std::uint64_t> etcd::take_number() {
  for (;;) {
    const auto found = session_.get({keys().number()});
    if (!found) return found.error();
    const etcd_entry last = first_entry(*found);
    // Releases up to 0.8 have put text after the number.
    const std::uint64_t previous = from_decimal(last.value), now = microseconds_now();
    const std::uint64_t next = previous < now ? now : previous + etcd_number_step;
    transaction take;
    take.compare(keys().number(), last.revision);
    take.put(keys().number(), std::to_string(next));
    const auto taken = session_.run_repeatable(std::move(take));
    if (!taken) return taken.error();
    if (has_succeeded(*taken)) return next;
  }
}

// ---- reading ------------------------------------------------------------------------------------

/// Whether the first page of the scan is read in the same request as the records.
bool sends_first_page(const look& l) { return l.most > 0 && l.from < l.to; }

/// The leading looks that fit into one request.
std::span<const look> looks_of_one_request(std::span<const look> all) {
  std::size_t count = 0, pages = 0;
  for (; count < std::min(all.size(), etcd_reads_per_request); ++count)
    if (sends_first_page(all[count]) && !all[count].keys_only &&
        ++pages > etcd_first_pages_per_request)
      break;
  return all.first(count);
}

/// One transaction reads each record and its note, then the notes of all records if a check for
/// abandoned changes is due, and then the first pages.
result<std::vector<record>> etcd::read_together(std::span<const look> all) {
  all = looks_of_one_request(all);
  transaction each;
  for (const look& l : all) {
    each.get({keys().record(l.key)});
    each.get({keys().note(l.key)});
  }
  const bool checks = std::ranges::any_of(all, [](const look& l) { return l.most > 0; }) &&
                      abandoned_.is_check_due();
  if (checks) each.get(abandoned_.check_request());
  std::vector<etcd_scanner::cursor> scans;
  for (const look& l : all) {
    if (l.most > 0) scans.push_back(scanner_.begin(l));
    if (sends_first_page(l)) each.get(scans.back().request(l));
  }
  const auto found = session_.run_repeatable(std::move(each));
  if (!found) return found.error();
  const std::vector<etcd_message> ranges = results_in(*found, etcd_field::operation::range);
  const auto pages = static_cast<std::size_t>(std::ranges::count_if(all, &sends_first_page));
  std::size_t page_index = 2 * all.size() + (checks ? 1 : 0);
  if (ranges.size() != page_index + pages)
    return error{errc::unreachable, "etcd has not answered all reads of a transaction"};
  const std::uint64_t revision = revision_in(*found);
  const auto pages_outdated = finish_changes(all.size(), checks, ranges, revision);
  if (!pages_outdated) return pages_outdated.error();
  std::vector<record> records(all.size());
  auto scan = scans.begin();
  for (std::size_t i = 0; i < all.size(); ++i) {
    etcd_entry entry = first_entry(ranges[2 * i]);
    records[i] = {version_of(entry.revision), std::move(entry.value)};
    if (all[i].most == 0) continue;
    if (sends_first_page(all[i]) && !*pages_outdated)
      scanner_.add_page(all[i], *scan, ranges[page_index++], revision);
    auto rows = scanner_.complete(all[i], std::move(*scan++));
    if (!rows) return rows.error();
    records[i].rows = std::move(*rows);
  }
  session_.reset_timeout();
  return records;
}

/// Finishes the large changes whose notes `read_together` has found. Returns whether rows may have
/// changed since `revision`.
result<bool> etcd::finish_changes(std::size_t looks, bool checks,
                                  std::span<const etcd_message> ranges, std::uint64_t revision) {
  bool found_any = false;
  for (std::size_t i = 0; i < looks; ++i) {
    const etcd_entry note = first_entry(ranges[2 * i + 1]);
    found_any = found_any || note.revision != 0;
    if (auto done = finish_large_change(session_, note); !done) return done.error();
  }
  if (!checks) return found_any;
  const auto abandoned = abandoned_.finish(ranges[2 * looks], revision);
  if (!abandoned) return abandoned.error();
  return found_any || *abandoned;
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
