// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/detail/supervisor.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

/// What the groups of different nodes send each other for a hand-over; see
/// docs/internals/placement.md.
namespace coppice::detail {

/// What a host says about a key that it has, but does not own.
enum class key_listing : std::uint8_t {
  gone,
  held,  ///< senders hold its messages
  serving,  ///< senders send them to this host
};
struct listed_key {
  std::string key;
  key_listing as = key_listing::gone;
};

struct host_report {
  std::uint64_t session = 0;  ///< if it differs from the request's, the list starts over
  std::uint64_t version = 0;  ///< of the list, once `changes` are applied
  std::vector<listed_key> changes{};
  bool knows_sender = false;  ///< the host waits for this sender before a key leaves
  bool is_complete = false;  ///< the list has every key that the sender's view takes from the host
  bool asks_again = false;  ///< there are more changes, or the host waits for a confirmation
};

/// From a member of a group to a host. It travels behind the member's messages, and so confirms
/// that all which it has routed by an earlier view or list have arrived.
struct placement_check {
  static constexpr std::string_view name = "coppice.placement";
  std::uint64_t life = 0;  ///< see `placement_state`
  std::uint64_t view = 0;
  std::uint64_t session = 0, version = 0;  ///< of the last report
  std::vector<std::string> duplicates{};  ///< listed keys that also run on their owner, the sender
  static constexpr auto priority = never_shed;
  using reply = host_report;
};

enum class moved_kind : std::uint8_t {
  start,  ///< the successor starts without waiting for a message
  timer,
  message,
  placeholder,  ///< for a request that returns to its sender
};
struct transfer_item {
  moved_kind kind = moved_kind::start;
  std::string key{};
  std::string name{};  ///< of a timer, or of a request's node; for a start, why it lacks its state
  /// The time since the key's last message, or until the timer or the request is due.
  std::int64_t ms = 0;
  std::uint64_t number = 0;  ///< a timer's period, or a request's id
  std::string event{}, shape{}, trace{};
  /// For a start, the state of an `in_memory` actor. A ref is an index into the page's `refs`.
  std::vector<std::byte> fields{};
  std::string names{};  ///< of the fields; see `stored_schema`
};
struct refused_state {
  std::string key, why;
};
struct transfer_receipt {
  std::vector<refused_state> refused{};  ///< the host has taken none of these keys' items
};
/// A part of what one host passes on to another.
struct transfer_page {
  static constexpr std::string_view name = "coppice.transfer";
  std::vector<transfer_item> items;
  std::vector<ref<>> refs{};
  static constexpr auto priority = never_shed;
  using reply = transfer_receipt;
};

extern template struct wire_record<placement_check>;
extern template struct wire_record<transfer_page>;

/// The name by which a transfer or the store identifies an event.
inline std::string_view name_of_event(const event_type& event) noexcept {
  return event.wire ? event.wire_name : event.type_name;
}

/// How a transfer carries an event. A timer's event needs no `name` for that.
struct moving_codec {
  const event_type* event = nullptr;  ///< null: it cannot travel
  const schema& (*fields)() = nullptr;
  void (*encode)(const node* x, writer& to) = nullptr;
  node* (*decode)(reader& from) = nullptr;
  node* (*copy)(const node* x) = nullptr;
};

template <class... Es>
struct timer_codecs {
  template <class E>
  static constexpr moving_codec of() {
    if constexpr (!runtime_only<E> && std::is_copy_constructible_v<E>)
      if constexpr (encodable<E>)
        return {&event_type_of<E>, &field_schema_of<E>, &event_codec<E>::encode,
                &event_codec<E>::decode_event, &event_node<E>::copy};
    return {};
  }
  static constexpr std::array<moving_codec, sizeof...(Es)> all{of<bare_t<Es>>()...};
};

}  // namespace coppice::detail
