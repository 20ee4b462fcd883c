// SPDX-License-Identifier: BSD-3-Clause
// What a node takes from the cluster file when no `program` has read it.
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/node/node_settings_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>

#include <doctest/doctest.h>

#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "scratch.hpp"

using namespace coppice;

namespace {

node_options options_with(const std::string& cluster, const std::string& sections) {
  const std::string text = "[cluster]\nname = \"" + cluster + "\"\n[tls]\ninsecure = true\n" +
                           sections +
                           "\n[[node]]\nname = \"alpha\"\naddress = \"127.0.0.1:7101\"\n";
  return {.config = std::make_shared<const cluster_config>(parse_config(text, "test").value()),
          .node = "alpha"};
}

}  // namespace

TEST_CASE("a node uses the store file of the cluster file, unless it already has data elsewhere") {
  const tools::scratch folder;
  const std::string cluster = "settings" + std::to_string(::getpid());
  const std::string configured = folder.path / "wiki.db";
  node_options options = options_with(cluster, "[store]\nfile = \"" + configured + '"');
  CHECK(store_file(options) == configured);

  const std::string beside_program = store_file(options_with(cluster, ""));
  std::ofstream{beside_program} << "data";
  CHECK(store_file(options) == beside_program);
  std::ofstream{configured} << "data";
  CHECK(store_file(options) == configured);
  std::filesystem::remove(beside_program);

  options.data = folder.path / "own.db";
  CHECK(store_file(options) == options.data);
}

TEST_CASE("a node logs as the cluster file says, except for what its program has set") {
  const tools::scratch folder;
  const node_options options =
      options_with("shop",
                   "[log]\nlevel = \"debug\"\nformat = \"json\"\nrecords_per_second = 5\n"
                   "file = \"" +
                       folder.path.string() + "/{node}.log\"");
  const log_options applied = with_file_settings(options).log;
  CHECK(applied.level == log_level::debug);
  CHECK(applied.json);
  CHECK(applied.records_per_second == 5);

  node_options own = options;
  own.log = {.file = "own.log", .keeps_level = true};
  CHECK(with_file_settings(own).log.file == "own.log");
  CHECK(with_file_settings(own).log.level == log_level::info);

  const node alpha{options, [](children&) {}};
  CHECK(std::filesystem::exists(folder.path / "alpha.log"));
}

TEST_CASE("a node logs that one zone has a majority of the store's members") {
  const tools::scratch folder;
  std::string sections = "[log]\nfile = '" + folder.path.string() + "/{node}.log'\n" +
                         "[store]\nreplicas = 3\ndirectory = '" + folder.path.string() + "'\n";
  for (const std::string n : {"2", "3", "4"})
    sections += "[[node]]\nname = 'n" + n + "'\naddress = '127.0.0." + n + ":7101'\nzone = '" +
                (n == "4" ? "west" : "east") + "'\n";
  {
    const node alpha{options_with("shop", sections), [](children&) {}};
  }
  std::ifstream file{folder.path / "alpha.log"};
  const std::string log{std::istreambuf_iterator<char>{file}, {}};
  CHECK_MESSAGE(log.find("has 2 of the store's 3 members") != std::string::npos, log);
}
