// SPDX-License-Identifier: BSD-3-Clause
// The service of bench/in_memory/main.py: counters of three kinds, matches, and their clients.
#include <coppice/coppice.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace live {

using namespace std::chrono_literals;
using coppice::ref;
using coppice::result;
using coppice::task;

/// The same in all processes of one machine.
double now_ms() {
  return std::chrono::duration<double, std::milli>{
      std::chrono::steady_clock::now().time_since_epoch()}
      .count();
}

// ---- counters -----------------------------------------------------------------------------------

struct total {
  std::int64_t count = 0;
};
struct add {
  static constexpr std::string_view name = "live.add";
  std::string id;
  std::uint32_t bytes = 0;
  static constexpr auto key = &add::id;
  using reply = total;
};
struct counter_state {
  std::int64_t count = 0;
  std::string filler{};
};

total apply(const add& x, counter_state& to) {
  to.filler.resize(x.bytes, 'x');
  return {++to.count};
}
class plain_counter : public coppice::actor<add> {
 public:
  total on(const add& x) { return apply(x, state_); }

 private:
  counter_state state_;
};
class memory_counter : public coppice::in_memory<counter_state, add> {
 public:
  total on(const add& x) { return apply(x, change()); }
};
class durable_counter : public coppice::durable<counter_state, add> {
 public:
  total on(const add& x) { return apply(x, change()); }
};

// ---- matches ------------------------------------------------------------------------------------

struct match_state {
  std::int64_t ticks = 0, inputs = 0;
  double ticked_at = 0, longest_gap = 0, longest_wait = 0;
  std::uint64_t recoveries = 0;
  double recovered_at = 0;  ///< of the first tick after the last recovery
  std::string board{};
};
struct input {
  static constexpr std::string_view name = "live.input";
  std::string id;
  double sent_at = 0;
  static constexpr auto key = &input::id;
};
/// Also begins the match, and resets the longest times.
struct report {
  static constexpr std::string_view name = "live.report";
  std::string id;
  static constexpr auto key = &report::id;
  using reply = match_state;
};
struct tick {
  static constexpr std::string_view name = "live.tick";
};
struct bot_move {};

class bot : public coppice::actor<tick> {
 public:
  explicit bot(ref<bot_move> match) : match_(std::move(match)) { send_every(100ms, tick{}); }
  void on(const tick&) { send(match_, bot_move{}); }

 private:
  const ref<bot_move> match_;
};

class match : public coppice::in_memory<match_state, input, report, tick, bot_move> {
 public:
  void started() {
    for (const char* const id : {"a", "b"})
      coppice::spawn_child<bot>(*this, {.id = id}, self()).value();
  }
  match_state on(const report&) {
    match_state& s = change();
    if (s.board.empty()) send_every(50ms, tick{});
    s.board.assign(1'000, 'x');
    match_state shown = s;
    s.longest_gap = s.longest_wait = 0;
    return shown;
  }
  void on(const input& x) {
    match_state& s = change();
    ++s.inputs;
    s.longest_wait = std::max(s.longest_wait, now_ms() - x.sent_at);
  }
  void on(const tick&) {
    match_state& s = change();
    const double now = now_ms();
    if (s.ticks++ > 0) s.longest_gap = std::max(s.longest_gap, now - s.ticked_at);
    if (std::exchange(s.recoveries, recoveries()) != recoveries()) s.recovered_at = now;
    s.ticked_at = now;
  }
  void on(const bot_move&) { change().board.resize(1'000, 'x'); }
};

// ---- clients ------------------------------------------------------------------------------------

/// Asks the keys `first`, `first + step` and so on below `keys`, once or for `ms`.
struct run_load {
  std::string group;
  std::uint32_t first = 0, step = 1, keys = 1, ms = 0, bytes = 0;
  using reply = struct load_result;
};
struct load_result {
  std::int64_t requests = 0, sum = 0;
};
/// Two players of each match send ten inputs a second.
struct set_players {
  int matches = -1;
  using reply = total;
};

struct groups {
  ref<add> plain, memory, checkpointed, durable;
  ref<input> matches;
};

class client : public coppice::actor<coppice::interleaved<run_load>, set_players, tick> {
 public:
  explicit client(groups all) : all_(std::move(all)) {}

  task<result<load_result>> on(const run_load& x) {
    const ref<add> to = x.group == "plain"     ? all_.plain
                        : x.group == "memory"  ? all_.memory
                        : x.group == "durable" ? all_.durable
                                               : all_.checkpointed;
    load_result made;
    const double until = now_ms() + x.ms;
    do {
      for (std::uint32_t key = x.first; key < x.keys; key += x.step) {
        auto asked = ask(to, add{std::to_string(key), x.bytes}, 30s);
        const result<total> got = co_await asked;
        if (!got) co_return got.error();
        made = {made.requests + 1, made.sum + got->count};
      }
    } while (now_ms() < until);
    co_return made;
  }
  total on(const set_players& x) {
    matches_ = x.matches;
    send_every("inputs", 10ms, tick{});
    return {sent_};
  }
  void on(const tick&) {
    for (int i = turn_++ % 5; i < matches_; i += 5, ++sent_)
      send(all_.matches, input{std::to_string(i), now_ms()});
  }

 private:
  const groups all_;
  int matches_ = 0, turn_ = 0;
  std::int64_t sent_ = 0;
};

}  // namespace live

int main(int argc, char** argv) {
  using namespace live;
  namespace http = coppice::http;
  http::listener_options listener;
  int checkpoint_ms = 1'000;
  coppice::program service{"live", "Measures in-memory actors."};
  service.option("--listen", listener.address, "where the API listens");
  service.option("--checkpoint-ms", checkpoint_ms, "of the matches; 0: none");

  return service.run(argc, argv, [&](coppice::children& top) {
    const auto options = [](std::string id, int period_ms = 0) {
      return coppice::group_options{.id = std::move(id),
                                    .role = "host",
                                    .capacity = 1'000'000,
                                    .checkpoint = std::chrono::milliseconds{period_ms}};
    };
    const auto matches = top.keyed<match>(options("matches", checkpoint_ms));
    const groups all{top.keyed<plain_counter>(options("plain")),
                     top.keyed<memory_counter>(options("memory")),
                     top.keyed<memory_counter>(options("checkpointed", 1'000)),
                     top.keyed<durable_counter>(options("durable")), matches};
    const auto clients = top.add<client>("client", all);
    http::routes api;
    api.get<run_load>("/load/{group}", clients, {.deadline = 120s});
    api.post<set_players>("/players/{matches}", clients);
    api.post<report>("/matches/{id}", matches);
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
