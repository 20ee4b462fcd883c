// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>
#include <coppice/runtime/queue/detail/broker_bridge.hpp>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::detail {

/// An event that other programs also publish or consume has one string field, and declares
/// `static constexpr bool bare = true;`.
template <class E>
consteval bool is_bare() {
  if constexpr (requires {
                  { *&E::bare } -> std::convertible_to<bool>;
                })
    return E::bare;
  else return false;
}

/// The typed side of a `broker_bridge`: encodes and decodes `E`.
template <request_event E>
class broker_actor final : public actor<E, poll_broker> {
 public:
  broker_actor(std::shared_ptr<delivery_limiter> queue, std::shared_ptr<event_broker> publisher,
               const ref<E>& partitions, bool consumes)
      : bridge_(*this, codec, std::move(queue), std::move(publisher),
                cell_ptr{detail_ref::get(partitions)}, consumes) {}

  void started() {
    bridge_.start();
    this->send_every(broker_bridge::poll_interval, poll_broker{});
    bridge_.poll();
  }
  /// Waits until the messages in flight are handled and acknowledged.
  task<> stopping(const exit_reason&) {
    bridge_.stop_consuming();
    while (bridge_.is_busy()) {
      auto short_pause = this->pause(std::chrono::milliseconds{10});
      co_await short_pause;
      bridge_.poll();
    }
  }
  void on(const E& event, reply_slot<done> slot) {
    const char* failure = nullptr;
    std::string body = body_of(event, failure);
    bridge_.enqueue(std::move(body), failure, std::move(slot));
  }
  void on(const poll_broker&) { bridge_.poll(); }

 private:
  static std::string body_of(const E& event, const char*& failure) {
    if constexpr (is_bare<E>()) {
      const auto& [text] = event;
      return text;
    } else {
      std::vector<std::byte> bytes;
      writer to{bytes};
      to.text(shape_of<E>());
      encode(to, event);
      failure = to.failure();
      return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
    }
  }
  static bool read(const std::string& body, std::string_view names, E& into) {
    if constexpr (is_bare<E>()) {
      auto& [text] = into;
      text = body;
      return true;
    } else {
      reader from{std::as_bytes(std::span{body}), 64 * body.size() + 65'536};
      std::string_view theirs;
      return from.text(theirs) && schema_conflict({theirs, names}, schema_of<E>()).empty() &&
             !has_more_fields(theirs, schema_of<E>().shape) && decode(from, into);
    }
  }
  static E event_in(const std::string& body) {
    E event{};
    read(body, {}, event);
    return event;
  }

  static request* decode_request(const std::string& body, std::string_view names) {
    E event{};
    return read(body, names, event) ? new request_node<E>(std::move(event)) : nullptr;
  }
  static std::size_t stored_size(const std::string& body, const char*& failure) {
    std::vector<std::byte> stored;
    writer to{stored};
    encode(to, event_in(body));
    failure = to.failure();
    return stored.size();
  }
  static void store_event(cell& sender, cell* partitions, const std::string& body,
                          std::int64_t timeout_ms, broker_codec::on_stored then) {
    detail_asked::make(sender, partitions, event_in(body), timeout_ms).then(std::move(then));
  }
  static constexpr broker_codec codec{is_bare<E>(), &decode_request, &stored_size, &store_event};

  broker_bridge bridge_;
};

}  // namespace coppice::detail
