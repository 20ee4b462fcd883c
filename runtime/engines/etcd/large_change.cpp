// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/large_change_private.hpp>

#include <functional>
#include <utility>

namespace coppice::store {

result<std::uint64_t> write_large_change(etcd_session& session, const change& c,
                                         std::uint64_t expected, const std::string& writer) {
  const etcd_keys& keys = session.keys();
  std::vector<piece> rows;
  for (const piece* p : last_of_each(c.pieces)) rows.push_back(*p);
  const std::string encoded = encode_etcd_rows(rows);
  // No other process uses these keys, and a retry of the same change uses them again.
  etcd_note note{keys.parts(c.key) + writer + '-' +
                 std::to_string(std::hash<std::string>{}(encoded)) + '/'};
  for (std::size_t at = 0; at < encoded.size(); at += etcd_bytes) {
    transaction stage;
    stage.put(note.part_key(note.parts++), std::string_view{encoded}.substr(at, etcd_bytes));
    if (auto done = session.run(std::move(stage)); !done) return done.error();
  }
  transaction commit;
  commit.compare(keys.record(c.key), expected);
  if (auto added = session.put_record(commit, c.key, c.value); !added) return added.error();
  commit.put(keys.note(c.key), note.text());
  const auto committed = session.run(std::move(commit));
  if (!committed) return committed.error();
  // The note may also be that of an earlier attempt whose response was lost. It needs these parts.
  const auto pending = session.get({keys.note(c.key)});
  if (!pending) return pending.error();
  if (auto done = finish_large_change(session, c.key, first_entry(*pending)); !done)
    return done.error();
  if (is_true(*committed, "succeeded")) return revision_in(*committed);
  transaction discard;
  discard.drop(note.prefix, etcd_keys::end_of(note.prefix));
  if (auto done = session.run(std::move(discard)); !done) return done.error();
  return std::uint64_t{0};
}

result<void> finish_large_change(etcd_session& session, const std::string& key,
                                 const etcd_entry& note) {
  if (note.revision == 0) return {};
  const etcd_note staged = etcd_note::parse(note.value);
  std::string encoded;
  for (std::uint64_t i = 0; i < staged.parts; ++i) {
    const auto part = session.get({staged.part_key(i)});
    if (!part) return part.error();
    if (list_of(*part, "kvs").empty()) return {};  // another node has just finished the change
    encoded += first_entry(*part).value;
  }
  const auto rows = decode_etcd_rows(encoded);
  if (!rows)
    return error{errc::invalid,
                 "etcd: the staged rows of record '" + key + "' are damaged; restore a backup"};
  for (auto row = rows->begin(); row != rows->end();) {
    transaction place;
    place.compare(note.key, note.revision);
    std::size_t bytes = 0;
    for (std::size_t n = 0; row != rows->end() && n < etcd_operations; ++n, ++row) {
      bytes += row->key.size() + row->value.size() + etcd_operation_bytes;
      if (n > 0 && bytes > etcd_bytes) break;
      if (auto added = session.put_record(place, row->key, row->value); !added) return added;
    }
    if (auto done = session.run_repeatable(std::move(place)); !done) return done.error();
  }
  transaction clean_up;
  clean_up.compare(note.key, note.revision);
  clean_up.drop(note.key);
  clean_up.drop(session.keys().parts(key), session.keys().parts(key) + '\xff');
  if (auto done = session.run_repeatable(std::move(clean_up)); !done) return done.error();
  return {};
}

}  // namespace coppice::store
