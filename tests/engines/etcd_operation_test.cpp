// SPDX-License-Identifier: BSD-3-Clause
// A node's connection to etcd while operators change users, certificates and data, or space runs
// out.
#include <sched.h>
#include <sys/mount.h>

#include "etcd_tools.hpp"
#include "skip.hpp"

using namespace etcd_tools;

namespace {

/// Adds root and a user with rights to the cluster's prefix only. Leaves authentication off.
server_options add_users(const servers::etcd& server) {
  for (const char* command :
       {"user add root:carrots", "user grant-role root root", "user add shop:turnips",
        "role add shop", "role grant-permission shop --prefix readwrite shop/",
        "user grant-role shop shop"})
    server.etcdctl(command);
  std::ofstream{server.file("password")} << "turnips";
  server_options to = options_of(server);
  to.url.insert(to.url.find("//") + 2, "sh%6Fp@");  // percent-encoded
  to.password = {coppice::secret::source::file, server.file("password")};
  return to;
}

server_options with_tls(server_options to, const servers::etcd& server) {
  to.ca = server.file("ca.crt");
  to.certificate = server.file("client.crt");
  to.key = server.file("client.key");
  return to;
}

/// Does what a starting node does, without waiting for the next round of maintenance.
coppice::result<std::uint64_t> start_node(server_options& to) {
  to.full_until = {};
  const auto store = open_etcd(to);
  if (!store) return store.error();
  return (*store)->take_number();
}

TEST_CASE("a node that starts on a full etcd reports it and makes room") {
  const servers::etcd one{1, false, small_quota};
  server_options to = options_of(one), earlier = to;
  SUBCASE("without a store") {}
  SUBCASE("with a store") { opened(earlier); }
  fill_with_history(one);
  std::string log;
  to.warn = [&](const std::string& text) { log += text; };
  servers::wait_until("room", [&] { return start_node(to).has_value(); });
  check_contains(log, "etcd is full");
  CHECK(one.etcdctl("alarm list").empty());
}

TEST_CASE("without maintenance a node leaves etcd's history and alarms to the operator") {
  const servers::etcd one{1, false, small_quota};
  one.etcdctl("put other/key first");
  server_options to = options_of(one);
  to.maintenance = false;
  REQUIRE(overwrite(*opened(to), "a", "1"));
  fill_with_history(one);
  server_options new_cluster = options_of(one);
  new_cluster.cluster = "new";
  new_cluster.maintenance = false;
  CHECK(open_etcd(new_cluster).error().code() == coppice::errc::limit);
  check_contains(outcome(start_node(to)), "is full");
  check_contains(one.etcdctl("get other/key --rev 2"), "first");
  check_contains(one.etcdctl("alarm list"), "NOSPACE");

  one.etcdctl("compact --physical " + std::to_string(revision(one)));
  one.etcdctl("defrag");
  one.etcdctl("alarm disarm");
  CHECK(outcome(start_node(to)) == "succeeded");
}

TEST_CASE("a node that may not maintain a full etcd logs it, and recovers once it may") {
  const servers::etcd one{1, false, small_quota};
  server_options to = add_users(one);
  fill_with_history(one);
  one.etcdctl("auth enable");
  std::string log;
  to.warn = [&](const std::string& text) { log += text; };
  const auto write = [&] {
    return start_node(to) && overwrite(*opened(to), "a", std::string(200'000, 'x'));
  };
  servers::wait_until("a warning", [&] {
    return !write() && log.find("not permitted to defragment") != std::string::npos;
  });
  check_contains(log, "etcd is full");
  check_contains(log, "root role");
  log.clear();
  CHECK_FALSE(write());
  CHECK_MESSAGE(log.find("not permitted") == std::string::npos, "warnings are not repeated");

  one.etcdctl("--user root:carrots user grant-role shop root");
  servers::wait_until("room", write);
}

TEST_CASE("a connection to etcd survives changes of users, roles and authentication") {
  const servers::folder here;
  std::vector<std::string> flags{"--bcrypt-cost", "4"};
  SUBCASE("simple tokens") {}
  SUBCASE("JSON web tokens") {
    std::ofstream{here.path / "key"} << "signing key";
    flags.push_back("--auth-token=jwt,sign-method=HS256,priv-key=" + (here.path / "key").string());
  }
  const servers::etcd one{1, false, flags};
  server_options to = add_users(one);
  const auto shop = opened(to);
  for (const std::string command : {"auth enable", "--user root:carrots role add unrelated",
                                    "--user root:carrots auth disable", "auth enable"}) {
    CAPTURE(command);
    one.etcdctl(command);
    const change c{std::to_string(microseconds_now()), 0, "1"};
    CHECK(outcome(shop->write({&c, 1})) == "succeeded");
  }
  one.etcdctl("--user root:carrots role add another");
  CHECK(outcome(shop->read({"a"})) == "succeeded");

  // Rights to the prefix suffice for backup and restore.
  const std::vector<piece> rows = read_etcd_snapshot(to).value()->next().value();
  CHECK(rows.size() == 4);
  one.etcdctl("--user shop:turnips del --prefix shop/");
  const auto writer = write_etcd_snapshot(to).value();
  CHECK(writer->add(rows));
  CHECK(writer->commit(0));
}

TEST_CASE("a node logs in to etcd as its user, whatever its certificate's common name is") {
  const servers::etcd one{1, true};
  server_options to = with_tls(add_users(one), one);
  one.etcdctl("auth enable");
  CHECK(outcome(start_node(to)) == "succeeded");
}

TEST_CASE("the authority configured for etcd replaces the system's authorities") {
  const servers::etcd one{1, true};
  const servers::folder other, system;
  servers::said_by("cd " + other.path.string() +
                   " && openssl req -x509 -newkey ed25519 -nodes -subj /CN=other -keyout ca.key"
                   " -out ca.crt 2>&1");
  std::filesystem::copy(one.file("ca.crt"), system.path);
  servers::said_by("openssl rehash " + system.path.string());
  server_options to = with_tls(options_of(one), one);
  to.ca = other.path / "ca.crt";
  std::string text;
  std::thread{[&] {  // only this thread sees the mount
    if (::unshare(CLONE_NEWNS) == 0 &&
        ::mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
        ::mount(system.path.c_str(), "/etc/ssl/certs", nullptr, MS_BIND, nullptr) == 0)
      text = outcome(open_etcd(to));
  }}
      .join();
  if (text.empty()) return skip_test("needs permission to create a mount namespace");
  check_contains(text, "certificate");
}

TEST_CASE("etcd acknowledges nothing to a node whose store was deleted or restored") {
  const servers::etcd one{1};
  server_options to = options_of(one), tool = to;
  const auto shop = opened(to);
  SUBCASE("deleted") { one.etcdctl("del --prefix shop/"); }
  SUBCASE("restored") { REQUIRE(write_etcd_snapshot(tool).value()->commit(0)); }
  const std::uint64_t before = revision(one);
  change large{"a", 0, "1"};
  for (int i = 0; i < 200; ++i) large.pieces.push_back({std::to_string(i), "row"});

  for (const change& c : {change{"a", 0, "1"}, change{"a", 0, {}, true}, large})
    check_contains(outcome(shop->write({&c, 1})), "deleted or restored");
  CHECK_FALSE(shop->read({"a"}));
  CHECK_FALSE(shop->take_number());
  check_contains(outcome(open_etcd(to)), "stop all nodes");
  CHECK(revision(one) == before);
}

TEST_CASE("an etcd server without a majority does not confirm a record's version") {
  servers::etcd all{3};
  server_options to = options_of(all);
  std::unique_ptr<database> shop;
  servers::wait_until("the first server", [&] {
    to.next_server = 0;
    if (auto made = open_etcd(to)) shop = std::move(*made);
    return shop != nullptr;
  });
  all[1].kill();
  all[2].kill();
  const change version_check{"a", 0, {}, true};
  CHECK_FALSE(shop->write({&version_check, 1}));
}

}  // namespace
