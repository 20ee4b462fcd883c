// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/processors.hpp>

#include <doctest/doctest.h>

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

using coppice::detail::processors;
using coppice::detail::quota_folders;
using coppice::detail::usable_processors;
using texts = std::vector<std::string>;

namespace {

/// The files of a system that a test makes up.
class made_up_system {
 public:
  made_up_system() {
    std::filesystem::remove_all(root);
    std::filesystem::create_directories(root);
  }
  ~made_up_system() { std::filesystem::remove_all(root); }
  made_up_system(const made_up_system&) = delete;
  made_up_system& operator=(const made_up_system&) = delete;

  void write(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories((root / path).parent_path());
    std::ofstream{root / path} << text;
  }

  const std::filesystem::path root =
      std::filesystem::temp_directory_path() / ("coppice-processors-" + std::to_string(::getpid()));
};

/// How many the tests themselves may use, without any quota.
unsigned allowed() {
  cpu_set_t set;
  REQUIRE(sched_getaffinity(0, sizeof set, &set) == 0);
  return static_cast<unsigned>(CPU_COUNT(&set));
}

}  // namespace

TEST_CASE("a quota of CPU time limits the processors, and part of one counts as one") {
  CHECK(processors(8, {}) == 8);
  CHECK(processors(8, texts{"200000 100000"}) == 2);
  CHECK(processors(8, texts{"200000 100000\n"}) == 2);
  CHECK(processors(8, texts{"150000 100000"}) == 2);
  CHECK(processors(8, texts{"10000 100000"}) == 1);
  CHECK(processors(2, texts{"6400000 100000"}) == 2);
  CHECK(processors(0, {}) == 1);
}

TEST_CASE("the smallest quota of a control group and those above it counts") {
  CHECK(processors(64, texts{"max 100000", "800000 100000", "300000 100000", "max 100000"}) == 3);
}

TEST_CASE("what is no quota limits nothing") {
  for (const char* text : {"", "max", "max 100000", "-1 100000", "0 100000", "100000", "100000 ",
                           "100000 0", "100000 -5", "many 100000", "99999999999999999999 1"}) {
    CAPTURE(text);
    CHECK(processors(8, texts{text}) == 8);
  }
}

TEST_CASE("quotas are looked for in the group and in all above it, in both versions") {
  CHECK(quota_folders("0::/user.slice/shop.service\n") ==
        texts{"/user.slice/shop.service", "/user.slice", ""});
  CHECK(quota_folders("0::/\n") == texts{""});
  CHECK(quota_folders("12:cpuset:/a\n4:cpu,cpuacct:/docker/x\n1:name=systemd:/b\n") ==
        texts{"cpu/docker/x", "cpu/docker", "cpu"});
  CHECK(quota_folders("").empty());
  CHECK(quota_folders("no such thing\n::\n") == texts{""});
  CHECK(quota_folders("0::without-a-slash") == texts{"without-a-slash", ""});
}

TEST_CASE("the processors that may be used are those of the affinity and of the quota") {
  const made_up_system machine;
  CHECK(usable_processors(machine.root) == allowed());
  machine.write("proc/self/cgroup", "0::/shop/till\n");
  machine.write("sys/fs/cgroup/shop/till/cpu.max", "max 100000\n");
  CHECK(usable_processors(machine.root) == allowed());
  machine.write("sys/fs/cgroup/shop/cpu.max", "100000 100000\n");
  CHECK(usable_processors(machine.root) == 1);
}

TEST_CASE("a quota that cannot be read limits nothing") {
  const made_up_system machine;
  machine.write("proc/self/cgroup", "0::/shop\n");
  machine.write("sys/fs/cgroup/shop/cpu.max/no-file", "a folder opens, and fails to be read");
  CHECK(usable_processors(machine.root) == allowed());
}

TEST_CASE("the first version's quota stands in two files, at the top in a container") {
  const made_up_system machine;
  machine.write("proc/self/cgroup", "4:cpu,cpuacct:/docker/x\n");
  machine.write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n");
  machine.write("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
  CHECK(usable_processors(machine.root) == 1);
  machine.write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
  CHECK(usable_processors(machine.root) == allowed());
}

TEST_CASE("a thread that is bound to one processor may use one" *
          doctest::test_suite("real_time")) {
  unsigned found = 0;
  std::thread{[&] {
    cpu_set_t all, one;
    sched_getaffinity(0, sizeof all, &all);
    CPU_ZERO(&one);
    for (std::size_t i = 0; i < CPU_SETSIZE && CPU_COUNT(&one) == 0; ++i)
      if (CPU_ISSET(i, &all)) CPU_SET(i, &one);
    sched_setaffinity(0, sizeof one, &one);
    found = usable_processors();
  }}.join();
  CHECK(found == 1);
}
