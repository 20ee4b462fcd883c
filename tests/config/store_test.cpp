// SPDX-License-Identifier: BSD-3-Clause
// Where a cluster's state is: a file or servers, and what goes with each.
#include "tools.hpp"

#include <doctest/doctest.h>

namespace {

std::string said_of(const std::string& store) {
  return tools::said(
      tools::parse("[cluster]\nname = \"shop\"\n[tls]\ninsecure = true\n[[node]]\n"
                   "name = \"a\"\naddress = \"127.0.0.1:7101\"\n[store]\n" +
                   store));
}
bool is_told(const std::string& store, const char* what) {
  const std::string text = said_of(store);
  CAPTURE(text);
  return text.find(what) != std::string::npos;
}

}  // namespace

TEST_CASE("servers are named by a URL without a password") {
  CHECK(said_of("url = \"etcd://10.0.0.1:2379,[::1]:2379,db.example:2379\"") == "");
  CHECK(said_of("url = \"etcd://shop@10.0.0.1:2379\"\npassword = \"env:SECRET\"") == "");
  CHECK(said_of("url = \"postgresql://shop@a:5432,b:5432/shop?connect_timeout=2\"") == "");
  CHECK(is_told("url = \"10.0.0.1:2379\"", "store.url is not a URL"));
  CHECK(is_told("url = \"mysql://a\"", "has the unknown scheme \"mysql\""));
  CHECK(is_told("url = \"etcd://\"", "position 1: it has no host name"));
  CHECK(is_told("url = \"etcd://a:1,,b:2\"", "position 2: it has no host name"));
  CHECK(is_told("url = \"etcd://a\"", "it has no port"));
  CHECK(is_told("url = \"amqp://a\"", "store.url is the URL of a broker"));
  CHECK(is_told("url = \"postgresql://shop:nails@a/shop\"", "store.url has a password"));
  CHECK(is_told("url = \"postgresql://a/shop?password=nails\"", "store.url has a password"));
  CHECK(said_of("url = \"postgresql://shop:nails@a/shop\"").find("nails") == std::string::npos);
}

TEST_CASE("a store has a file or servers, and its certificate a key") {
  const std::string url = "url = \"etcd://a:1\"\n";
  CHECK(is_told(url + "file = \"a.db\"", "store.file is given, and store.url too"));
  CHECK(is_told("ca = \"a\"", "store.ca is given without store.url"));
  CHECK(is_told(url + "ca = \"a\"\ncertificate = \"b\"", "is given without store.key"));
  CHECK(is_told(url + "ca = \"a\"\nkey = \"b\"", "is given without store.certificate"));
  CHECK(is_told(url + "key = \"a\"\ncertificate = \"b\"", "is given without store.ca"));
  CHECK(said_of(url + "ca = \"a\"\nkey = \"a\"\ncertificate = \"b\"") == "");
}

namespace {

std::string said_of_queue(const std::string& queue) {
  return said_of("[[queue]]\nname = \"hooks\"\n" + queue);
}

}  // namespace

TEST_CASE("a queue's broker is named by a URL, and trusted by its authority") {
  CHECK(said_of_queue("url = \"amqp://10.0.0.4,10.0.0.5:5673,[::1]/shop\"") == "");
  CHECK(said_of_queue("url = \"amqps://shop@a,b/\"\nca = \"ca.crt\"\npassword = \"env:A\"") == "");
  const auto is_told = [](const std::string& queue, const char* what) {
    const std::string text = said_of_queue(queue);
    CAPTURE(text);
    return text.find(what) != std::string::npos;
  };
  CHECK(is_told("url = \"amqps://a\"", "queue.url is amqps://, and queue.ca is missing"));
  CHECK(is_told("url = \"amqp://a\"\nca = \"b\"",
                "queue.ca is given, and queue.url is not amqps://"));
  CHECK(is_told("url = \"amqp://u:p@a\"", "queue.url has a password"));
  CHECK(is_told("url = \"nats://a\"", "has the unknown scheme \"nats\""));
  CHECK(is_told("url = \"amqp://a:b\"", "its port is not a number"));
  CHECK(is_told("url = \"amqp://a\"\n[[queue]]\nname = \"hooks\"\nurl = \"amqp://b\"",
                "queue.name is that of a queue before it"));
}

TEST_CASE("replicas are placed on the first different hosts, with an authority of their own") {
  std::string file =
      "[cluster]\nname = 'shop'\n[tls]\nca = '/c/ca.crt'\ncertificate = 'a'\nkey = 'b'\n";
  int n = 0;
  for (const char* address : {"10.0.0.1:1", "10.0.0.1:2", "[fd00::2]:1", "c:1", "d:1"})
    file += "[[node]]\nname = 'n" + std::to_string(++n) + "'\naddress = '" + address + "'\n";
  file += "[store]\n";
  const auto store = coppice::parse_config(file + "replicas = 3", "c.toml", "/etc").value().store;
  CHECK(store.url == "etcd://10.0.0.1:7379,[fd00::2]:7381,c:7383");
  CHECK(store.directory == "/etc/shop.store");
  CHECK(store.key == "/c/store/{node}.key");
  CHECK_FALSE(tools::parse(file + "replicas = 5"));
  CHECK_FALSE(tools::parse(file + "replicas = 3\nca = '/c/ca.crt'"));

  CHECK(said_of("replicas = 5") == "");
  CHECK(is_told("replicas = 2", "expected 1, 3 or 5"));
  CHECK(is_told("replicas = 3\nurl = 'etcd://a:1'", "not both"));
  CHECK(is_told("replicas = 3\nport = 7098", "puts a member at 127.0.0.1:7100"));
  CHECK(is_told("replicas = 3\nmembers = ['a:1']", "has 1 entries"));
  CHECK(is_told("replicas = 3\nmembers = ['a:1', 'a:2', 'b:1']", "puts a member at a:2"));
  CHECK(is_told("directory = 'a'", "without store.replicas"));
}

TEST_CASE("shards take the place of the URL, and each is checked like one") {
  const std::string two = "shards = ['postgresql://a/shop', 'etcd://b:1']\n";
  CHECK(tools::parse(tools::small_file("[store]\n" + two)).value().store.url ==
        "postgresql://a/shop");
  CHECK(said_of(two + "password = 'env:A'\nca = 'a'\ncertificate = 'b'\nkey = 'c'") == "");
  CHECK(is_told(two + "url = 'postgresql://a/shop'", "store.shards is given, and store.url too"));
  CHECK(is_told(two + "file = 'a.db'", "and store.file too"));
  CHECK(is_told(two + "replicas = 3", "and store.replicas too"));
  CHECK(is_told("shards = ['etcd://a:1', 'etcd://b:1', 'etcd://a:1']", "for shards 0 and 2"));
  CHECK(is_told("shards = ['etcd://a:1', '']", "store.shards is not a URL"));
  CHECK(is_told("shards = ['amqp://a']", "is the URL of a broker"));
}

TEST_CASE("a shard's password is never shown") {
  for (const std::string url : {"postgresql://u:nails@a/b", "postgresql://a/b?password=nails"}) {
    CHECK(is_told("shards = ['" + url + "']", "store.shards has a password"));
    for (const std::string& written : {"['" + url + "']", "'" + url + "'", "[['" + url + "']]",
                                       '[' + url + ']', "[\n" + url + "\n]"})
      CHECK_FALSE_MESSAGE(is_told("shards = " + written, "nails"), written);
    const coppice::cluster_config in_code{.store = {.shards = {"etcd://a:1", url}}};
    CHECK(canonical(in_code).find("nails") == std::string::npos);
  }
}

TEST_CASE("nodes compare their shards in order") {
  const coppice::cluster_config mine{.store = {.shards = {"etcd://a:1", "etcd://b:1"}}};
  const coppice::cluster_config swapped{.store = {.shards = {"etcd://b:1", "etcd://a:1"}}};
  CHECK(digest(mine) != digest(swapped));
  CHECK(coppice::difference(canonical(mine), canonical(swapped)).at(1) ==
        R"(store.shards.1.url: "etcd://b:1" here, "etcd://a:1" there)");
}

TEST_CASE("require_standby needs PostgreSQL for every shard") {
  const std::string on = "require_standby = true\n";
  CHECK(said_of(on + "url = 'postgres://a/shop'") == "");
  CHECK(said_of(on + "shards = ['postgresql://a/shop', 'postgres://b/shop']") == "");
  CHECK(said_of("require_standby = false\nurl = 'etcd://a:1'") == "");
  for (const char* other : {"", "file = 'a.db'", "replicas = 3", "url = 'etcd://a:1'"})
    CHECK(is_told(on + other, "but the store is not on PostgreSQL"));
  CHECK(is_told(on + "shards = ['postgresql://a/shop', 'etcd://b:1']", "but shard 1 is not"));
}

TEST_CASE("the printed reference file leaves require_standby to the URL") {
  CHECK_FALSE(tools::parse(coppice::reference_toml()).value().store.require_standby.has_value());
}

TEST_CASE("the printed reference file is read with its example of shards") {
  std::string text = coppice::reference_toml();
  text.erase(text.find("# shards = "), 2);
  CHECK(tools::parse(text).value().store.shards.size() == 2);
}
