// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/collection.hpp>
#include <coppice/runtime/durable/detail/ordered_bytes.hpp>
#include <coppice/runtime/durable/durable.hpp>

#include <functional>

/// Journals and tables with the types of their rows erased.
namespace coppice::detail {

class row_scan;
class journal_feed;

/// A row is stored like a state, which is a struct.
template <class V>
struct boxed_value {
  V value{};
};
template <class V>
using row_of = std::conditional_t<kind_of<V>() == wire_kind::aggregate, V, boxed_value<V>>;

template <class V>
state_codec row_codec(V& value) {
  if constexpr (std::is_same_v<row_of<V>, V>) {
    return codec_for(value, false);
  } else {
    return {
        &value,
        [](const void* x, writer& to) { detail::encode(to, row_of<V>{*static_cast<const V*>(x)}); },
        [](void* x, reader& from) {
          row_of<V> box;
          const bool is_decoded = detail::decode(from, box);
          *static_cast<V*>(x) = std::move(box.value);
          return is_decoded;
        },
        &try_decode_state<row_of<V>>,
        schema_of<row_of<V>>(),
        false};
  }
}

/// Adds a row to a page, and returns where to decode its value. `key` is encoded, and `time` is
/// in milliseconds since 1970.
using row_sink = std::function<state_codec(std::string_view key, std::int64_t time)>;

/// Which entries of a journal to read.
struct entry_range {
  std::uint64_t after = 0;  ///< only those with higher numbers
  std::uint64_t before = 0;  ///< only those with lower numbers, newest first; 0: no bound
  std::uint32_t limit = 100;  ///< 1 to 1,000
  bool newest_first = false;
};

/// Encoded keys; an empty one is no bound.
struct row_range {
  std::string prefix{}, after{}, before{};
  std::uint32_t limit = 1;
};

/// See `journal_page`.
struct page_summary {
  std::uint64_t last = 0;
  bool has_more = false, is_trimmed = false;
  std::string generation{};
};

/// One collection of an actor during a turn. A call that fails refuses the turn, and a read then
/// never returns.
class collection_access {
 public:
  /// Throws outside a turn, and unless the actor declares the collection.
  collection_access(persister& actor, const collection_spec& wanted);

  std::uint64_t append(const state_codec& entry);
  std::uint64_t last() const;
  /// Null erases the row.
  void put(const std::string& key, const state_codec* value);

  task<page_summary> read(entry_range range, const row_sink& into);
  task<> get(std::string key, const row_sink& into);
  /// True: there are further rows.
  task<bool> scan(row_range range, const row_sink& into);

 private:
  const collection_head* head() const;
  collection_head& head_for_write();
  std::string prefix_of(const collection_head& of) const;
  void refuse(const error& why);
  bool accepts_key(const std::string& key);
  void write(std::string key, const state_codec* value, std::int64_t time);
  /// `plan` gives the scan for the current head.
  task<row_scan> fetch(std::function<row_scan(const collection_head&)> plan);
  task<> decode(std::span<const store::piece> rows, const row_sink& into);

  persister& actor_;
  const struct declared_collection& declared_;
};

/// Reads the journals of a group from the store.
class journal_source {
 public:
  /// Adds the actor of its feed. Throws `bad_result` unless `group` is a durable group that
  /// declares the journal.
  journal_source(children& to, std::string_view id, const ref<>& group,
                 const collection_spec& wanted);
  std::shared_ptr<journal_feed> feed() const;
  bool is_singleton() const noexcept { return is_singleton_; }
  task<result<page_summary>> read(cell& here, std::string key, entry_range range,
                                  const row_sink& into) const;

 private:
  std::shared_ptr<const declared_collection> declared_;
  bool is_singleton_ = false;
};

}  // namespace coppice::detail
