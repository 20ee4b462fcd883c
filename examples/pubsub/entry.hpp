// SPDX-License-Identifier: BSD-3-Clause
// A durable actor for each key of GET, SET and INCR.
#pragma once

#include "protocol.hpp"

#include <coppice/runtime/durable/durable.hpp>

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

namespace pubsub {

struct value {
  std::optional<std::string> text;
};
struct total {
  std::int64_t number = 0;
};

struct get_value {
  static constexpr std::string_view name = "pubsub.get";
  std::string id;
  static constexpr auto key = &get_value::id;
  using reply = value;
};
struct set_value {
  static constexpr std::string_view name = "pubsub.set";
  std::string id, text;
  static constexpr auto key = &set_value::id;
  using reply = coppice::done;
};
struct increment {
  static constexpr std::string_view name = "pubsub.increment";
  std::string id;
  static constexpr auto key = &increment::id;
  using reply = total;
};

class entry : public coppice::durable<value, get_value, set_value, increment> {
 public:
  value on(const get_value&) { return state(); }
  coppice::done on(const set_value& s) {
    change().text = s.text;
    return {};
  }
  coppice::result<total> on(const increment&) {
    const auto before = to_number<std::int64_t>(state().text.value_or("0"));
    if (!before || *before == std::numeric_limits<std::int64_t>::max())
      return coppice::fail("the value is not an integer that can be incremented");
    change().text = std::to_string(*before + 1);
    return total{*before + 1};
  }
};

}  // namespace pubsub
