// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/result.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

/// A registry's values and messages without their type. See docs/internals/registry.md.
namespace coppice::detail {

class cell;
class writer;

/// The base of a registered value. Nothing in it changes once it is listed.
struct listed_value {
  listed_value() = default;
  listed_value(const listed_value&) = delete;
  listed_value& operator=(const listed_value&) = delete;
  ~listed_value() {
    if (counted_in) counted_in->fetch_sub(bytes, std::memory_order_relaxed);
  }

  const std::string* node = nullptr;
  std::uint64_t id = 0;
  std::uint64_t first_id = 0;  ///< the oldest id among this value and those that it has replaced
  std::uint32_t bytes = 0;  ///< of memory
  std::uint32_t encoded_bytes = 0;  ///< only of this node's own values
  std::atomic<std::size_t>* counted_in = nullptr;
};
using listed_ptr = std::shared_ptr<listed_value>;

/// A value on its way into a registry.
struct keyed_value {
  std::string key;
  listed_ptr value;
  bool lacks_refs = false;  ///< this node could not resolve them
};

/// What a follower has not been told yet.
struct entry_changes {
  std::vector<listed_ptr> added, removed;
};

/// Sent between nodes, so values may only be appended.
enum class update_outcome : std::uint8_t {
  applied,
  later,  ///< nothing was applied
  send_all,  ///< the receiver has dropped the sender's entries
  full,  ///< only the removals were applied
};
struct update_reply {
  update_outcome outcome = update_outcome::applied;
  std::vector<std::uint64_t> unresolved{};  ///< the ids that are not listed for lack of their refs
};

/// An update without its added values. Fields may be appended.
struct update_head {
  std::string node{};
  std::uint64_t process = 0;  ///< the first half of the sender's incarnation
  std::uint64_t list = 0;  ///< rises whenever the sender begins to send all its entries
  std::uint64_t number = 0;  ///< rises with each update
  bool begins_list = false;
  bool completes_list = false;  ///< all entries that existed at its beginning have been sent
  std::vector<std::uint64_t> removed{};  ///< by `first_id`
};
struct untyped_update {
  update_head head;
  std::vector<listed_ptr> added;
};

/// Follows the name of an entry's type in the name of its updates, which have another shape.
inline constexpr std::string_view entry_update_suffix = " entries";

/// What a registry does with its values.
struct entry_type {
  using continuation = std::function<void(const result<update_reply>&)>;

  const event_type& value;
  const event_type& changed;
  const event_type& update;
  void (*encode)(const listed_value& x, writer& to);
  /// Makes a `registry_changed` that owns `origin`. If that throws, the caller keeps `origin`.
  node* (*make_notice)(notice* origin, const std::string& path, const std::string& key,
                       const entry_changes& changes);
  void (*ask)(cell& from, cell* to, untyped_update&& sent, std::int64_t ms, continuation then);
};

}  // namespace coppice::detail
