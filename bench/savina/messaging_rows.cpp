// SPDX-License-Identifier: BSD-3-Clause
// The rows with a fixed set of actors.
#include "coppice_rows.hpp"

#include <string>

namespace savina {
namespace {

/// Adds `count` actors of the class `T`, and returns them as refs of the type `Ref`. Each gets
/// `arguments`, and then its index if its constructor takes one.
template <class T, class Ref = typename T::address, class... As>
std::vector<Ref> add_many(children& c, const std::string& prefix, std::uint32_t count,
                          const As&... arguments) {
  std::vector<Ref> all;
  all.reserve(count);
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::string id = prefix + std::to_string(i);
    if constexpr (requires { T(arguments..., i); }) all.push_back(c.add<T>(id, arguments..., i));
    else all.push_back(c.add<T>(id, arguments...));
  }
  return all;
}

/// Reports the sum of `Count` numbers.
template <std::uint32_t Count, bool WithSine = false>
class adder : public actor<number> {
 public:
  explicit adder(tally* results) : results_(results) {}
  void on(const number& n) {
    sum_ += WithSine ? after_sine(n.value) : n.value;
    if (++seen_ == Count) results_->report(sum_);
  }

 private:
  tally* results_;
  std::int64_t sum_ = 0, seen_ = 0;
};

// ---- ring

struct token {
  std::int64_t hops_left = 0, sum = 0;
};
struct follow {
  ref<token> next;
};

class ring_member : public actor<token, follow, go> {
 public:
  ring_member(tally* results, std::uint32_t index) : results_(results), index_(index) {}
  void on(const follow& f) { next_ = f.next; }
  void on(go) { on(token{ring_hops, 0}); }
  void on(const token& t) {
    if (t.hops_left == 0) results_->report(t.sum);
    else send(next_, token{t.hops_left - 1, t.sum + index_});
  }

 private:
  tally* results_;
  std::uint32_t index_;
  ref<token> next_;
};

void ring(children& c, environment env) {
  const auto all = add_many<ring_member>(c, "member", ring_size, env.results);
  for (std::uint32_t i = 0; i < ring_size; ++i)
    coppice::outside{c}.send(all[i], follow{all[(i + 1) % ring_size]});
  start(c, {all[0]});
}

// ---- counting

class producer : public actor<go> {
 public:
  explicit producer(ref<number> to) : to_(std::move(to)) {}
  task<> on(go) {
    for (std::uint32_t i = 0; i < counted; ++i) {
      send(to_, number{i});
      if ((i + 1) % 1'000 != 0) continue;
      auto waiting = room(to_, deadline);
      const auto caught_up = co_await waiting;
      caught_up.value();
    }
  }

 private:
  ref<number> to_;
};

void counting(children& c, environment env) {
  start(c, {c.add<producer>("producer", c.add<adder<counted>>("counter", env.results))});
}

// ---- throughput

class distributor : public actor<go> {
 public:
  explicit distributor(std::vector<ref<number>> all) : all_(std::move(all)) {}
  void on(go) {
    for (std::uint32_t i = 0; i < messages_each; ++i)  // exactly the default capacity
      for (const auto& to : all_) send(to, number{i});
  }

 private:
  std::vector<ref<number>> all_;
};

void throughput(children& c, environment env) {
  const auto all = add_many<adder<messages_each, true>>(c, "receiver", receivers, env.results);
  start(c, {c.add<distributor>("distributor", all)});
}

// ---- chameneos

struct change {
  std::uint32_t colour = 0;
};
struct meet {
  std::uint32_t colour = 0;
  ref<meet, change, finish> sender;
};

class mall : public actor<meet> {
 public:
  void on(meet m) {
    if (left_ == 0) {
      send(m.sender, finish{});
    } else if (!waiting_) {
      waiting_ = std::move(m.sender);
    } else {
      --left_;
      send(std::exchange(waiting_, {}), std::move(m));
    }
  }

 private:
  std::uint32_t left_ = meetings;
  ref<meet, change, finish> waiting_;
};

class creature : public actor<go, meet, change, finish> {
 public:
  creature(tally* results, ref<meet> place, std::uint32_t index)
      : results_(results), mall_(std::move(place)), colour_(index % 3) {}
  void on(go) { send(mall_, meet{colour_, self()}); }
  void on(const meet& m) {
    const change mixed{mixed_colour(colour_, m.colour)};
    send(m.sender, mixed);
    on(mixed);
  }
  void on(const change& c) {
    colour_ = c.colour;
    ++met_;
    on(go{});
  }
  void on(finish) { results_->report(met_); }

 private:
  tally* results_;
  ref<meet> mall_;
  std::uint32_t colour_, met_ = 0;
};

void chameneos(children& c, environment env) {
  start(c, add_many<creature, ref<go>>(c, "creature", creatures, env.results, c.add<mall>("mall")));
}

// ---- big

struct ping {
  std::uint32_t from = 0;
};
struct pong {
  std::uint32_t from = 0;
};
struct neighbours {
  std::vector<ref<ping, pong>> all;
};

class pinger : public actor<ping, pong, neighbours, go> {
 public:
  pinger(tally* results, std::uint32_t index) : results_(results), random_{index}, index_(index) {}
  void on(neighbours n) { all_ = std::move(n.all); }
  void on(go) {
    expected_ = random_.below(big_size);
    send(all_[expected_], ping{index_});
  }
  void on(const ping& p) { send(all_[p.from], pong{index_}); }
  void on(const pong& p) {
    if (p.from == expected_) ++correct_;
    if (++seen_ == big_pings) results_->report(correct_);
    else on(go{});
  }

 private:
  tally* results_;
  generator random_;
  std::uint32_t index_, expected_ = 0, seen_ = 0, correct_ = 0;
  std::vector<ref<ping, pong>> all_;
};

void big(children& c, environment env) {
  const auto all = add_many<pinger>(c, "pinger", big_size, env.results);
  for (const auto& each : all) coppice::outside{c}.send(each, neighbours{{all.begin(), all.end()}});
  start(c, {all.begin(), all.end()});
}

// ---- philosophers

struct eat {};
struct denied {};
struct take {
  std::uint32_t forks = 0;
  ref<eat, denied> sender;
};
struct put_back {
  std::uint32_t forks = 0;
};

class arbiter : public actor<take, put_back> {
 public:
  void on(const take& t) {
    if ((taken_ & t.forks) != 0) return send(t.sender, denied{});
    taken_ |= t.forks;
    send(t.sender, eat{});
  }
  void on(const put_back& p) { taken_ ^= p.forks; }

 private:
  std::uint32_t taken_ = 0;
};

class philosopher : public actor<go, eat, denied> {
 public:
  philosopher(tally* results, arbiter::address table, std::uint32_t seat)
      : results_(results), arbiter_(std::move(table)), forks_(forks_of(seat)) {}
  void on(go) { send(arbiter_, take{forks_, self()}); }
  void on(denied) { on(go{}); }
  void on(eat) {
    send(arbiter_, put_back{forks_});
    if (++eaten_ == meals) results_->report(eaten_);
    else send(self(), go{});
  }

 private:
  tally* results_;
  arbiter::address arbiter_;
  std::uint32_t forks_, eaten_ = 0;
};

void philosophers(children& c, environment env) {
  const auto table = c.add<arbiter>("arbiter");
  start(c, add_many<philosopher, ref<go>>(c, "seat", seats, env.results, table));
}

// ---- banking_direct

class sending_teller : public actor<go, transferred> {
 public:
  explicit sending_teller(std::vector<account::address> all) : all_(std::move(all)) {}
  void on(go) {
    generator random;
    for (std::uint32_t i = 0; i < transfers; ++i) {
      const payment p = next_payment(random);
      send(all_[p.from], transfer{p.amount, all_[p.to], self()});
    }
  }
  void on(transferred) {
    if (++seen_ < transfers) return;
    for (const auto& each : all_) send(each, finish{});
  }

 private:
  std::vector<account::address> all_;
  std::uint32_t seen_ = 0;
};

void banking_direct(children& c, environment env) {
  const auto all = add_many<account>(c, "account", accounts, env.results);
  start(c, {c.add<sending_teller>("teller", all)});
}

// ---- nqueens

struct solution {};
struct solver_list {
  std::vector<ref<board>> all;
};

class master : public actor<solver_list, go, board, solution, finish> {
 public:
  explicit master(tally* results) : results_(results) {}
  void on(solver_list s) { all_ = std::move(s.all); }
  void on(go) { on(board{}); }
  void on(const board& b) { send(all_[sent_++ % solvers], b); }
  void on(solution) { ++found_; }
  void on(finish) {
    if (++finished_ == sent_) results_->report(found_);
  }

 private:
  tally* results_;
  std::vector<ref<board>> all_;
  std::uint32_t sent_ = 0, finished_ = 0, found_ = 0;
};

class solver : public actor<board> {
 public:
  explicit solver(master::address to) : master_(std::move(to)) {}
  void on(const board& b) {
    const auto split = [this](const board& next) { send(master_, next); };
    extend(b, split, [this] { send(master_, solution{}); });
    send(master_, finish{});
  }

 private:
  master::address master_;
};

void nqueens(children& c, environment env) {
  const auto to = c.add<master>("master", env.results);
  coppice::outside{c}.send(to, solver_list{add_many<solver>(c, "solver", solvers, to)});
  start(c, {to});
}

// ---- gather, audit_direct

struct compute {
  std::int64_t value = 0;
  std::uint32_t steps = 0;
  using reply = number;
};

class service : public actor<compute> {
 public:
  number on(const compute& c) {
    work(c.steps);
    return {c.value};
  }
};

class gatherer : public actor<go> {
 public:
  gatherer(tally* results, std::vector<ref<compute>> pair)
      : results_(results), pair_(std::move(pair)) {}
  task<> on(go) {
    std::int64_t sum = 0;
    for (std::uint32_t i = 0; i < gathers; ++i) {
      auto first = ask(pair_[0], compute{i, gather_steps}, deadline);
      auto second = ask(pair_[1], compute{i, gather_steps}, deadline);
      const auto a = co_await first;
      const auto b = co_await second;
      sum += a.value().value + b.value().value;
    }
    results_->report(sum);
  }

 private:
  tally* results_;
  std::vector<ref<compute>> pair_;
};

void gather(children& c, environment env) {
  const std::vector pair{c.add<service>("left"), c.add<service>("right")};
  start(c, {c.add<gatherer>("gatherer", env.results, pair)});
}

class session : public actor<go> {
 public:
  session(const std::vector<ref<compute>>& all, ref<number> recorder, std::uint32_t index)
      : service_(all[index % services]), recorder_(std::move(recorder)) {}
  task<> on(go) {
    for (std::uint32_t i = 0; i < calls_each; ++i) {
      auto asked = ask(service_, compute{i, call_steps}, deadline);
      const auto reply = co_await asked;
      send(recorder_, reply.value());
    }
  }

 private:
  ref<compute> service_;
  ref<number> recorder_;
};

void audit_direct(children& c, environment env) {
  const auto recorder = c.add<adder<sessions * calls_each>>("recorder", env.results);
  const auto all = add_many<service>(c, "service", services);
  start(c, add_many<session, ref<go>>(c, "session", sessions, all, recorder));
}

}  // namespace

std::vector<coppice_row> messaging_rows() {
  return {
      {"ring", ring},
      {"counting", counting},
      {"throughput", throughput},
      {"chameneos", chameneos},
      {"big", big},
      {"philosophers", philosophers},
      {"nqueens", nqueens},
      {"gather", gather},
      {"audit_direct", audit_direct},
      {"banking_direct", banking_direct},
  };
}

}  // namespace savina
