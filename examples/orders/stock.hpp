// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/runtime/durable/durable.hpp>

#include <map>

/// The state of one shelf. It is committed before any reply is sent.
struct goods {
  std::int64_t left = 1'000;
  std::map<std::string, std::int64_t> orders{};  ///< what is reserved for each open order
};

/// One for each article.
class shelf : public coppice::durable<goods, reserve, order_ended, count_stock> {
 public:
  coppice::result<price> on(const reserve& r) {
    const std::int64_t available = state().left + reserved_for(r.order);
    if (r.quantity > available) return coppice::fail("sold out");  // an error reply, not a crash
    change().left = available - r.quantity;
    change().orders[r.order] = r.quantity;
    return price{static_cast<std::int64_t>(10 * r.article.size())};
  }
  coppice::done on(const order_ended& e) {
    if (!e.shipped) change().left += reserved_for(e.order);
    change().orders.erase(e.order);
    return {};
  }
  amount on(const count_stock&) { return {state().left}; }

 private:
  std::int64_t reserved_for(const std::string& order) const {
    const auto found = state().orders.find(order);
    return found == state().orders.end() ? 0 : found->second;
  }
};
