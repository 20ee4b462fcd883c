// SPDX-License-Identifier: BSD-3-Clause
// What etcd alone has: small transactions, a quota, a password, and copies that are put back.
#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <span>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "engine_tools.hpp"
#include "store_model.hpp"

namespace {

/// The first attempt of a request has 1 s, after which a node would repeat it with more time. A
/// megabyte can take longer on a busy machine.
constexpr auto large_request_timeout = 60s;

record read_large(database& store, server_options& to, const look& l) {
  to.timeout = large_request_timeout;
  return store.read(l).value();
}

coppice::result<std::vector<written>> write_large(database& store, server_options& to,
                                                  const change& c) {
  to.timeout = large_request_timeout;
  return store.write({&c, 1});
}

}  // namespace

TEST_CASE(
    "a record with more beside it than one transaction takes is written whole or not at all") {
  const servers::etcd all{1};
  server_options to = options_of(all);
  const auto shop = opened(to);
  const auto put = [&](std::uint64_t seen, std::size_t count, std::size_t size) {
    change c{"q/1", seen, "lane"};
    for (std::size_t i = 0; i < count; ++i)
      c.pieces.push_back({"q/1/" + std::to_string(1'000 + i), std::string(size, 'x')});
    return write_large(*shop, to, c).value().front().version;
  };
  const auto rows = [&] {
    return shop->read({"q/1", 10'000, "q/1/", "q/10", true}).value().rows.size();
  };
  const std::uint64_t many = put(0, 500, 10);
  REQUIRE(many > 0);
  CHECK(rows() == 500);
  CHECK(put(7, 500, 20'000) == 0);
  CHECK(rows() == 500);
  CHECK(shop->read({"", 1, "q/1/", "q/10"}).value().rows[0].value == "xxxxxxxxxx");
  const std::uint64_t large = put(many, 6, 500'000);
  REQUIRE(large > many);
  CHECK(read_large(*shop, to, {"", 1, "q/1/", "q/10"}).rows[0].value.size() == 500'000);
  CHECK(put(large, 500, 0) > large);
  CHECK(rows() == 0);
}

TEST_CASE("a large change whose answer was lost is finished by the next try") {
  const servers::etcd one{1};
  server_options to = options_of(one);
  to.me = "me";
  const auto shop = opened(to);
  const std::string large(700'000, 'x');
  const change c{"q/1", 0, "lane", false, {{"q/1/a", large}, {"q/1/b", large}}};
  // What there is after the second of its three steps.
  std::vector<std::byte> bytes;
  coppice::detail::writer pieces{bytes};
  encode(pieces, c.pieces);
  const std::string whole{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  const std::string parts =
      std::string{"shop/p/q/1"} + '\0' + "me-" + std::to_string(std::hash<std::string>{}(whole));
  etcd_connection line{to, servers_in(to.url).all.front()};
  for (std::size_t i = 0; i < 2; ++i) {
    transaction part;
    part.put(parts + '/' + std::to_string(i), whole.substr(i * 1'250'000, 1'250'000));
    REQUIRE(line.post("KV/Txn", part.text(), 60s));
  }
  transaction record;
  record.put("shop/r/q/1", c.value);
  record.put("shop/n/q/1", parts + "/2");
  REQUIRE(line.post("KV/Txn", record.text(), 5s));

  CHECK(write_large(*shop, to, c).value().front().version == 0);  // it is there already
  for (const piece& p : c.pieces) CHECK(read_large(*shop, to, {p.key}).value == large);
}

TEST_CASE("etcd with users wants a password, and an empty one is not the store that was there") {
  servers::etcd one{1};
  for (const auto& [what, body] : {std::pair{"user/add", R"({"name":"root","password":"carrots"})"},
                                   {"user/grant", R"({"user":"root","role":"root"})"},
                                   {"enable", "{}"}})
    one.ask(0, std::string{"auth/"} + what, body);
  server_options to = options_of(one);
  const auto says = [&](const char* what) {
    const auto refused = open_servers(to);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code() == coppice::errc::unreachable);  // so it is tried again
    const std::string text = refused.error().why()->what;
    CHECK_MESSAGE(text.find(what) != std::string::npos, text);
  };
  says("user name is empty");
  to.url.insert(to.url.find("//") + 2, "root@");
  to.password = {coppice::secret::source::file, one.file("password")};
  says("cannot be read");
  std::ofstream{one.file("password")} << "turnips";
  says("invalid user ID or password");
  std::ofstream{one.file("password")} << "carrots";
  const change c{"a", 0, "1"};
  CHECK(opened(to)->write({&c, 1}).value().front().version > 0);

  one.begin_anew();
  to.url = one.url();
  says("its identity has changed");
}

TEST_CASE("a backup of etcd that is put back under a node answers nothing old") {
  servers::etcd one{1};
  server_options to = options_of(one);
  auto shop = opened(to);
  const auto put = [&](std::uint64_t seen, const char* value) {
    const change c{"a", seen, value};
    const auto done = shop->write({&c, 1});
    return done ? done->front().version : 0;
  };
  const std::uint64_t first = put(0, "1");
  const servers::folder here;
  one.back_up(here.path / "copy");
  const std::uint64_t lost = put(first, "2");
  REQUIRE(lost > first);
  one.restore(here.path / "copy");
  // The connection is lost, and another one tells that it leads elsewhere.
  CHECK_FALSE(shop->read({"a"}));
  shop = opened(to);
  CHECK(shop->read({"a"})->value == "1");
  const std::uint64_t now = shop->read({"a"})->version;
  CHECK(put(now, "3") > lost);  // in etcd's own count it is the lost one's number
  CHECK(put(lost, "4") == 0);
  CHECK(shop->read({"a"})->value == "3");
}

TEST_CASE("programs that each write a little and end do not fill etcd") {
  const servers::etcd one{1, false, {"--quota-backend-bytes", "25000000"}};
  for (int i = 0; i < 20; ++i) {
    server_options to = options_of(one);
    const auto program = opened(to);
    for (int n = 0; n < 3; ++n) {
      const change c{"one", read_large(*program, to, {"one"}).version, std::string(1'000'000, 'x')};
      const auto done = write_large(*program, to, c);
      REQUIRE_MESSAGE(done, done.error().message());
      REQUIRE(done->front().version != 0);
    }
  }
}

TEST_CASE("what is overwritten does not fill etcd, and a full one goes on when there is room") {
  const servers::etcd one{1, false, {"--quota-backend-bytes", "25000000"}};
  server_options to = options_of(one);
  to.nodes = 64;  // who all write: each makes room after so much less
  const auto shop = opened(to);
  const auto put = [&](const std::string& key, std::uint64_t seen, std::size_t size) {
    const change c{key, seen, std::string(size, 'x')};
    return write_large(*shop, to, c);
  };
  std::uint64_t seen = 0;
  for (int i = 0; i < 60; ++i) {
    const auto done = put("one", seen, 1'000'000);
    REQUIRE_MESSAGE(done, done.error().message());
    seen = done->front().version;
  }
  int count = 0;
  coppice::result<std::vector<written>> done = std::vector<written>{};
  for (; done && count < 60; ++count) done = put(std::to_string(count), 0, 1'000'000);
  REQUIRE_FALSE(done);
  CHECK(done.error().code() == coppice::errc::limit);
  CHECK(read_large(*shop, to, {"0"}).value.size() == 1'000'000);
  server_options other = options_of(one);
  CHECK(read_large(*opened(other), other, {"0"}).value.size() == 1'000'000);
  CHECK(read_large(*shop, to, {"one"}).version == seen);
  // A full etcd also refuses deletions, until it is told that there is room.
  for (int i = 0; i < 10; ++i) {
    const record old = read_large(*shop, to, {std::to_string(i)});
    const change gone{std::to_string(i), old.version, {}};
    servers::wait_until("room", [&] { return shop->write({&gone, 1}).has_value(); });
  }
  CHECK(put("new", 0, 1'000'000));
}

TEST_CASE("etcd expires tombstones, and no other value that starts with byte 3") {
  const servers::etcd one{1};
  server_options to = options_of(one);
  const auto shop = opened(to);
  expires_only_tombstones(shop, [&one] {
    const auto answer = boost::json::parse(one.ask(0, "lease/leases", "{}"));
    for (const auto& lease : answer.at("leases").as_array())
      one.ask(0, "lease/revoke", boost::json::serialize(lease));
  });
}
