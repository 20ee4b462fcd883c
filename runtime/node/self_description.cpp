// SPDX-License-Identifier: BSD-3-Clause
// A node that `coppice restart` has started only to learn what its builders declare.
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/protocol.hpp>
#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/config/settings_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/node/node_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace coppice {

namespace {

/// The children are added, but the caller exits before any is constructed or started.
/// Returns the groups, with the paths that they would have in a running tree.
std::vector<detail::declared_group> run_all_builders(children& top,
                                                     const children::builder& build) {
  constexpr std::size_t max_builders = 100'000;
  std::vector<detail::nested_builder> nested;
  detail::node_context& context = detail::context_of(*detail_ref::get(top.self()));
  context.nested_builders = &nested;
  build(top);
  for (std::size_t i = 0; i < std::min(nested.size(), max_builders); ++i)
    top.subtree("coppice.nested." + std::to_string(i), children::builder{nested[i].build});
  const std::string prefix = top.self().path() + "/coppice.nested.";
  std::vector<detail::declared_group> groups = context.get_or_create(context.declarations).all();
  for (detail::declared_group& group : groups)
    while (group.path.starts_with(prefix)) {
      std::size_t digits = 0;
      const std::size_t i = std::stoul(group.path.substr(prefix.size()), &digits);
      group.path.replace(0, prefix.size() + digits, nested.at(i).path);
    }
  return groups;
}

/// A command of protocol 1 compares no protocols, but refuses a program with a settings error.
void report_protocol(const std::string& directory) {
  std::ofstream{std::filesystem::path{directory} / detail::protocol_file}
      << detail::protocol_version;
  if (::secure_getenv(detail::command_protocol_variable)) return;
  detail::settings_report settings = detail::read_settings_report(directory);
  settings.errors.insert(detail::protocol_difference("this command", 1, "the new program") +
                         "; the cluster file is not at fault: " + detail::full_stop_advice);
  detail::write_settings_report(settings, directory);
}

}  // namespace

node_options node::implementation::without_files_if_describing(node_options given) {
  const char* const folder = ::secure_getenv(detail::describe_variable);
  if (!folder || !*folder) return given;
  described_in = folder;
  if (!given.config || (given.config->store.url.empty() && given.config->store.shards.empty()))
    described_store = store_file(given);
  given.data = std::filesystem::path{folder} / "store.db";  // the node's other files lie beside it
  given.log.file.clear();
  return given;
}

void node::implementation::describe_and_exit() {
  detail::core& core = detail::core_of(*home);
  bool has_store = false;
  detail::durable_registry& registry = detail::durable_registry::of(core);
  registry.relay = {};
  registry.open_store = [&has_store,
                         unused = home->spawn<store::memory_engine>({.id = "coppice.store"})] {
    has_store = true;
    return store::address{unused};
  };
  detail::queue_registry::of(core).open_broker = nullptr;
  tree.emplace(
      *home, options.name,
      [&](children& top) {
        detail::catalog_report report;
        try {
          auto groups = run_all_builders(top, build);
          report.build = detail::describe_build(core);
          report.build.groups = std::move(groups);
          if (has_store) report.build.store_file = described_store;
        } catch (const std::exception& e) {
          report.failure = e.what();
        }
        report_protocol(described_in);
        std::ofstream file{std::filesystem::path{described_in} / detail::description_file,
                           std::ios::binary};
        std::_Exit(file << detail::encode_report(report) << std::flush ? 0 : exit_failed);
      },
      &log);
  (void)tree->wait_until_up(options.start_deadline);
  std::_Exit(exit_failed);
}

}  // namespace coppice
