// SPDX-License-Identifier: BSD-3-Clause
// The `coppice` program backs up and restores stores of all engines.
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <sys/resource.h>

#include <atomic>
#include <map>
#include <set>

#include "engine_tools.hpp"
#include "folders.hpp"

namespace {

struct command_result {
  int code = -1;
  long peak_mib = 0;
  double seconds = 0;
  std::string output{};
};

/// A cluster file whose only node is stopped, and a directory for backups.
class stopped_cluster {
 public:
  void use_file(const std::string& name) const { write("file = \"" + name + '"'); }
  void use(const server_options& to) const {
    write("url = \"" + to.url + '"' +
          (to.password.of.empty() ? "" : "\npassword = \"file:" + to.password.of + '"'));
  }
  std::string file(const std::string& name) const { return here_.path / name; }

  command_result run(const std::string& verb, const std::string& backup) const {
    // A child inherits the peak memory of the process that forks it, so a small shell starts the
    // command, and this process adopts it. A sanitizer's quarantine would count as well.
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    const auto start = std::chrono::steady_clock::now();
    const pid_t child =
        std::stoi(servers::said_by("cd " + file("") +
                                   "; export COPPICE_RUNTIME_DIR=run "
                                   "ASAN_OPTIONS=$ASAN_OPTIONS:quarantine_size_mb=1; " +
                                   build_path("runtime/coppice") + " store " + verb + ' ' + backup +
                                   " >output 2>&1 & exec echo $!"));
    int status = 0;
    rusage usage{};
    const pid_t ended = ::wait4(child, &status, 0, &usage);
    ::prctl(PR_SET_CHILD_SUBREAPER, 0);
    REQUIRE(ended == child);
    const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
    return {WIFEXITED(status) ? WEXITSTATUS(status) : -1, usage.ru_maxrss / 1'024, time.count(),
            servers::said_by("cat " + file("output"))};
  }
  command_result succeed(const std::string& verb, const std::string& backup) const {
    command_result done = run(verb, backup);
    REQUIRE_MESSAGE(done.code == 0, done.output);
    return done;
  }

 private:
  void write(const std::string& store) const {
    std::ofstream{file("cluster.toml")}
        << "[cluster]\nname = \"shop\"\n[tls]\ninsecure = true\n[[node]]\nname = \"alpha\"\n"
        << "address = \"unix:" << file("alpha") << "\"\n[store]\n"
        << store << '\n';
  }

  const servers::folder here_;
};

/// Keys sort by number. A million of these rows do not fit into 200 MiB.
piece numbered_row(std::size_t n) {
  const std::size_t bytes = n == 7 ? 1'400'000 : 200;
  return {"s/accounts/" + std::to_string(10'000'000 + n),
          std::to_string(n) + std::string(bytes, static_cast<char>(n))};
}

void create_store(const std::string& path, std::size_t keys) {
  const auto target = coppice::staged_file::create(path).value();
  const auto to = write_sqlite_snapshot(*target).value();
  for (std::size_t n = 0; n < keys; ++n) {
    const piece row = numbered_row(n);
    to->add({&row, 1}).value();
  }
  REQUIRE(to->commit(0));
  REQUIRE(target->publish());
}

void for_each_row(const std::string& path, const std::function<void(const piece&)>& visit) {
  const auto from = sqlite_reader::open(path).value();
  for (auto rows = from->next().value(); !rows.empty(); rows = from->next().value())
    for (const piece& row : rows) visit(row);
}

/// Each commit writes its number to keys at both ends of the store, and moves a key from one end to
/// the other. A backup that mixes two points in time holds two numbers, or too few or many keys.
void check_backups_under_load(const stopped_cluster& cluster, database& db, std::size_t keys) {
  std::atomic<std::uint64_t> committed{0};
  const std::jthread load{[&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const std::string n = std::to_string(committed + 1);
      const bool odd = committed % 2 == 0;
      const auto current = db.read({"a"});
      if (!current) continue;
      const change next{
          "a", current->version, n, false, {{"z", n}, {"b", odd ? n : ""}, {"y", odd ? "" : n}}};
      if (const auto done = db.write({&next, 1}); done && done->front().version != 0) ++committed;
    }
  }};
  std::uint64_t previous = 0;
  for (const char* name : {"1.db", "2.db", "3.db"}) {
    servers::wait_until("another commit", [&] { return committed > previous; });
    const std::uint64_t acknowledged = committed;
    cluster.succeed("backup", name);
    std::set<std::string> numbers;
    std::size_t rows = 0;
    for_each_row(cluster.file(name), [&](const piece& row) {
      ++rows;
      if (row.key.size() == 1) numbers.insert(row.value);
    });
    CHECK(rows == keys + 3);
    REQUIRE(numbers.size() == 1);
    previous = std::stoull(*numbers.begin());
    CHECK(previous >= acknowledged);
  }
}

}  // namespace

TEST_CASE("a store moves from a file to PostgreSQL, to etcd and back within 200 MiB") {
  const std::size_t keys = std::getenv("COPPICE_CHECK") ? 1'000'000 : 10'000;
  const stopped_cluster cluster;
  const auto measure = [&](const char* verb, const char* backup) {
    const command_result done = cluster.succeed(verb, backup);
    MESSAGE(keys << " keys, " << done.seconds << " s, " << done.peak_mib
                 << " MiB: " << done.output);
    CHECK(done.peak_mib < 200);
  };
  create_store(cluster.file("laptop.db"), keys);
  cluster.use_file("laptop.db");
  measure("backup", "1.db");
  {
    const servers::postgresql server;
    cluster.use(options_of(server));
    measure("restore", "1.db");
    measure("backup", "2.db");
  }
  {
    const servers::etcd server{1};
    cluster.use(options_of(server));
    measure("restore", "2.db");
    measure("backup", "3.db");
    CHECK(cluster.run("restore", "2.db").code > 0);  // the prefix is not empty
  }
  cluster.use_file("back.db");
  measure("restore", "3.db");
  std::size_t rows = 0, wrong = 0;
  for_each_row(cluster.file("back.db"), [&](const piece& row) {
    const piece expected = numbered_row(rows++);
    if (row.key != expected.key || row.value != expected.value) ++wrong;
  });
  CHECK(rows == keys);
  CHECK(wrong == 0);
}

TEST_CASE("a backup under write load is one consistent snapshot") {
  constexpr std::size_t keys = 20'000;
  const stopped_cluster cluster;
  create_store(cluster.file("shop.db"), keys);
  const auto check_servers = [&](server_options to) {
    cluster.use(to);
    CHECK(cluster.run("backup", "none.db").code == 2);
    cluster.succeed("restore", "shop.db");
    check_backups_under_load(cluster, *opened(to), keys);
  };
  SUBCASE("SQLite") {
    cluster.use_file("shop.db");
    const auto file = sqlite_file::open(cluster.file("shop.db"), 0ms).value();
    REQUIRE(file->serve_backups());
    check_backups_under_load(cluster, *file, keys);
  }
  SUBCASE("PostgreSQL") { check_servers(options_of(servers::postgresql{})); }
  SUBCASE("etcd") { check_servers(options_of(servers::etcd{1})); }
}

TEST_CASE("a restore into PostgreSQL keeps the fencing terms of the store that it replaces") {
  const stopped_cluster cluster;
  const servers::postgresql server;
  server_options before = options_of(server), after = before;
  cluster.use(before);
  create_store(cluster.file("copy.db"), 1);
  // In MessagePack: a holder, a term far ahead of the clock, and a duration.
  const std::string term = "\xcf\x11\x11\x11\x11\x11\x11\x11\x11";
  const change lease{"c/nightly", 0, "\x93\xa1x" + term + '\5'};
  REQUIRE(opened(before)->write({&lease, 1}));
  cluster.succeed("restore", "copy.db");
  // The lease is free, and has this release's two further fields.
  CHECK(opened(after)->read({lease.key})->value == "\x95\xa0" + term + std::string(3, '\0'));
  CHECK(after.id != before.id);
}

TEST_CASE("a migration through all engines keeps binary keys and values under any prefix") {
  std::map<std::string, std::string> rows;
  for (const std::string prefix : {"i/", "o/", "u/", "x/"})
    for (const char byte : {'\0', '\x03', '/', '\xff'}) {
      rows[prefix + byte] = std::string(1, byte);
      rows[prefix + std::string(1'998, byte)] = std::string(3'000, byte);
    }
  const servers::etcd first{1};
  const servers::postgresql second;
  const stopped_cluster cluster;
  change all{"none", 0, {}};
  for (const auto& [key, value] : rows) all.pieces.push_back({key, value});
  REQUIRE(sqlite_file::open(cluster.file("old.db"), 0ms).value()->write({&all, 1}));

  cluster.use_file("old.db");
  cluster.succeed("backup", "1.db");
  cluster.use(options_of(first));
  cluster.succeed("restore", "1.db");
  cluster.succeed("backup", "2.db");
  cluster.use(options_of(second));
  cluster.succeed("restore", "2.db");
  cluster.succeed("backup", "3.db");
  cluster.use_file("new.db");
  cluster.succeed("restore", "3.db");

  std::map<std::string, std::string> migrated;
  for_each_row(cluster.file("new.db"), [&](const piece& row) { migrated[row.key] = row.value; });
  CHECK((migrated == rows));
}
