// SPDX-License-Identifier: BSD-3-Clause
// Reading a node's memory usage, and deciding what to do about it.
#include <coppice/runtime/node/memory_reader_private.hpp>
#include <coppice/runtime/node/memory_rules_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>

#include "scratch.hpp"

using namespace std::chrono_literals;
using coppice::detail::memory_pressure;
using coppice::detail::memory_reader;
using coppice::detail::memory_rules;

namespace {

struct kernel_files : tools::scratch {
  explicit kernel_files(const std::string& cgroups) {
    write("proc/self/cgroup", cgroups);
    process("self", "10 (node) S 1", 1);
  }
  void write(const std::string& file, const std::string& text) const {
    std::filesystem::create_directories((path / file).parent_path());
    std::ofstream{path / file} << text << '\n';
  }
  void cgroup(const std::string& file, const std::string& text) const {
    write("sys/fs/cgroup/" + file, text);
  }
  void process(const std::string& id, const std::string& stat, int kib) const {
    write("proc/" + id + "/stat", stat);
    write("proc/" + id + "/status", "RssFile:\t 900 kB\nRssAnon:\t " + std::to_string(kib) + " kB");
  }
};

std::string tightest(const memory_reader& reader) {
  const auto usage = memory_rules{}.decide(reader.read(), {}).usage;
  return std::to_string(usage.used) + " of " + std::to_string(usage.limit);
}

struct limited_node {
  memory_rules::verdict uses(std::uint64_t percent, std::chrono::milliseconds later = 25ms) {
    return rules.decide({percent, {{100, percent}}, backlog, is_otherwise_ready}, now += later);
  }
  std::uint64_t backlog = 0;
  bool is_otherwise_ready = false;
  memory_rules rules;
  memory_rules::time_point now;
};

}  // namespace

TEST_CASE("of nested cgroups of version 2, the fullest counts, without its reclaimable cache") {
  const kernel_files files{"0::/pods/pod/app"};
  files.cgroup("pods/memory.max", "max");
  files.cgroup("pods/pod/memory.max", "20000");
  files.cgroup("pods/pod/memory.current", "10000");
  files.cgroup("pods/pod/memory.stat", "inactive_file 4000");
  files.cgroup("pods/pod/app/memory.max", "10000");
  files.cgroup("pods/pod/app/memory.current", "9900");
  files.cgroup("pods/pod/app/memory.stat",
               "shmem 500\ninactive_file 3000\nactive_file 1000\nslab_reclaimable 900");
  const memory_reader reader{-1, files.path};
  CHECK(tightest(reader) == "5000 of 10000");
  files.cgroup("pods/pod/memory.current", "19000");
  CHECK(tightest(reader) == "15000 of 20000");
  files.cgroup("pods/pod/app/memory.high", "6000");
  CHECK(tightest(reader) == "5000 of 6000");
  CHECK(tightest(memory_reader{1'000'000'000, files.path}) == "5000 of 6000");
  CHECK_FALSE(memory_reader{0, files.path}.has_limit());
  std::filesystem::remove_all(files.path / "sys");
  CHECK(tightest(reader) == "0 of 0");
}

TEST_CASE("of nested cgroups of version 1, a limit counts with the usage of all that share it") {
  const kernel_files files{"5:cpu:/other\n4:memory:/pod/app\n0::/"};
  files.cgroup("memory/pod/app/memory.limit_in_bytes", "9223372036854771712");
  CHECK_FALSE(memory_reader{-1, files.path}.has_limit());
  files.cgroup("memory/pod/app/memory.stat",
               "hierarchical_memory_limit 10000\ntotal_cache 7000\ntotal_rss_huge 2\ntotal_rss "
               "2000\ntotal_shmem 500");
  CHECK(tightest(memory_reader{-1, files.path}) == "2500 of 10000");
  files.cgroup("memory/pod/memory.limit_in_bytes", "10000");
  files.cgroup("memory/pod/memory.stat", "total_rss 8000");
  CHECK(tightest(memory_reader{-1, files.path}) == "8000 of 10000");
}

TEST_CASE("a container finds its cgroup at the root of the mount") {
  const kernel_files files{"4:memory:/path/on/the/host"};
  files.cgroup("memory/memory.limit_in_bytes", "nonsense");
  CHECK_FALSE(memory_reader{-1, files.path}.has_limit());
  files.cgroup("memory/memory.limit_in_bytes", "10000");
  files.cgroup("memory/memory.stat", "total_rss 3000");
  CHECK(tightest(memory_reader{-1, files.path}) == "3000 of 10000");
}

TEST_CASE("a cgroup with stale statistics counts at least the node's own heap") {
  const kernel_files files{"0::/"};
  files.cgroup("memory.max", "10240");
  files.cgroup("memory.current", "10240");
  files.cgroup("memory.stat", "inactive_file 5000");
  files.process("self", "10 (node) S 1", 9);
  files.process("11", "11 (a fork that shares its pages) S 10", 9);
  memory_reader reader{-1, files.path};
  reader.find_descendants();
  CHECK(tightest(reader) == "9216 of 10240");
}

TEST_CASE("a configured limit counts the node's descendants, but not the memory keeper") {
  const kernel_files files{""};
  files.process("11", "11 (odd) S 1 name) S 10", 2);
  files.process("9", "9 (grandchild) R 11", 4);
  files.process("12", "12 (coppice-memory) S 10", 8);
  files.process("13", "13 (another node) S 1", 16);
  memory_reader reader{10'000, files.path};
  reader.find_descendants();
  CHECK(tightest(reader) == "7168 of 10000");
}

TEST_CASE("the memory pressure follows the usage, and refusals end only well below their start") {
  limited_node node;
  CHECK(node.uses(69).pressure == memory_pressure::none);
  CHECK(node.uses(70).pressure == memory_pressure::moderate);
  CHECK(node.uses(84).pressure == memory_pressure::high);
  CHECK(node.uses(85).pressure == memory_pressure::critical);
  CHECK(node.uses(81).pressure == memory_pressure::critical);
  CHECK(node.uses(79).pressure == memory_pressure::moderate);
  CHECK(node.uses(85).pressure == memory_pressure::critical);
}

TEST_CASE("a node whose usage is high but steady serves again, unless it is nearly at the limit") {
  limited_node node;
  CHECK(node.uses(87).pressure == memory_pressure::critical);
  CHECK(node.uses(87, 2s).pressure == memory_pressure::high);
  CHECK(node.uses(88).pressure == memory_pressure::critical);
  node.uses(92);
  CHECK(node.uses(92, 1h).pressure == memory_pressure::critical);
}

TEST_CASE("a node passivates actors when its usage grows, and otherwise once a second") {
  limited_node node;
  CHECK_FALSE(node.uses(69, 1h).reclaims);
  CHECK(node.uses(72).reclaims);
  CHECK_FALSE(node.uses(72).reclaims);
  CHECK(node.uses(73).reclaims);
  CHECK(node.uses(73, 1s).reclaims);
}

TEST_CASE("a node ignores a shared cgroup that it hardly contributes to") {
  CHECK(memory_rules{}.decide({9, {{1'000, 990}}}, {}).pressure == memory_pressure::none);
  CHECK(memory_rules{}.decide({9, {{1'000, 990}, {12, 9}}}, {}).pressure ==
        memory_pressure::moderate);
  CHECK(memory_rules{}.decide({330, {{1'000, 990}}}, {}).pressure == memory_pressure::critical);
}

TEST_CASE("a node that refuses requests for five minutes without a break needs a restart") {
  limited_node node;
  node.uses(95);
  CHECK_FALSE(node.uses(95, 299s).is_exhausted);
  CHECK(node.uses(95, 1s).is_exhausted);
  CHECK_FALSE(node.uses(75).is_exhausted);
  CHECK_FALSE(node.uses(95).is_exhausted);
}

TEST_CASE("a node that a backlog has filled needs no restart, unless it stays full without it") {
  limited_node node;
  node.backlog = 10;
  node.uses(95);
  CHECK_FALSE(node.uses(95, 24h).is_exhausted);
  node.backlog = 9;
  CHECK_FALSE(node.uses(95).is_exhausted);
  CHECK(node.uses(95, 5min).is_exhausted);
}

TEST_CASE("a large backlog stops growing while the node still has room to drain it") {
  limited_node node;
  node.backlog = 34;
  CHECK(node.uses(74).pressure == memory_pressure::moderate);
  CHECK(node.uses(75).pressure == memory_pressure::critical);
  CHECK(node.uses(75, 1h).pressure == memory_pressure::critical);
  node.backlog = 33;
  CHECK(node.uses(75).pressure == memory_pressure::moderate);
}

TEST_CASE("refusals keep a starting node unready, but not one that has been ready") {
  limited_node node;
  CHECK_FALSE(node.uses(10).delays_readiness());
  CHECK(node.uses(96).delays_readiness());
  node.is_otherwise_ready = true;
  CHECK(node.uses(96, 1min).delays_readiness());
  CHECK_FALSE(node.uses(87).delays_readiness());
  CHECK_FALSE(node.uses(96).delays_readiness());
  node.is_otherwise_ready = false;
  CHECK_FALSE(node.uses(96).delays_readiness());
}

TEST_CASE("clients' buffers cost no actor its state, unless the node is full without them") {
  const auto pressure = [](std::uint64_t others, std::uint64_t buffers) {
    const std::uint64_t used = others + buffers;
    return memory_rules{}
        .decide({.own = used, .limits = {{1'600, used}}, .buffers = buffers}, {})
        .pressure;
  };
  CHECK(pressure(1'150, 300) == memory_pressure::moderate);
  CHECK(pressure(200, 1'000) == memory_pressure::moderate);
  CHECK(pressure(1'200, 200) == memory_pressure::high);
  CHECK(pressure(1'300, 100) == memory_pressure::critical);
}
