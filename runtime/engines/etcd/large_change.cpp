// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/large_change_private.hpp>

#include <algorithm>
#include <functional>
#include <optional>
#include <span>
#include <utility>

namespace coppice::store {

namespace {

constexpr int large_commit_attempts = 8;
/// The last batch needs two operations to delete the note and the parts.
constexpr std::size_t rows_per_placement = etcd_operations - 2;

/// The state of a progress key. Both fields are 0 before the first batch.
struct placement_progress {
  std::size_t placed = 0;
  std::uint64_t revision = 0;
};

std::string owner_of(const etcd_keys& keys, const etcd_entry& note) {
  return note.key.substr(keys.note().size());
}

error damaged_change(const etcd_keys& keys, const etcd_entry& note) {
  return error{errc::invalid, "etcd: the staged rows of record '" + owner_of(keys, note) +
                                  "' are damaged; restore a backup"};
}

/// Reads a key that belongs to the note. Empty if the note's change has been finished.
result<std::optional<etcd_entry>> read_staged(etcd_session& session, const etcd_entry& note,
                                              const std::string& key) {
  transaction read;
  read.compare(note.key, note.revision);
  read.get({key});
  const auto found = session.run_repeatable(std::move(read));
  if (!found) return found.error();
  if (!has_succeeded(*found)) return std::optional<etcd_entry>{};
  return std::optional{first_entry(range_in(*found))};
}

/// Adds as many of the leading rows as fit into one transaction, and returns their number.
result<std::size_t> add_placement(etcd_session& session, transaction& to,
                                  std::span<const piece> rows) {
  std::size_t count = 0, bytes = 0;
  for (const piece& row : rows.first(std::min(rows.size(), rows_per_placement))) {
    bytes += row.key.size() + row.value.size() + etcd_operation_bytes;
    if (count > 0 && bytes > etcd_bytes) break;
    if (auto added = session.put_record(to, row.key, row.value); !added) return added.error();
    ++count;
  }
  return count;
}

/// Step 3. `rows` are all rows of the change, sorted. Every round advances the progress.
result<void> place_rows(etcd_session& session, const etcd_entry& note,
                        std::span<const piece> rows) {
  const std::string progress_key = etcd_note::parse(note.value).progress_key();
  const std::string parts = session.keys().parts(owner_of(session.keys(), note));
  for (placement_progress progress;;) {
    transaction batch;
    batch.compare(note.key, note.revision);
    batch.compare(progress_key, progress.revision);
    const auto count = add_placement(session, batch, rows.subspan(progress.placed));
    if (!count) return count.error();
    const std::size_t placed = progress.placed + *count;
    if (placed < rows.size()) {
      batch.put(progress_key, std::to_string(placed));
    } else {
      batch.drop(note.key);
      batch.drop(parts, parts + '\xff');
    }
    const auto done = session.run_repeatable(std::move(batch));
    if (!done) return done.error();
    if (has_succeeded(*done)) {
      if (placed == rows.size()) return {};
      progress = {placed, revision_in(*done)};
      continue;
    }
    // Another node was ahead, or the batch was repeated although etcd had applied it.
    const auto stored = read_staged(session, note, progress_key);
    if (!stored) return stored.error();
    const std::optional<etcd_entry>& entry = *stored;
    if (!entry) return {};
    const std::uint64_t reached = from_decimal(entry->value);
    if (reached <= progress.placed || reached >= rows.size())
      return damaged_change(session.keys(), note);
    progress = {reached, entry->revision};
  }
}

/// Step 1. Returns the revision of the first part.
result<std::uint64_t> stage_parts(etcd_session& session, const etcd_note& note,
                                  std::string_view encoded) {
  std::uint64_t first = 0;
  for (std::uint64_t i = 0; i < note.parts; ++i) {
    transaction stage;
    stage.put(note.part_key(i), encoded.substr(i * etcd_bytes, etcd_bytes));
    const auto done = session.run(std::move(stage));
    if (!done) return done.error();
    if (i == 0) first = revision_in(*done);
  }
  return first;
}

/// Steps 1 and 2. Returns the revision of the commit, or 0 if nothing was committed.
result<std::uint64_t> stage_and_commit(etcd_session& session, const change& c,
                                       std::uint64_t expected, const etcd_note& note,
                                       std::string_view encoded) {
  const auto staged = stage_parts(session, note, encoded);
  if (!staged) return staged.error();
  transaction commit;
  commit.compare(session.keys().record(c.key), expected);
  // The revision of an absent record does not reveal other changes. One of them may still need its
  // note, or may have deleted these parts together with its own.
  commit.compare(session.keys().note(c.key), 0);
  commit.compare(note.part_key(0), *staged);
  if (auto added = session.put_record(commit, c.key, c.value); !added) return added.error();
  commit.put(session.keys().note(c.key), note.text());
  const auto committed = session.run(std::move(commit));
  if (!committed) return committed.error();
  return has_succeeded(*committed) ? revision_in(*committed) : 0;
}

/// Finishes the record's pending change, if there is one, and returns the record's revision.
result<std::uint64_t> settle_record(etcd_session& session, const std::string& key) {
  transaction read;
  read.get({session.keys().record(key), {}, 0, true});
  read.get({session.keys().note(key)});
  const auto found = session.run_repeatable(std::move(read));
  if (!found) return found.error();
  if (auto done = finish_large_change(session, first_entry(range_in(*found, 1))); !done)
    return done.error();
  return first_entry(range_in(*found, 0)).revision;
}

}  // namespace

result<std::uint64_t> write_large_change(etcd_session& session, const change& c,
                                         std::uint64_t expected, const std::string& writer) {
  const etcd_keys& keys = session.keys();
  std::vector<piece> rows;
  for (const piece* p : last_of_each(c.pieces)) rows.push_back(*p);
  sort_etcd_rows(rows);
  const std::string encoded = encode_etcd_rows(rows);
  // No other process uses these keys, and a retry of the same change uses them again.
  const etcd_note note{
      keys.parts(c.key) + writer + '-' + std::to_string(std::hash<std::string>{}(encoded)) + '/',
      (encoded.size() + etcd_bytes - 1) / etcd_bytes};
  for (int attempt = 0; attempt < large_commit_attempts; ++attempt) {
    const auto revision = stage_and_commit(session, c, expected, note, encoded);
    if (!revision) return revision.error();
    if (*revision != 0) {
      if (auto done = place_rows(session, {keys.note(c.key), note.text(), *revision}, rows); !done)
        return done.error();
      return *revision;
    }
    // A pending change may be an earlier attempt whose response was lost. It needs these parts.
    const auto current = settle_record(session, c.key);
    if (!current) return current.error();
    if (*current == expected) continue;
    transaction discard;
    discard.compare(keys.note(c.key), 0);  // otherwise that change's last batch deletes the parts
    discard.drop(note.prefix, etcd_keys::end_of(note.prefix));
    if (auto done = session.run(std::move(discard)); !done) return done.error();
    return std::uint64_t{0};
  }
  return error{errc::unreachable, "etcd: a large change of record '" + c.key +
                                      "' keeps conflicting with other large changes of it"};
}

result<void> finish_large_change(etcd_session& session, const etcd_entry& note) {
  if (note.revision == 0) return {};
  const etcd_note staged = etcd_note::parse(note.value);
  std::string encoded;
  for (std::uint64_t i = 0; i < staged.parts; ++i) {
    const auto stored = read_staged(session, note, staged.part_key(i));
    if (!stored) return stored.error();
    const std::optional<etcd_entry>& part = *stored;
    if (!part) return {};
    if (part->revision == 0) return damaged_change(session.keys(), note);
    encoded += part->value;
  }
  const auto rows = decode_etcd_rows(encoded);
  if (!rows) return damaged_change(session.keys(), note);
  return place_rows(session, note, *rows);
}

}  // namespace coppice::store
