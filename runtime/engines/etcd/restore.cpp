// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/client_private.hpp>
#include <coppice/runtime/engines/etcd/layout_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

namespace coppice::store {

namespace {

/// Nesting lets one request, and so one disk flush, carry more than `etcd_operations` records.
constexpr std::size_t rows_per_nested_transaction = 64, rows_per_restore_request = 1'024;

/// Restores into an empty prefix, unless `server_options::replaces_records` is set.
///
/// The writer first claims the prefix with a store mark that nodes
/// refuse and that is unique to this restore. Every later write requires that mark, so a second
/// restore takes the prefix over and makes the first one fail. `commit` writes a normal mark.
class etcd_writer : public snapshot_writer {
 public:
  etcd_writer(server_options& options, store_mark mark)
      : keys_(options.cluster),
        client_(options),
        mark_(std::move(mark)),
        claim_(encode_etcd_mark({etcd_restoring_format, mark_.id})),
        replaces_records_(options.replaces_records) {}

  /// Fails unless the store has the identity `expected`, if that is given.
  result<void> open(const std::optional<std::string>& expected = {});
  result<void> add(std::span<const piece> rows) override;
  result<void> commit(std::uint64_t last_number) override;

 private:
  result<void> require_empty();
  result<void> delete_records();
  result<void> write_batch(std::span<const piece> rows);
  result<std::uint64_t> lease_for(const piece& row);
  result<etcd_message> post(const char* path, std::string_view body);
  result<void> run_claimed(transaction t);
  error failure(errc code, const std::string& reason) const {
    return error{code, "etcd, prefix " + keys_.prefix() + ": " + reason};
  }

  const etcd_keys keys_;
  etcd_client client_;
  const store_mark mark_;
  const std::string claim_;
  const bool replaces_records_;
  std::uint64_t added_ = 0, lease_ = 0;
  std::chrono::steady_clock::time_point lease_until_{};
};

result<void> etcd_writer::open(const std::optional<std::string>& expected) {
  const auto before = client_.get(keys_.mark());
  if (!before) return before.error();
  if (expected && decode_etcd_mark(before->value).id != *expected) return changed_concurrently();
  const bool takes_over =
      replaces_records_ || decode_etcd_mark(before->value).written_as == etcd_restoring_format;
  transaction take;
  take.compare(keys_.mark(), before->revision);
  if (!takes_over) {
    if (auto empty = require_empty(); !empty) return empty;
    take.compare(keys_.record(), 0, etcd_keys::end_of(keys_.record()));
  }
  take.put(keys_.mark(), claim_);
  if (auto sent = post("KV/Txn", take.text()); !sent) return sent.error();
  // The response does not tell: a repeated request fails its comparison if the first one succeeded.
  const auto after = client_.get(keys_.mark());
  if (!after) return after.error();
  if (after->value != claim_)
    return failure(errc::failed, "a node or another restore is writing to it; stop that first");
  return takes_over ? delete_records() : result<void>{};
}

result<void> etcd_writer::require_empty() {
  const std::vector<std::string> allowed{keys_.mark(), keys_.number(), keys_.quota_check()};
  const etcd_range first{keys_.prefix(), etcd_keys::end_of(keys_.prefix()), allowed.size() + 1,
                         true};
  const auto found = client_.post("KV/Range", first.text());
  if (!found) return found.error();
  for (const etcd_entry& each : entries_in(*found))
    if (!std::ranges::contains(allowed, each.key))
      return failure(errc::invalid,
                     "it is not empty (" +
                         std::to_string(found->number(etcd_field::range_response::count)) +
                         " keys), and a restore needs an empty prefix. Nothing was changed. Stop "
                         "all nodes, save the current data with `coppice store backup`, delete it "
                         "with `etcdctl del --prefix " +
                         keys_.prefix() + "`, and restore again");
  return {};
}

/// Deletes the old records, or those of an interrupted restore, in pages, because a deletion blocks
/// all other writes to etcd.
result<void> etcd_writer::delete_records() {
  for (etcd_pager pager{keys_.record(), etcd_keys::end_of(keys_.record())}; !pager.done();) {
    const auto page = client_.next_page(pager, true);
    if (!page) return page.error();
    if (page->empty()) continue;
    transaction erase;
    erase.drop(page->front().key, page->back().key + '\0');
    if (auto done = run_claimed(std::move(erase)); !done) return done;
  }
  transaction unfinished;  // the notes and staged rows of large changes
  for (const std::string& prefix : {keys_.prefix() + "n/", keys_.prefix() + "p/"})
    unfinished.drop(prefix, etcd_keys::end_of(prefix));
  unfinished.drop(keys_.hold());
  if (auto done = run_claimed(std::move(unfinished)); !done) return done;
  client_.compact();
  return {};
}

result<void> etcd_writer::add(std::span<const piece> rows) {
  added_ += rows.size();  // first, so that `commit` fails after an error
  const std::size_t overhead = keys_.record().size() + etcd_operation_bytes;
  while (!rows.empty()) {
    std::size_t count = 0, bytes = 0;
    for (; count < std::min(rows.size(), rows_per_restore_request); ++count) {
      bytes += rows[count].key.size() + rows[count].value.size() + overhead;
      if (count > 0 && bytes > etcd_bytes) break;
    }
    auto done = write_batch(rows.first(count));
    if (!done && done.error().code() == errc::invalid && count == 1)
      return failure(errc::invalid, "the record '" + rows.front().key + "' is too large (" +
                                        std::to_string(rows.front().value.size()) +
                                        " bytes); raise etcd's --max-request-bytes and restore "
                                        "again (" +
                                        done.error().why()->what + ')');
    if (!done) return done;
    rows = rows.subspan(count);
  }
  return {};
}

result<void> etcd_writer::write_batch(std::span<const piece> rows) {
  transaction batch;
  batch.put(keys_.quota_check(), {});
  while (!rows.empty()) {
    const std::size_t count = std::min(rows.size(), rows_per_nested_transaction);
    transaction nested;
    for (const piece& row : rows.first(count)) {
      const auto lease = lease_for(row);
      if (!lease) return lease.error();
      nested.put(keys_.record(row.key), row.value, *lease);
    }
    batch.add(nested);
    rows = rows.subspan(count);
  }
  return run_claimed(std::move(batch));
}

/// 0 if the row does not expire.
result<std::uint64_t> etcd_writer::lease_for(const piece& row) {
  if (!is_tombstone(row.key, row.value)) return std::uint64_t{0};
  if (std::chrono::steady_clock::now() < lease_until_) return lease_;
  const auto granted = post("Lease/LeaseGrant", tombstone_lease_request());
  if (!granted) return granted.error();
  lease_until_ = std::chrono::steady_clock::now() + tombstone_lease_reuse;
  return lease_ = granted->number(etcd_field::lease_grant::granted_id);
}

result<void> etcd_writer::commit(std::uint64_t last_number) {
  if (auto claimed = run_claimed({}); !claimed) return claimed;
  const auto stored = client_.count(keys_.record());
  if (!stored) return stored.error();
  if (stored->keys != added_)
    return failure(errc::failed, "it holds " + std::to_string(stored->keys) +
                                     " records instead of " + std::to_string(added_) +
                                     "; stop all nodes and restore again");
  const auto number = client_.get(keys_.number());
  if (!number) return number.error();
  transaction publish;
  publish.put(
      keys_.number(),
      std::to_string(std::max({last_number, from_decimal(number->value), microseconds_now()})));
  publish.put(keys_.mark(), encode_etcd_mark(mark_));
  auto published = run_claimed(std::move(publish));
  if (published) return {};
  // The write may have been applied although its response was lost or reported a full etcd.
  const auto now = client_.get(keys_.mark());
  if (now && now->value == encode_etcd_mark(mark_)) return {};
  return published;
}

result<etcd_message> etcd_writer::post(const char* path, std::string_view body) {
  auto response = client_.post(path, body);
  if (response || response.error().code() != errc::limit) return response;
  return error{errc::limit,
               response.error().why()->what + "; raise --quota-backend-bytes and restore again"};
}

result<void> etcd_writer::run_claimed(transaction t) {
  t.guard(keys_.mark(), claim_);
  const auto response = post("KV/Txn", t.text());
  if (!response) return response.error();
  if (has_succeeded(*response)) return {};
  return failure(errc::failed, "another restore has taken it over, or it was deleted");
}

}  // namespace

result<std::unique_ptr<snapshot_writer>> write_etcd_snapshot(server_options& to) {
  auto writer = std::make_unique<etcd_writer>(to, new_etcd_mark());
  if (auto opened = writer->open(); !opened) return opened.error();
  return std::unique_ptr<snapshot_writer>{std::move(writer)};
}

result<std::unique_ptr<snapshot_writer>> write_etcd_shard(server_options& to,
                                                          const std::string& next) {
  to.replaces_records = !to.id.empty();
  auto writer = std::make_unique<etcd_writer>(to, store_mark{store_mark::shard_format, next});
  if (auto opened = writer->open(to.id); !opened) return opened.error();
  return std::unique_ptr<snapshot_writer>{std::move(writer)};
}

}  // namespace coppice::store
