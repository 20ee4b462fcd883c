// SPDX-License-Identifier: BSD-3-Clause
// Durable actors over several nodes: what it costs to confirm a read, and how soon all keys of a
// node that was killed are served by another one.

#include "coppice_nodes.hpp"
#include "coppice_state_rows.hpp"

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/store/sqlite/server_private.hpp>

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

namespace coppice::bench {

namespace {

using clock = std::chrono::steady_clock;

struct total {
  std::uint64_t count = 0;
};
struct hit {
  static constexpr std::string_view name = "bench.hit";
  std::uint64_t of = 0;
  static constexpr auto key = &hit::of;
  using reply = total;
};
struct peek {
  static constexpr std::string_view name = "bench.peek";
  std::uint64_t of = 0;
  static constexpr auto key = &peek::of;
  using reply = total;
};
class page : public durable<total, hit, peek> {
 public:
  total on(const hit&) {
    ++change().count;
    return state();
  }
  total on(const peek&) { return state(); }
};
class echo : public actor<peek> {
 public:
  total on(const peek& p) { return {p.of}; }
};

const group_options pages{.id = "pages", .role = "work", .capacity = 200'000};

/// A cluster, and the process that has its store.
struct ledger {
  explicit ledger(std::vector<std::string> nodes)
      : all{{.profile = "loopback", .nodes = std::move(nodes), .others_role = "work"}},
        store{[this] {
          int never[2];
          check(::pipe(never) == 0, "no pipe");
          store::server serving{store::sqlite_file::open(file(), 1s).value(),
                                store::listen_at(store::socket_of(file())).value()};
          serving.run(never[0]).value();
        }} {}
  ~ledger() { std::filesystem::remove_all(folder); }
  ledger(const ledger&) = delete;
  ledger& operator=(const ledger&) = delete;

  std::string file() const { return folder / "a.db"; }
  node_options options(const std::string& of) const {
    node_options o = all.options(of);
    o.data = file();
    return o;
  }
  static std::filesystem::path made() {
    std::string name = "store-XXXXXX";  // on the disk that the benchmark is run on
    return std::filesystem::absolute(::mkdtemp(name.data()));
  }

  const std::filesystem::path folder = made();
  const cluster_on_loopback all;
  const forked store;
};

struct ask_all {
  std::uint64_t times = 0;
  std::uint64_t at_once = 1;
};

/// Asks for as many keys; or, one after another, for one of them as often.
template <class E>
class asker : public actor<ask_all> {
 public:
  asker(ref<E> to, work* all, std::vector<double>* us) : to_(std::move(to)), all_(all), us_(us) {}
  void on(const ask_all& a) {
    left_ = to_ask_ = a.times;
    alone_ = a.at_once == 1;
    for (std::uint64_t i = 0; i < a.at_once; ++i) next();
  }

 private:
  void next() {
    if (to_ask_ == 0) return;
    --to_ask_;
    const std::uint64_t key = alone_ ? 0 : to_ask_;
    const auto begin = clock::now();
    ask(to_, E{key}, 60s).then([this, begin](const result<total>& answer) {
      if (!answer) return all_->failed(answer.error().message());
      if (us_)
        us_->push_back(std::chrono::duration<double, std::micro>(clock::now() - begin).count());
      if (--left_ == 0) all_->done();
      else next();
    });
  }

  ref<E> to_;
  work* all_;
  std::vector<double>* us_;
  std::uint64_t left_ = 0, to_ask_ = 0;
  bool alone_ = false;
};

}  // namespace

void confirmed_read(std::chrono::seconds) {
  const ledger l{{"alpha", "beta"}};
  const forked beta{[&l] {
    node here{l.options("beta"), [](children& c) {
                c.keyed<page>(pages);
                c.add<echo>("echo");
              }};
    here.start().value();
    for (;;) ::pause();
  }};
  work all;
  std::vector<double> read, plain;
  ref<ask_all> reader, other;
  node alpha{l.options("alpha"), [&](children& c) {
               const ref<hit, peek> to = c.keyed<page>(pages);
               reader = c.add<asker<peek>>("reader", to, &all, &read);
               other = c.add<asker<peek>>(
                   "other", alpha.cluster().at<peek>("beta:/bench/echo").value(), &all, &plain);
             }};
  alpha.start().value();
  alpha.find<peek>("beta:/bench/pages", 30s).value();
  constexpr std::uint64_t some = 2'000;
  for (int turn = 0; turn < 6; ++turn)
    for (const auto& who : {reader, other}) {
      if (turn == 1) read.clear(), plain.clear();  // by then all is warm
      alpha.outside().send(who, ask_all{some});
      all.wait();
    }
  report("confirmed_read", percentile(read, 50), "us");
  report_reference("confirmed_read", percentile(plain, 50), "us");
}

void takeover_100k(std::chrono::seconds) {
  constexpr std::uint64_t keys = 100'000, at_once = 25'000;  // a mailbox has room for 60,000
  const ledger l{{"alpha", "beta", "gamma"}};
  const auto work_at = [&l](const std::string& name) {
    return [&l, name] {
      node here{l.options(name), [](children& c) { c.keyed<page>(pages); }};
      here.start().value();
      for (;;) ::pause();
    };
  };
  int needed[2];
  check(::pipe(needed) == 0, "no pipe");
  const forked beta{work_at("beta")}, gamma{[&] {
    char c = 0;
    check(::read(needed[0], &c, 1) == 1, "nobody needs it");
    work_at("gamma")();
  }};
  work all;
  ref<ask_all> everybody;
  node_options own = l.options("alpha");
  own.pending_asks = 2 * keys;
  node alpha{own, [&](children& c) {
               const ref<hit, peek> to = c.keyed<page>(pages);
               everybody = c.add<asker<hit>>("everybody", to, &all, nullptr);
             }};
  alpha.start().value();
  alpha.find<hit>("beta:/bench/pages", 30s).value();
  alpha.outside().send(everybody, ask_all{keys, at_once});
  all.wait();
  check(::write(needed[1], "", 1) == 1, "gamma is gone");
  alpha.find<hit>("gamma:/bench/pages", 30s).value();
  const auto begin = clock::now();
  beta.signal(SIGKILL);
  alpha.outside().send(everybody, ask_all{keys, at_once});
  all.wait();
  report("takeover_100k", std::chrono::duration<double>(clock::now() - begin).count(), "s");
}

}  // namespace coppice::bench
