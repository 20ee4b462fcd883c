// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/runtime/durable/durable.hpp>

#include <map>
#include <utility>

/// The state of one shelf. It is committed before any reply is sent.
struct goods {
  std::int64_t left = 1'000;
  std::map<std::string, std::int64_t> orders{};  ///< quantity of each recent order; 0: refused
};

/// One for each article. However often an order asks, it has its goods once.
///
/// A refusal is final, even if goods are returned later. After a pause two nodes may run the same
/// order, and one of them must not take goods and money while the other records a refusal.
class shelf : public coppice::durable<goods, reserve, settled, forget, count_stock> {
 public:
  coppice::result<price> on(const reserve& r) {
    if (!state().orders.contains(r.order)) {
      goods& now = change();
      const std::int64_t granted = r.quantity <= now.left ? r.quantity : 0;
      now.left -= granted;
      now.orders[r.order] = granted;
      if (granted < r.quantity) return coppice::fail("sold out");  // an error reply, not a crash
    } else if (r.quantity == 0) {
      goods& now = change();
      now.left += std::exchange(now.orders[r.order], 0);
    } else if (state().orders.at(r.order) == 0) {
      return coppice::fail("sold out or not paid");
    }
    return price{static_cast<std::int64_t>(10 * r.article.size())};
  }
  void on(const settled& s) { send_after(1min, forget{s.order}); }
  void on(const forget& f) { change().orders.erase(f.order); }
  amount on(const count_stock&) { return {state().left}; }
};
