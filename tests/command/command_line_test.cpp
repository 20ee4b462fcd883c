// SPDX-License-Identifier: BSD-3-Clause
#include <doctest/doctest.h>

#include "tools.hpp"

using tools::contains;

namespace {

constexpr const char* two_nodes = R"(
[cluster]
name = "shop"
[tls]
insecure = true
[[node]]
name = "alpha"
address = "127.0.0.1:7101"
[[node]]
name = "beta"
address = "127.0.0.1:7102"
)";

}  // namespace

TEST_CASE("an empty --data selects the cluster's store, except as the target of a restore" *
          doctest::test_suite("real_time")) {
  const tools::folder here;
  const std::string file = here.file("cluster.toml", two_nodes), copy = here.path + "/copy.db";
  const auto backup = tools::coppice({"store", "backup", copy, "--config", file, "--data", ""});
  CHECK(contains(backup.err, "shop.db: there is no store yet"));
  const auto refused = tools::coppice({"store", "restore", copy, "--config", file, "--data", ""});
  CHECK(refused.code == 2);
  CHECK(contains(refused.err, "--data: the path is empty"));
}

TEST_CASE("an empty --config selects no cluster file, which matters only if one is needed" *
          doctest::test_suite("real_time")) {
  const tools::folder here;
  const std::string data = here.path + "/own.db", copy = here.path + "/copy.db";
  const auto backup = tools::coppice({"store", "backup", copy, "--config", "", "--data", data});
  CHECK(contains(backup.err, "own.db: there is no store yet"));
  const auto refused = tools::coppice({"status", "--config", ""});
  CHECK(refused.code == 2);
  CHECK(contains(refused.err, "--config: the path is empty"));
}

TEST_CASE("an empty value after = sets a flag that confirms nothing") {
  const auto plain = tools::coppice({"config", "reference", "--markdown"});
  REQUIRE(plain.code == 0);
  CHECK(tools::coppice({"config", "reference", "--markdown="}).out == plain.out);
}

TEST_CASE("an empty value after = neither confirms nor takes the next argument") {
  // The option of `chaos` takes a value, whereas `restart` has a flag of that name.
  CHECK(contains(tools::coppice({"chaos", "--check=", "--help"}).err, "'=' is missing"));
  CHECK(contains(tools::coppice({"queue", "retry", "jobs", "--all="}).err, "'=' is missing"));
  for (const std::string flag : {"--yes=", "--config="}) {
    const auto refused = tools::coppice({"drain", flag, "alpha"});
    CHECK(refused.code == 2);
    CHECK(contains(refused.err, flag + ": the value after '=' is missing"));
  }
}

TEST_CASE("--help lists the commands, and each explains itself") {
  const auto all = tools::coppice({"--help"});
  CHECK(all.code == 0);
  for (const char* command : {"up", "status", "tree", "kill", "stop", "config", "cert"})
    CHECK_MESSAGE(contains(all.out, std::string{"\n  "} + command + ' '), command);
  const auto tree = tools::coppice({"tree", "--help"});
  CHECK(tree.code == 0);
  CHECK(contains(tree.out, "coppice tree [OPTIONS] [path]"));
  CHECK(contains(tree.out, "--follow"));
  const auto issue = tools::coppice({"cert", "issue", "--help"});
  CHECK(contains(issue.out, "coppice cert issue [OPTIONS] folder node..."));
}

TEST_CASE("help tells about a command, as --help behind it does") {
  CHECK(tools::coppice({"help"}).out == tools::coppice({"--help"}).out);
  const auto check = tools::coppice({"help", "config", "check"});
  CHECK(check.code == 0);
  CHECK(check.out == tools::coppice({"config", "check", "--help"}).out);
  const auto unknown = tools::coppice({"help", "config", "chek"});
  CHECK(unknown.code == 2);
  CHECK(unknown.err ==
        "coppice help: there is no command 'chek'; there are check explain reference\n");
}

TEST_CASE("--version tells the version") {
  const auto version = tools::coppice({"--version"});
  CHECK(version.code == 0);
  CHECK(version.out.starts_with("coppice 0."));
  CHECK(version.out != "coppice 0.1.0\n");  // what the first three releases report
  CHECK(version.out.ends_with("\n"));
}

TEST_CASE("a wrong command line exits with 2 and says what is wrong") {
  const auto nothing = tools::coppice({});
  CHECK(nothing.code == 2);
  CHECK(nothing.err == "coppice: A subcommand is required\nTry 'coppice --help'.\n");
  const auto unknown = tools::coppice({"kil", "alpha"});
  CHECK(unknown.code == 2);
  CHECK(
      unknown.err ==
      "coppice: there is no command 'kil'; there are up run status tree tail kill stop start scale "
      "health groups "
      "drain "
      "undrain restart mode queue topic state crashes quarantine "
      "store config cert load chaos help\n"
      "Try 'coppice --help'.\n");
  const auto below = tools::coppice({"config", "chek"});
  CHECK(below.err ==
        "coppice config: there is no command 'chek'; there are check explain reference\n"
        "Try 'coppice config --help'.\n");
  const auto flag = tools::coppice({"tree", "--frob"});
  CHECK(flag.code == 2);
  CHECK(flag.err ==
        "coppice tree: The following argument was not expected: --frob\nTry 'coppice tree "
        "--help'.\n");
  CHECK(tools::coppice({"kill"}).code == 2);
  CHECK(tools::coppice({"up", "--stop-deadline-ms", "0"}).code == 2);
}

TEST_CASE("a file without mistakes is said to be so, a wrong one is told with all of them") {
  const tools::folder f;
  const std::string good = f.file("good.toml", two_nodes);
  const auto fine = tools::coppice({"config", "check", good});
  CHECK(fine.code == 0);
  CHECK(fine.out == good + ": nothing is wrong; cluster 'shop' of 2 nodes: alpha, beta\n");
  const std::string bad = f.file("bad.toml", "[cluster]\nname = 1\n[limit]\n");
  const auto wrong = tools::coppice({"config", "check", bad});
  CHECK(wrong.code == 2);
  CHECK(wrong.out.empty());
  CHECK(contains(wrong.err, bad + ":2:8: "));
  CHECK(contains(wrong.err, bad + ":3:"));
  CHECK(wrong.err.ends_with("\n"));
}

TEST_CASE("an address that other machines cannot reach is warned of" *
          doctest::test_suite("real_time")) {
  const tools::folder f;
  const std::string file = f.file("shop.toml", R"(
[cluster]
name = "shop"
[tls]
insecure = true
[[node]]
name = "alpha"
address = "0x7f.0.0.1:7101"
[[node]]
name = "beta"
address = "192.0.2.1:7101"
)");
  const auto warned = tools::coppice({"config", "check", file});
  CHECK(warned.code == 0);
  CHECK_MESSAGE(warned.err.starts_with("warning: "), warned.err);
  CHECK_MESSAGE(contains(warned.err, "alpha"), warned.err);
  CHECK_MESSAGE(!contains(warned.err, "beta"), warned.err);
}

TEST_CASE("config check and status warn of the zone that has most of the recorded members" *
          doctest::test_suite("real_time")) {
  const tools::folder f;
  std::string text = "[cluster]\nname = 'shop'\nprofile = 'loopback'\n[tls]\ninsecure = true\n";
  text += "[store]\nreplicas = 3\ndirectory = '.'\n";
  for (const std::string n : {"1", "2", "3", "4"})
    text += "[[node]]\nname = 'n" + n + "'\naddress = '127.0.0." + n + ":7101'\nzone = 'z" +
            (n == "4" ? "1" : n) + "'\n";
  const std::string file = f.file("shop.toml", text);
  CHECK_FALSE(contains(tools::coppice({"status", file}).out, "zone"));

  f.file("membership", "coppice members 1\n7\n127.0.0.1:1\n127.0.0.2:1\n127.0.0.4:1\nend\n");
  const std::string warning = "warning: zone \"z1\" has 2 of the store's 3 members";
  const auto checked = tools::coppice({"config", "check", file});
  CHECK(checked.code == 0);
  CHECK_MESSAGE(contains(checked.err, warning), checked.err);
  const auto status = tools::coppice({"status", file});
  CHECK_MESSAGE(contains(status.out, warning), status.out, status.err);
}

TEST_CASE("the file is cluster.toml, or what COPPICE_CONFIG names, or what is given") {
  const tools::folder f;
  const std::string good = f.file("good.toml", two_nodes);
  CHECK(contains(tools::coppice({"config", "check"}).err, "cluster.toml"));
  ::setenv("COPPICE_CONFIG", good.c_str(), 1);
  CHECK(tools::coppice({"config", "check"}).code == 0);
  CHECK(tools::coppice({"config", "check", "/nowhere.toml"}).code == 2);
  CHECK(contains(tools::coppice({"status", "--config", "/nowhere.toml"}).err, "/nowhere.toml"));
  ::unsetenv("COPPICE_CONFIG");
}

TEST_CASE("a key is explained, an unknown one told the nearest") {
  const auto known = tools::coppice({"config", "explain", "limits.message_bytes"});
  CHECK(known.code == 0);
  CHECK(known.out.starts_with("limits.message_bytes\n"));
  const auto unknown = tools::coppice({"config", "explain", "limits.message_byte"});
  CHECK(unknown.code == 2);
  CHECK(contains(unknown.err, "did you mean \"limits.message_bytes\"?"));
}

TEST_CASE("the reference is a file that can be checked, or the page") {
  const tools::folder f;
  const auto file = tools::coppice({"config", "reference"});
  CHECK(file.code == 0);
  CHECK(file.out == coppice::reference_toml());
  CHECK(tools::coppice({"config", "reference", "--markdown"}).out == coppice::reference_markdown());
}

TEST_CASE("certificates are made, and not replaced unless told to") {
  const tools::folder f;
  const std::string certs = f.path + "/certs";
  const auto made = tools::coppice({"cert", "init", certs, "--cluster", "shop"});
  CHECK_MESSAGE(made.code == 0, made.err);
  CHECK(contains(made.out,
                 certs + "/ca.key: can issue a certificate for any node: keep it off the nodes\n"));
  const auto issued = tools::coppice({"cert", "issue", certs, "alpha", "beta", "--days", "30"});
  CHECK_MESSAGE(issued.code == 0, issued.err);
  CHECK(std::filesystem::exists(certs + "/beta.key"));
  const auto again = tools::coppice({"cert", "issue", certs, "alpha"});
  CHECK(again.code == 1);
  CHECK(contains(again.err, "already exists"));
  CHECK(tools::coppice({"cert", "issue", certs, "alpha", "--replace"}).code == 0);
  CHECK(tools::coppice({"cert", "init", certs}).code == 2);
}
