// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/schema.hpp>
#include <coppice/actors/detail/envelope.hpp>

/// How the envelopes of an event that has a name cross to another node and come back.
namespace coppice::detail {

/// One constant per event type that declares its name, see `event_type::wire`. What decodes gives
/// null or false when the bytes are not what the type says; the reader tells why.
struct wire_type {
  std::string (*shape)();
  std::string (*reply_shape)();  ///< null for an event that is no request
  void (*encode)(const node* x, writer& to);  ///< of an event's or a request's envelope
  node* (*decode_event)(reader& from);
  request* (*decode_request)(reader& from);  ///< null likewise
  void (*encode_reply)(const request* x, writer& to);
  bool (*decode_reply)(request* x, reader& from);  ///< makes the request its own answer
  const cause_ptr& (*failure)(const request* x);  ///< of a request that has become a failed answer
  shape_writer write_shape, write_reply_shape;  ///< for `readable_shape`
  const schema& (*fields)();
  const schema& (*reply_fields)();  ///< null for an event that is no request
};

template <class E>
struct event_codec {
  static_assert(encodable<E>,
                "coppice: an event that has a name can be sent to other nodes, but a field of "
                "this one cannot: see docs/internals/codec.md for what can");

  static void encode(const node* x, writer& to) {
    if constexpr (request_event<E>) {
      if (has_record(*x, request_node<E>::as_request)) {
        detail::encode(to, static_cast<const request_node<E>*>(x)->value);
        return;
      }
    }
    detail::encode(to, static_cast<const event_node<E>*>(x)->value);
  }
  static node* decode_event(reader& from) {
    E value{};
    return detail::decode(from, value) ? new event_node<E>(std::move(value)) : nullptr;
  }
};

template <class E>
struct request_codec {
  using reply = typename E::reply;
  static_assert(encodable<reply>,
                "coppice: a request that has a name is answered over the wire, but a field of "
                "its reply cannot be sent: see docs/internals/codec.md for what can");

  static request* decode_request(reader& from) {
    E value{};
    return detail::decode(from, value) ? new request_node<E>(std::move(value)) : nullptr;
  }
  static void encode_reply(const request* x, writer& to) {
    detail::encode(to, static_cast<const request_node<E>*>(x)->reply);
  }
  static bool decode_reply(request* x, reader& from) {
    reply value{};
    if (!detail::decode(from, value)) return false;
    static_cast<request_node<E>*>(x)->succeed(std::move(value));
    return true;
  }
  static const cause_ptr& failure(const request* x) {
    return static_cast<const request_node<E>*>(x)->why;
  }
};

template <class E>
constexpr wire_type describe_wire() {
  wire_type t{};
  t.shape = &shape_of<E>;
  if constexpr (encodable<E>) {
    t.write_shape = &wire<E>::shape;
    t.fields = &field_schema_of<E>;
  }
  t.encode = &event_codec<E>::encode;
  t.decode_event = &event_codec<E>::decode_event;
  if constexpr (request_event<E>) {
    t.decode_request = &request_codec<E>::decode_request;
    t.encode_reply = &request_codec<E>::encode_reply;
    t.decode_reply = &request_codec<E>::decode_reply;
    t.failure = &request_codec<E>::failure;
    t.reply_shape = &shape_of<typename E::reply>;
    if constexpr (encodable<typename E::reply>) {
      t.write_reply_shape = &wire<typename E::reply>::shape;
      t.reply_fields = &field_schema_of<typename E::reply>;
    }
  }
  return t;
}

template <class E>
constinit const wire_type wire_record<E>::value = describe_wire<E>();

}  // namespace coppice::detail
