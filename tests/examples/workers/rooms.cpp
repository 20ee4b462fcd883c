// SPDX-License-Identifier: BSD-3-Clause
// In-memory counters in several releases, for tests/examples/in_memory.py.
#include <coppice/coppice.hpp>

#include <chrono>
#include <cstddef>
#include <stdexcept>
#include <string>
#include <string_view>

namespace rooms {

struct total {
  int count = 0;
};
struct add {
  static constexpr std::string_view name = "rooms.add";
  std::string room;
  int amount = 1, bytes = -1;
  static constexpr auto key = &add::room;
  using reply = total;
};

struct first_state {
  int count = 0;
  std::string filler{};
};
struct incompatible_state {
  std::string filler{};
  int count = 0;
};
/// The first build cannot preserve its last field.
struct extended_state {
  int count = 0;
  std::string filler{};
  coppice::ref<add> guest{};
};
/// Only a running node can find out that its migration fails.
struct failing_state {
  static constexpr int schema_version = 2;
  using previous_version = first_state;
  std::string filler{};
  int count = 0;

  static failing_state upgrade(const first_state&) { throw std::runtime_error{"a bug"}; }
  static first_state downgrade(const failing_state& x) { return {x.count, x.filler}; }
};

template <class State>
class room : public coppice::in_memory<State, add> {
 public:
  total on(const add& x) {
    if (x.bytes >= 0) this->change().filler.assign(static_cast<std::size_t>(x.bytes), 'x');
    return {this->change().count += x.amount};
  }
};

}  // namespace rooms

int main(int argc, char** argv) {
  using namespace rooms;
  namespace http = coppice::http;
  http::listener_options listener;
  std::string release = "first";
  int checkpoint_ms = 0;
  coppice::program service{"rooms", "Counts in memory."};
  service.option("--listen", listener.address, "where the API listens");
  service.option("--release", release, "first, extended, incompatible or failing");
  service.option("--checkpoint-ms", checkpoint_ms, "0: none");

  return service.run(argc, argv, [&](coppice::children& top) {
    const coppice::group_options options{.id = "rooms",
                                         .checkpoint = std::chrono::milliseconds{checkpoint_ms}};
    const auto add_rooms = [&]() -> coppice::ref<add> {
      if (release == "first") return top.keyed<room<first_state>>(options);
      if (release == "extended") return top.keyed<room<extended_state>>(options);
      if (release == "failing") return top.keyed<room<failing_state>>(options);
      return top.keyed<room<incompatible_state>>(options);
    };
    http::routes api;
    api.post<add>("/rooms/{room}", add_rooms());
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
