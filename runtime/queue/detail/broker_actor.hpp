// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/runtime/queue/detail/broker_bridge.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace coppice::detail {

/// An event that other programs also publish or consume has one string field, and declares
/// `static constexpr bool bare = true;`. It may have a second string field, which is its `key`.
template <class E>
consteval bool is_bare() {
  if constexpr (requires {
                  { *&E::bare } -> std::convertible_to<bool>;
                })
    return E::bare;
  else return false;
}

/// See the constructor of `broker_bridge`.
struct bridge_arguments {
  std::shared_ptr<delivery_limiter> queue;
  std::shared_ptr<event_broker> broker;
  cell_ptr partitions;
  bool consumes;
};

/// Reads the shape at the start of a message's body. False if `own` cannot hold all its fields.
bool read_compatible_shape(reader& from, const broker_message& m, const schema& own);

/// The typed side of a `broker_bridge`: encodes and decodes `E`.
template <request_event E>
class broker_actor final : public actor<E, poll_broker> {
 public:
  explicit broker_actor(const bridge_arguments& with)
      : bridge_(*this, codec, with.queue, with.broker, with.partitions, with.consumes) {}

  void started() {
    bridge_.start();
    this->send_every(broker_bridge::poll_interval, poll_broker{});
    bridge_.poll();
  }
  /// Waits until the messages in flight are handled and acknowledged.
  task<> stopping(const exit_reason&) {
    bridge_.stop();
    while (bridge_.is_busy()) {
      auto short_pause = this->pause(std::chrono::milliseconds{10});
      co_await short_pause;
      bridge_.poll();
    }
  }
  void on(const E& event, reply_slot<done> slot) {
    const char* failure = nullptr;
    std::string body = body_of(event, failure);
    std::optional<std::string> key;
    if constexpr (keyed_event<E>) key = key_of(event);
    bridge_.enqueue(std::move(body), std::move(key), failure, std::move(slot));
  }
  void on(const poll_broker&) { bridge_.poll(); }

 private:
  static constexpr bool has_key_field = keyed_event<E> && field_count<E> == 2;

  /// The field of a bare event that is the message's body.
  static auto& text_in(auto& event) {
    static_assert(!has_compound_key<E>, "coppice: the key of a bare event must be one field");
    if constexpr (has_key_field) {
      auto& [first, second] = event;
      static_assert(std::is_same_v<decltype(first), decltype(second)>,
                    "coppice: the two fields of a bare event, its key and its text, must be "
                    "std::string");
      return &first == &(event.*E::key) ? second : first;
    } else {
      auto& [text] = event;
      return text;
    }
  }
  static std::string body_of(const E& event, const char*& failure) {
    if constexpr (is_bare<E>()) {
      return text_in(event);
    } else {
      std::vector<std::byte> bytes;
      writer to{bytes};
      to.text(shape_of<E>());
      encode(to, event);
      failure = to.failure();
      return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
    }
  }
  static bool read(const broker_message& m, E& into) {
    if (!m.event.empty() && m.event != wire_name<E>()) return false;
    if constexpr (is_bare<E>()) {
      text_in(into) = m.body;
      if constexpr (has_key_field) into.*E::key = m.key;
      return true;
    } else {
      reader from = bounded_reader(m.body);
      return read_compatible_shape(from, m, schema_of<E>()) && decode(from, into);
    }
  }

  static request* decode_request(const broker_message& m) {
    E event{};
    return read(m, event) ? new request_node<E>(std::move(event)) : nullptr;
  }
  static std::optional<std::string> key_in([[maybe_unused]] const broker_message& m) {
    if constexpr (keyed_event<E>)
      if (E event{}; read(m, event)) return key_of(event);
    return std::nullopt;
  }
  static std::optional<std::string> stored_fields(const broker_message& m) {
    E event{};
    if (!read(m, event)) return std::nullopt;
    std::vector<std::byte> stored;
    writer to{stored};
    encode(to, event);
    if (to.failure()) return std::nullopt;
    return std::string{reinterpret_cast<const char*>(stored.data()), stored.size()};
  }
  static void store_event(cell& sender, cell* partitions, const std::string& body,
                          std::int64_t timeout_ms, broker_codec::on_stored then) {
    E event{};
    read({body}, event);
    detail_asked::make(sender, partitions, std::move(event), timeout_ms).then(std::move(then));
  }
  static constexpr broker_codec codec{is_bare<E>(), &decode_request,
                                      keyed_event<E> ? &key_in : nullptr, &stored_fields,
                                      &store_event};

  broker_bridge bridge_;
};

}  // namespace coppice::detail
