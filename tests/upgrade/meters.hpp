// SPDX-License-Identifier: BSD-3-Clause
// Journals, a table, an index and a calendar reminder, for meters.py.
#pragma once

#include <string>
#include <string_view>
#include <tuple>

#include "common.hpp"

namespace upgrade::meters {

struct meter_state {
  int count = 0, minutes = 0;
};
struct increment {
  static constexpr std::string_view name = "meters.increment";
  std::string id;
  static constexpr auto key = &increment::id;
  using reply = meter_state;
};
struct reset {
  static constexpr std::string_view name = "meters.reset";
  std::string id;
  static constexpr auto key = &reset::id;
  using reply = coppice::done;
};
struct minute_ended {
  static constexpr std::string_view name = "meters.minute_ended";
};

struct meter : coppice::durable<meter_state, increment, reset, minute_ended> {
  coppice::done on(const reset&) { return erase(), coppice::done{}; }
  void on(const minute_ended&) { ++change().minutes; }
  static constexpr coppice::journal<int> counts{.name = "counts"};
  static constexpr coppice::table<int, int> squares{.name = "squares"};
  static constexpr coppice::journal<int> recent{.name = "recent", .max_entries = 3};
  static constexpr auto collections = std::tuple{counts, squares, recent};
  meter_state on(const increment&) {
    const int count = ++change().count;
    counts.append(*this, count);
    recent.append(*this, count);
    squares.put(*this, count, count * count);
    squares.erase(*this, count - 2);
    remind_on(*this, "minute", {"* * * * *", "UTC"}, minute_ended{});
    return state();
  }
};

inline void add(coppice::children& top, http::routes& api) {
  const auto group = top.keyed<meter>("meters");
  api.post<increment>("/api/meters/{id}", group);
  api.remove<reset>("/api/meters/{id}", group);
  api.get("/api/meters", top.index<meter, &meter_state::count>("by-count", group));
}

}  // namespace upgrade::meters
