// SPDX-License-Identifier: BSD-3-Clause
// Hand-overs of actors whose work comes from their own periodic timers. Each match of a game ticks
// 400 times, saves its progress in `stopping`, and loads it in `started()`.
#include "changing_cluster.hpp"

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/supervision/actor_key.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <algorithm>
#include <map>

using namespace changing;

namespace {

constexpr int match_count = 12, ticks_per_match = 400;
constexpr millis tick_period = 50ms, longest_pause = 500ms;

struct progress {
  int ticks = 0;
};
struct save {
  static constexpr std::string_view name = "live.save";
  std::string id;
  progress reached;
  static constexpr auto key = &save::id;
  using reply = done;
};
struct load {
  static constexpr std::string_view name = "live.load";
  std::string id;
  static constexpr auto key = &load::id;
  using reply = progress;
};
struct input {
  static constexpr std::string_view name = "live.input";
  std::string id;
  millis sent{0};
  millis consults_for{0};  ///< the handler awaits a ruling that takes this long
  static constexpr auto key = &input::id;
};
struct bot_move {
  static constexpr std::string_view name = "live.bot_move";
};
struct get_ruling {
  millis takes{0};
  using reply = done;
};
struct ruling_due {
  int number = 0;
};
struct tick {};

struct game_rules {
  millis ruling_per_tick{0};  ///< each tick asks for a ruling that takes this long; 0: none does
  bool has_bots = false, has_players = false;
  millis store_latency{0};
};
struct scoreboard {
  struct of_match {
    int ticks = 0;  ///< of all instances, so a lost state makes it too high
    millis last_tick{0};
  };

  game_rules rules;
  std::function<millis()> clock;
  std::map<std::string, of_match> matches{};
  int ended = 0, inputs_sent = 0, inputs = 0, moves_sent = 0, moves = 0;
  millis longest_tick_gap{0}, longest_input_wait{0};
};

class archive : public durable<progress, save, load> {
 public:
  done on(const save& s) {
    change() = s.reached;
    return {};
  }
  progress on(const load&) { return state(); }
};

class referee : public actor<get_ruling, ruling_due> {
 public:
  void on(const get_ruling& r, reply_slot<done> slot) {
    open_.emplace(++last_, std::move(slot));
    send_after(r.takes, ruling_due{last_});
  }
  void on(const ruling_due& r) { open_.extract(r.number).mapped().answer(done{}); }

 private:
  std::map<int, reply_slot<done>> open_;
  int last_ = 0;
};

class bot : public actor<tick> {
 public:
  bot(scoreboard* board, ref<bot_move> match) : board_(*board), match_(std::move(match)) {}
  void started() { send_every(20ms, tick{}); }
  void on(const tick&) {
    ++board_.moves_sent;
    send(match_, bot_move{});
  }

 private:
  scoreboard& board_;
  const ref<bot_move> match_;
};

class match : public actor<input, bot_move, tick> {
 public:
  match(scoreboard* board, ref<save, load> saved, ref<get_ruling> rulings)
      : board_(*board), archive_(std::move(saved)), referee_(std::move(rulings)) {}
  task<> started() {
    auto asked = ask(archive_, load{id_}, 4s);
    const result<progress> loaded = co_await asked;
    state_ = loaded.value();
    if (state_.ticks == ticks_per_match) co_return;
    send_every("tick", tick_period, tick{});
    if (board_.rules.has_bots)
      spawn_child<bot>(*this, {.id = "bot"}, &board_, ref<bot_move>{self()}).value();
  }
  task<> stopping(const exit_reason&) {
    auto asked = ask(archive_, save{id_, state_}, 2s);
    const result<done> ignored = co_await asked;  // a failure shows as repeated ticks
  }
  task<> on(const input& i) {
    ++board_.inputs;
    board_.longest_input_wait = std::max(board_.longest_input_wait, board_.clock() - i.sent);
    if (i.consults_for == 0ms) co_return;
    auto asked = ask(referee_, get_ruling{i.consults_for}, 60s);
    const result<done> ignored = co_await asked;
  }
  void on(const bot_move&) { ++board_.moves; }
  void on(const tick&) {
    scoreboard::of_match& mine = board_.matches[id_];
    if (mine.ticks++ > 0)
      board_.longest_tick_gap = std::max(board_.longest_tick_gap, board_.clock() - mine.last_tick);
    mine.last_tick = board_.clock();
    if (const millis takes = board_.rules.ruling_per_tick; takes > 0ms)
      ask(referee_, get_ruling{takes}, 5s).then([](const result<done>&) {});
    if (++state_.ticks < ticks_per_match) return;
    cancel("tick");
    stop_child(*this, "bot");
    ++board_.ended;
  }

 private:
  scoreboard& board_;
  const ref<save, load> archive_;
  const ref<get_ruling> referee_;
  const std::string id_ = actor_key(*this);
  progress state_;
};

struct game : cluster_with<ref<input>, scoreboard> {
  explicit game(const game_rules& given)
      : cluster_with({.hosts = 3, .store_latency = given.store_latency},
                     [this](children& top, std::size_t) { return build(top); }) {
    rules = given;
    clock = [this] { return now(); };
    start();
    send_inputs();
    run.advance(1s);
    if (rules.has_players) repeat(100ms, [this] { send_inputs(); });
  }
  void play_to_end(change what) {
    make(what, *this);
    run.advance_until([this] { return ended == match_count; }, 60s);
    end_load();
    run.advance(1s);
  }
  void check_nothing_is_lost() {
    CHECK(ended == match_count);
    CHECK(std::ranges::count_if(matches, [](const auto& each) {
            return each.second.ticks == ticks_per_match;
          }) == match_count);
    CHECK(inputs == inputs_sent);
    CHECK(moves == moves_sent);
  }
  void send_input(int number, millis consults_for = 0ms) {
    ++inputs_sent;
    send(0, input{key_number(number), now(), consults_for});
  }

 private:
  ref<input> build(children& top) {
    const auto saved = top.keyed<archive>({.id = "archive", .role = "host"});
    const ref<get_ruling> rulings = top.add<referee>("referee");
    scoreboard* const board = this;
    return top.keyed<match>({.id = "matches", .role = "host"}, board, saved, rulings);
  }
  void send_inputs() {
    for (int m = 0; m < match_count; ++m) send_input(m);
  }
};

void check_smooth_game(const game_rules& rules, change what) {
  game g{rules};
  g.play_to_end(what);
  g.check_nothing_is_lost();
  CHECK(g.longest_tick_gap <= tick_period + longest_pause);
  CHECK(g.longest_input_wait <= longest_pause);
  CHECK(g.dead_letters() == 0);
}

void check_game_with_slow_rulings(change what) {
  game g{{.has_players = true}};
  for (int m = 0; m < 4; ++m) g.send_input(m, 30s);
  g.run.advance(100ms);
  g.play_to_end(what);
  g.check_nothing_is_lost();
}

}  // namespace

TEST_CASE("the successor of an actor with a periodic timer starts without a message") {
  SUBCASE("in a join") { check_smooth_game({}, change::join); }
  SUBCASE("in a rolling restart") { check_smooth_game({}, change::rolling_restart); }
}

TEST_CASE("an actor whose ticks always have a request open moves within half a second") {
  const game_rules rules{.ruling_per_tick = 60ms, .has_players = true};
  SUBCASE("in a join") { check_smooth_game(rules, change::join); }
  SUBCASE("in a rolling restart") { check_smooth_game(rules, change::rolling_restart); }
}

TEST_CASE("an actor that rests between its ticks moves within half a second") {
  const game_rules rules{.ruling_per_tick = 20ms, .has_players = true};
  SUBCASE("in a join") { check_smooth_game(rules, change::join); }
  SUBCASE("in a rolling restart") { check_smooth_game(rules, change::rolling_restart); }
}

TEST_CASE("a child's periodic timer sends nothing while its moving parent saves its state") {
  check_smooth_game({.has_bots = true, .has_players = true, .store_latency = 10ms},
                    change::rolling_restart);
}

TEST_CASE("an actor that has to go while it awaits a reply still runs its stopping hook") {
  check_game_with_slow_rulings(change::rolling_restart);
}

TEST_CASE("matches with bots and slow rulings end if no node changes") {
  check_smooth_game(
      {.ruling_per_tick = 60ms, .has_bots = true, .has_players = true, .store_latency = 10ms},
      change::none);
  check_game_with_slow_rulings(change::none);
}
