// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/event.hpp>
#include <coppice/supervision/calls.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

using namespace std::chrono_literals;

// What the actors of the shop ask each other. Events are plain structs. One that names its `reply`
// is a request, one with a `name` can travel between nodes, and one with a `key` goes to the actor
// of that key.

/// A customer orders something. The reply means that the order is stored; it is processed later.
struct place {
  static constexpr std::string_view name = "orders.place";
  std::string order, customer, article;
  std::int64_t quantity = 1;
  static constexpr auto key = &place::order;
  using reply = coppice::done;
};

/// An order's progress.
struct progress {
  std::string state = "unknown";  ///< then `shipped` or `refused`
  std::string why{};
  std::int64_t paid = 0;
};
struct look_up {
  static constexpr std::string_view name = "orders.look_up";
  std::string order;
  static constexpr auto key = &look_up::order;
  using reply = progress;
};

// A client may place an order again, which is a new message with new derived keys. The next two
// requests therefore use the order's id as their idempotency key, and a repeat changes nothing.

/// Of one piece.
struct price {
  std::int64_t cents = 0;
};
/// Reserves goods until the order has ended.
struct reserve {
  static constexpr std::string_view name = "orders.reserve";
  std::string article, order;
  std::int64_t quantity = 0;
  static constexpr auto key = &reserve::article;
  static constexpr auto idempotency_key = &reserve::order;
  using reply = price;
};

/// Takes the money for an order from a customer's account.
struct charge {
  static constexpr std::string_view name = "orders.charge";
  static constexpr bool idempotent = true;  // may be sent again when a till has crashed with it
  std::string customer, order;
  std::int64_t cents = 0;
  static constexpr auto key = &charge::customer;
  static constexpr auto idempotency_key = &charge::order;
  using reply = coppice::done;
};

/// Published once for each order.
struct order_ended {
  static constexpr std::string_view name = "orders.order_ended";
  std::string order, customer, article;
  bool shipped = false;
  static constexpr auto key = &order_ended::article;
  using reply = coppice::done;
};

/// An order's reminder to delete its record.
struct forget {
  static constexpr std::string_view name = "orders.forget";
};

// Read-only requests.
struct amount {
  std::int64_t there = 0;
};
struct count_stock {
  static constexpr std::string_view name = "orders.count_stock";
  std::string article;
  static constexpr auto key = &count_stock::article;
  using reply = amount;
};
struct get_balance {
  static constexpr std::string_view name = "orders.get_balance";
  std::string customer;
  static constexpr auto key = &get_balance::customer;
  using reply = amount;
};
