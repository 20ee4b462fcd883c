// SPDX-License-Identifier: BSD-3-Clause
// Each engine on servers means the same as a file, and loses nothing that it has answered.
#include "engine_tools.hpp"
#include "store_model.hpp"

#include <atomic>
#include <future>
#include <thread>

namespace {

/// Writes numbered records, each until it is answered, over two connections at a time.
class numbering {
 public:
  explicit numbering(const server_options& to) {
    for (int i = 0; i < 2; ++i) writers_.emplace_back([this, to, i] { write(to, i); });
  }
  std::size_t count() const { return answered_; }
  std::chrono::milliseconds longest_answer() const { return std::chrono::milliseconds{longest_}; }
  /// Ends, and returns how many are missing of those that had been answered.
  std::size_t missing(server_options to) {
    over_ = true;
    for (std::thread& w : writers_) w.join();
    // As a node does: one server may be too busy just now.
    std::unique_ptr<database> there;
    servers::wait_until("a connection", [&] {
      auto made = open_servers(to);
      if (made) there = std::move(*made);
      return there != nullptr;
    });
    std::size_t missing = 0;
    for (const auto& mine : all_)
      for (const std::string& key : mine) missing += there->read({key})->value != key;
    return missing;
  }

 private:
  void write(server_options to, int which) {
    std::unique_ptr<database> there;
    for (std::uint64_t n = 0; !over_; ++n) {
      change c{std::to_string(which) + '/' + std::to_string(n), 0, {}};
      c.value = c.key;
      for (bool done = false; !done && !over_;) {
        const auto since = std::chrono::steady_clock::now();
        if (!there)
          if (auto made = open_servers(to)) there = std::move(*made);
        const auto written = there ? there->write({&c, 1}) : coppice::error{coppice::errc::failed};
        const auto took = std::chrono::steady_clock::now() - since;
        longest_ = std::max<std::int64_t>(longest_, took / 1ms);
        done = written.has_value();  // refused: an earlier try had been written
        if (done) continue;
        there.reset();
        std::this_thread::sleep_for(20ms);
      }
      if (over_) break;
      all_[static_cast<std::size_t>(which)].push_back(c.key);
      ++answered_;
    }
  }

  std::atomic<bool> over_{false};
  std::atomic<std::size_t> answered_{0};
  std::atomic<std::int64_t> longest_{0};
  std::array<std::vector<std::string>, 2> all_;
  std::vector<std::thread> writers_;
};

}  // namespace

TEST_CASE("etcd answers as a table does, over connections") {
  const servers::etcd all{1};
  server_options to = options_of(all);
  answers_as_a_table([&] { return opened(to); }, 1'000);
}

TEST_CASE("PostgreSQL answers as a table does, over connections") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  answers_as_a_table([&] { return opened(to); }, 1'000);
}

TEST_CASE("three etcd servers lose nothing that was answered, whichever of them are killed") {
  servers::etcd all{3, true};
  server_options to = options_of(all);
  to.ca = all.file("ca.crt");
  to.certificate = all.file("client.crt");
  to.key = all.file("client.key");
  numbering numbers{to};
  const auto goes_on = [&] {
    const std::size_t before = numbers.count();
    servers::wait_until("further answers", [&] { return numbers.count() > before + 20; });
  };
  goes_on();
  for (int i = 0; i < 3; ++i) {  // the leader
    const std::size_t leader = all.leader();
    REQUIRE(leader < 3);
    all[leader].kill();
    goes_on();
    all[leader].start();
    servers::wait_until("a leader", [&] { return all.leader() < 3; });
  }
  for (std::size_t i = 0; i < 3; ++i) all[i].kill();  // all at once
  for (std::size_t i = 0; i < 3; ++i) all[i].start();
  goes_on();
  all[0].kill();
  all[1].kill();  // a majority
  std::this_thread::sleep_for(500ms);  // for what was on its way
  const std::size_t before = numbers.count();
  std::this_thread::sleep_for(2s);
  CHECK(numbers.count() == before);
  all[2].kill();
  for (std::size_t i = 0; i < 3; ++i) all[i].start();
  goes_on();
  CHECK(numbers.missing(to) == 0);
  CHECK(numbers.longest_answer() < 5s);
}

TEST_CASE("a PostgreSQL server loses nothing that was answered when it is killed") {
  servers::postgresql one;
  const each_route route{one};
  numbering numbers{route.options()};
  for (int i = 0; i < 3; ++i) {
    const std::size_t before = numbers.count();
    servers::wait_until("further answers", [&] { return numbers.count() > before + 20; });
    if (i == 2) break;
    one.restart();
  }
  CHECK(numbers.missing(options_of(one)) == 0);
}

TEST_CASE(
    "a PostgreSQL server whose disk is full refuses changes, and goes on when there is room") {
  servers::postgresql one{100};
  const each_route route{one};
  server_options to = route.options();
  auto shop = opened(to);
  numbering numbers{to};
  const auto goes_on = [&] {
    const std::size_t before = numbers.count();
    servers::wait_until("further answers", [&] { return numbers.count() > before + 20; });
  };
  one.sql("SELECT pg_switch_wal()");  // the server exits if its log runs out of space first
  goes_on();
  one.fill_disk();
  coppice::error refusal{coppice::errc::failed, "no write was refused"};
  // The server compresses each value to about 1 KB, and first fills the table's free pages.
  for (int i = 0; refusal.code() != coppice::errc::limit && i < 2'000; ++i) {
    const change c{"large/" + std::to_string(i), 0, std::string(100'000, 'x')};
    const auto done = shop->write({&c, 1});
    if (!done) refusal = done.error();
  }
  CHECK_MESSAGE(refusal.code() == coppice::errc::limit, refusal.message());
  one.make_room();
  goes_on();
  CHECK(numbers.missing(to) == 0);
}

TEST_CASE("a PostgreSQL standby has each change that was answered") {
  servers::postgresql both;
  both.add_standby();
  numbering numbers{options_of(both)};
  const auto goes_on = [&] {
    const std::size_t before = numbers.count();
    servers::wait_until("further answers", [&] { return numbers.count() > before + 20; });
  };
  goes_on();
  both.standby().kill();  // alone the first one answers nothing
  std::this_thread::sleep_for(500ms);
  const std::size_t before = numbers.count();
  std::this_thread::sleep_for(2s);
  CHECK(numbers.count() == before);
  both.standby().start();
  goes_on();
  both.fail_over();
  goes_on();
  CHECK(numbers.missing(options_of(both)) == 0);
}

TEST_CASE("a change that may not be with PostgreSQL's standby is not answered") {
  servers::postgresql both;
  both.add_standby();
  const each_route route{both};
  server_options to = route.options();
  auto shop = opened(to);
  both.standby().kill();
  const change c{"a", 0, "1"};
  auto written = std::async(std::launch::async, [&] { return shop->write({&c, 1}); });
  servers::wait_until("an end of its wait", [&] {  // as somebody may command
    return both.sql(
               "SELECT pg_cancel_backend(pid) FROM pg_stat_activity "
               "WHERE wait_event = 'SyncRep' AND application_name = 'coppice/shop'") == "t";
  });
  const auto refused = written.get();
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == coppice::errc::unreachable);
  // It is there, and could be read: so there is no connection until the standby has it, too.
  CHECK(both.sql("SELECT count(*) FROM coppice_records") == "1");
  CHECK_FALSE(open_servers(to));
  both.standby().start();
  servers::wait_until("a connection", [&] { return bool{open_servers(to)}; });
  both.fail_over();
  to.url = both.url();  // the pooler knows only the lost primary
  servers::wait_until("a connection", [&] { return bool{open_servers(to)}; });
  CHECK(opened(to)->read({"a"})->value == "1");
}

TEST_CASE("what is wrong with the servers is said in a sentence") {
  const auto refusal = [](server_options to) {
    const auto made = open_servers(to);
    REQUIRE_FALSE(made);
    CHECK(made.error().code() == coppice::errc::unreachable);
    return made.error().why()->what;
  };
  const auto says = [&](const server_options& to, const char* what) {
    const std::string text = refusal(to);
    CHECK_MESSAGE(text.find(what) != std::string::npos, text);
  };
  SUBCASE("PostgreSQL") {
    servers::postgresql one;
    server_options to = options_of(one);
    const servers::folder here;
    std::ofstream{here.path / "wrong"} << "hammer";
    to.password.of = here.path / "wrong";
    says(to, "password authentication failed for user \"shop\"");
    to.password.of = here.path / "none";
    says(to, "cannot be read: No such file or directory");
    to = options_of(one);
    to.ca = one.file("password");
    says(to, "server does not support SSL, but SSL was required");
    one.encrypt();
    to.ca = one.file("ca.crt");
    opened(to);
    to.ca = one.file("client.crt");
    says(to, "certificate verify failed");
    to = options_of(one);
    opened(to);
    one.sql("DROP TABLE coppice_records, coppice_stores");
    says(to, "its identity has changed");
    to.id.clear();  // as a node that is started again
    opened(to);
    one.sql("UPDATE coppice_stores SET format = 3");
    says(to, "have format 3, and this build knows 2 at most");
    one->kill();
    says(to, "Connection refused");
  }
  SUBCASE("etcd") {
    servers::etcd all{1, true};
    server_options to = options_of(all);
    says(to, "etcd at http://127.0.0.1:");
    to.ca = all.file("ca.crt");
    says(to, "etcd at https://127.0.0.1:");  // without a certificate of its own
    to.certificate = all.file("client.crt");
    to.key = all.file("client.key");
    opened(to);
    to.ca = all.file("client.crt");
    says(to, "certificate");
  }
}
