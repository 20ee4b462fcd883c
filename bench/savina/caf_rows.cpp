// SPDX-License-Identifier: BSD-3-Clause
// The rows on plain CAF: event-based actors without supervision or deadlines. Messages consist of
// CAF's built-in types and atoms, which versions 0.17 and 1 both have.
#include "measure.hpp"

#include <caf/all.hpp>

#include <array>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#if CAF_MAJOR_VERSION >= 1
// The rows use the functions that both versions have, and CAF 1.1 deprecates several of them.
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
#endif

namespace {

using namespace savina;
using caf::actor, caf::behavior, caf::event_based_actor, caf::stateful_actor;
using std::int64_t, std::uint32_t, std::uint64_t;
using actors = std::vector<actor>;
using go = caf::open_atom;
using finish = caf::close_atom;
using ok = caf::ok_atom;

template <class State>
State& state_of(stateful_actor<State>* self) {
#if CAF_MAJOR_VERSION == 0
  return self->state;
#else
  return self->state();
#endif
}

/// Records the actors that it spawns, so that they can be stopped after a run.
struct environment {
  caf::actor_system& system;
  tally* results;
  actors spawned{};

  template <class F, class... As>
  actor spawn(F body, const As&... arguments) {
    return spawned.emplace_back(system.spawn(body, arguments...));
  }
  /// Each actor gets its index as the last argument.
  template <class F, class... As>
  actors spawn_many(uint32_t count, F body, const As&... arguments) {
    actors all(count);
    for (uint32_t i = 0; i < count; ++i) all[i] = spawn(body, arguments..., i);
    return all;
  }
  /// Sends `go` from an actor, as the Coppice rows do.
  void start(const actors& all) {
    spawn([all](event_based_actor* self) {
      for (const actor& each : all) self->send(each, go{});
    });
  }
  void stop() {
    for (const actor& each : std::exchange(spawned, {}))
      caf::anon_send_exit(each, caf::exit_reason::user_shutdown);
    system.await_all_actors_done();  // within the driver's deadline for this process
  }
};

/// Reports the sum of `count` numbers, and ends.
template <bool WithSine>
behavior adder(event_based_actor* self, tally* results, uint32_t count) {
  return {[=, sum = int64_t{0}](int64_t value) mutable {
    sum += WithSine ? after_sine(value) : value;
    if (--count != 0) return;
    results->report(sum);
    self->quit();
  }};
}

// ---- ring

struct ring_state {
  actor next;
};

behavior ring_member(stateful_actor<ring_state>* self, tally* results, uint32_t index) {
  return {[=](const actor& next) { state_of(self).next = next; },
          [=](uint32_t hops_left, int64_t sum) {
            if (hops_left == 0) results->report(sum);
            else self->send(state_of(self).next, hops_left - 1, sum + index);
          }};
}

void ring(environment& env) {
  const actors all = env.spawn_many(ring_size, ring_member, env.results);
  for (uint32_t i = 0; i < ring_size; ++i) caf::anon_send(all[i], all[(i + 1) % ring_size]);
  caf::anon_send(all[0], ring_hops, int64_t{0});
}

// ---- counting, throughput

template <uint32_t Receivers, uint32_t Each, bool WithSine>
void distribute(environment& env) {
  actors all(Receivers);
  for (actor& each : all) each = env.spawn(adder<WithSine>, env.results, Each);
  env.spawn([all](event_based_actor* self) {
    for (int64_t i = 0; i < Each; ++i)
      for (const actor& to : all) self->send(to, i);
  });
}

// ---- create, churn

template <uint32_t Idle, uint32_t Jobs>
void create(environment& env) {
  for (uint32_t i = 0; i < Idle; ++i)
    env.spawned.push_back(env.system.spawn<caf::lazy_init>(adder<true>, env.results, 1U));
  env.spawn([results = env.results](event_based_actor* self) {
    for (int64_t i = 0; i < Jobs; ++i)
      self->send(self->spawn<caf::lazy_init>(adder<true>, results, 1U), i);
  });
}

// ---- fib

behavior branch(event_based_actor* self, const actor& parent, uint32_t n) {
  if (n <= 2) {
    self->send(parent, int64_t{1});
    return {};
  }
  self->spawn(branch, actor{self}, n - 1);
  self->spawn(branch, actor{self}, n - 2);
  return {[=, sum = int64_t{0}, seen = 0](int64_t part) mutable {
    sum += part;
    if (++seen < 2) return;
    self->send(parent, sum);
    self->quit();
  }};
}

void fib(environment& env) { env.spawn(branch, env.spawn(adder<false>, env.results, 1U), fib_of); }

// ---- skynet

behavior subtree(event_based_actor* self, const actor& parent, uint32_t first, uint32_t leaves) {
  if (leaves == 1) {
    self->send(parent, int64_t{first});
    return {};
  }
  const uint32_t each = leaves / skynet_fan_out;
  for (uint32_t i = 0; i < skynet_fan_out; ++i)
    self->spawn(subtree, actor{self}, first + i * each, each);
  return {[=, sum = int64_t{0}, seen = 0U](int64_t part) mutable {
    sum += part;
    if (++seen < skynet_fan_out) return;
    self->send(parent, sum);
    self->quit();
  }};
}

void skynet(environment& env) {
  env.spawn(subtree, env.spawn(adder<false>, env.results, 1U), 0U, skynet_leaves);
}

// ---- chameneos

behavior mall(event_based_actor* self) {
  return {[self, left = meetings, waiting = actor{}](uint32_t colour, const actor& sender) mutable {
    if (left == 0) {
      self->send(sender, finish{});
    } else if (!waiting) {
      waiting = sender;
    } else {
      --left;
      self->send(std::exchange(waiting, actor{}), colour, sender);
    }
  }};
}

struct creature_state {
  uint32_t colour = 0, met = 0;
};

behavior creature(stateful_actor<creature_state>* self, tally* results, const actor& place,
                  uint32_t index) {
  creature_state* const my = &state_of(self);
  my->colour = index % 3;
  const auto change = [=](uint32_t colour) {
    my->colour = colour;
    ++my->met;
    self->send(place, colour, actor{self});
  };
  return {change,
          [=](uint32_t colour, const actor& other) {
            const uint32_t mixed = mixed_colour(my->colour, colour);
            self->send(other, mixed);
            change(mixed);
          },
          [=](go) { self->send(place, my->colour, actor{self}); },
          [=](finish) { results->report(my->met); }};
}

void chameneos(environment& env) {
  env.start(env.spawn_many(creatures, creature, env.results, env.spawn(mall)));
}

// ---- big

struct pinger_state {
  actors all;
  generator random;
  uint32_t expected = 0, seen = 0, correct = 0;
};

behavior pinger(stateful_actor<pinger_state>* self, tally* results, uint32_t index) {
  pinger_state* const my = &state_of(self);
  my->random = {index};
  const auto ping = [=](go) {
    my->expected = my->random.below(big_size);
    self->send(my->all[my->expected], index);
  };
  return {[=](uint32_t from) { self->send(my->all[from], ok{}, index); },
          [=](ok, uint32_t from) {
            if (from == my->expected) ++my->correct;
            if (++my->seen == big_pings) results->report(my->correct);
            else ping(go{});
          },
          ping, [=](const actors& all) { my->all = all; }};
}

void big(environment& env) {
  const actors all = env.spawn_many(big_size, pinger, env.results);
  for (const actor& each : all) caf::anon_send(each, all);
  env.start(all);
}

// ---- philosophers

struct arbiter_state {
  uint32_t taken = 0;
};

behavior arbiter(stateful_actor<arbiter_state>* self) {
  return {[=](uint32_t forks, const actor& sender) {
            const bool are_free = (state_of(self).taken & forks) == 0;
            if (are_free) state_of(self).taken |= forks;
            self->send(sender, are_free);
          },
          [=](uint32_t forks) { state_of(self).taken ^= forks; }};
}

behavior philosopher(event_based_actor* self, tally* results, const actor& table, uint32_t seat) {
  const uint32_t forks = forks_of(seat);
  const auto take = [=](go) { self->send(table, forks, actor{self}); };
  return {[=, eaten = 0U](bool may_eat) mutable {
            if (!may_eat) return take(go{});
            self->send(table, forks);
            if (++eaten == meals) results->report(eaten);
            else self->send(self, go{});
          },
          take};
}

void philosophers(environment& env) {
  env.start(env.spawn_many(seats, philosopher, env.results, env.spawn(arbiter)));
}

// ---- banking

struct account_state {
  int64_t balance = 0;
};

behavior account(stateful_actor<account_state>* self, tally* results, uint32_t index) {
  return {[=](int64_t deposit) {
            state_of(self).balance += deposit;
            return ok{};
          },
          [=](int64_t amount, const actor& to, const actor& notify) {
            state_of(self).balance -= amount;
            self->request(to, caf::infinite, amount).await([=](ok) { self->send(notify, ok{}); });
          },
          [=](finish) { results->report(index * state_of(self).balance); }};
}

behavior teller(event_based_actor* self, const actors& all) {
  generator random;
  for (uint32_t i = 0; i < transfers; ++i) {
    const payment p = next_payment(random);
    self->send(all[p.from], p.amount, all[p.to], actor{self});
  }
  return {[=, seen = 0U](ok) mutable {
    if (++seen < transfers) return;
    for (const actor& each : all) self->send(each, finish{});
  }};
}

void banking(environment& env) {
  env.spawn(teller, env.spawn_many(accounts, account, env.results));
}

// ---- nqueens

using packed_board = std::array<uint64_t, 2>;

behavior solver(event_based_actor* self, const actor& to, uint32_t /*index*/) {
  return {[=](uint64_t low, uint64_t high) {
    const auto split = [&](const board& next) {
      const auto packed = std::bit_cast<packed_board>(next);
      self->send(to, packed[0], packed[1]);
    };
    extend(std::bit_cast<board>(packed_board{low, high}), split, [&] { self->send(to, ok{}); });
    self->send(to, finish{});
  }};
}

struct master_state {
  actors all;
  uint32_t sent = 0, finished = 0, found = 0;
};

behavior master(stateful_actor<master_state>* self, tally* results) {
  master_state* const my = &state_of(self);
  return {
      [=](ok) { ++my->found; },
      [=](uint64_t low, uint64_t high) { self->send(my->all[my->sent++ % solvers], low, high); },
      [=](finish) {
        if (++my->finished == my->sent) results->report(my->found);
      },
      [=](const actors& all) { my->all = all; }};
}

void nqueens(environment& env) {
  const actor to = env.spawn(master, env.results);
  caf::anon_send(to, env.spawn_many(solvers, solver, to));
  caf::anon_send(to, uint64_t{0}, uint64_t{0});
}

// ---- gather, audit_direct

behavior service(event_based_actor* /*self*/, uint32_t steps, uint32_t /*index*/) {
  return {[=](int64_t value) {
    work(steps);
    return value;
  }};
}

behavior gatherer(event_based_actor* self, tally* results, const actors& pair) {
  for (const actor& to : pair) self->send(to, int64_t{0});
  return {[=, sum = int64_t{0}, seen = 0U](int64_t reply) mutable {
    sum += reply;
    if (++seen == 2 * gathers) return results->report(sum);
    if (seen % 2 != 0) return;
    for (const actor& to : pair) self->send(to, reply + 1);
  }};
}

void gather(environment& env) {
  env.spawn(gatherer, env.results, env.spawn_many(2, service, gather_steps));
}

behavior session(event_based_actor* self, const actors& all, const actor& recorder,
                 uint32_t index) {
  const actor& to = all[index % services];
  return {[=](int64_t reply) {
            self->send(recorder, reply);
            if (reply + 1 < calls_each) self->send(to, reply + 1);
          },
          [=](go) { self->send(to, int64_t{0}); }};
}

void audit_direct(environment& env) {
  const actor recorder = env.spawn(adder<false>, env.results, sessions * calls_each);
  env.start(
      env.spawn_many(sessions, session, env.spawn_many(services, service, call_steps), recorder));
}

constexpr coppice::bench::row<environment&> rows[] = {
    {"ring", ring},
    {"counting", distribute<1, counted, false>},
    {"throughput", distribute<receivers, messages_each, true>},
    {"create", create<0, created>},
    {"fib", fib},
    {"chameneos", chameneos},
    {"big", big},
    {"philosophers", philosophers},
    {"banking", banking},
    {"nqueens", nqueens},
    {"skynet", skynet},
    {"churn", create<long_lived, short_lived>},
    {"churn_control", create<0, short_lived>},
    {"gather", gather},
    {"audit_direct", audit_direct},
};

struct config : caf::actor_system_config {
  config(uint64_t workers, const std::string& policy) {
#if CAF_MAJOR_VERSION == 0
    set("scheduler.policy", caf::atom_from_string(policy));
    set("scheduler.max-threads", workers);
#else
    set("caf.scheduler.policy", policy);
    set("caf.scheduler.max-threads", workers);
#endif
  }
};

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 1 && words[0] == "--version") {
    std::printf("CAF %d.%d.%d\n", CAF_MAJOR_VERSION, CAF_MINOR_VERSION, CAF_PATCH_VERSION);
    return 0;
  }
  const auto* const row = words.size() == 3 ? coppice::bench::find_row(rows, words[0]) : nullptr;
  if (!row || (words[1] != "1" && words[1] != "2") ||
      (words[2] != "stealing" && words[2] != "sharing")) {
    std::fputs("usage: savina_caf ROW 1|2 stealing|sharing, or --version\n", stderr);
    return 2;
  }
#if CAF_MAJOR_VERSION >= 1
  caf::core::init_global_meta_objects();
#endif
  config settings{std::stoul(words[1]), words[2]};
  caf::actor_system system{settings};
  tally results;
  environment env{system, &results};
  measure(words[0], results, {.start = [&] { row->run(env); }, .stop = [&] { env.stop(); }});
}
