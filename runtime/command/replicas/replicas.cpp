// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/replicas/replicas.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/replicas/child_program_private.hpp>
#include <coppice/runtime/command/replicas/join_rules_private.hpp>
#include <coppice/runtime/command/replicas/store_member_private.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/member_directory_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>
#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <algorithm>
#include <filesystem>
#include <list>
#include <ostream>
#include <thread>

#include <sys/stat.h>
#include <unistd.h>

namespace coppice::command {

namespace {

template <class Condition>
bool holds_within(std::chrono::seconds time, const Condition& holds) {
  const auto deadline = std::chrono::steady_clock::now() + time;
  for (; std::chrono::steady_clock::now() < deadline;
       std::this_thread::sleep_for(std::chrono::milliseconds{100}))
    if (holds()) return true;
  return false;
}

struct temporary_members {
  ~temporary_members() {
    for (child_program& each : all) each.stop(std::chrono::seconds{5});
  }
  std::list<child_program> all;
};

/// Empty if the member may become the only one.
std::string objection_to_recovery(const cluster_config& config, const store_member& survivor) {
  if (!survivor.is_running() || !survivor.has_data())
    return "the member must be running on this machine, with its data";
  if (const auto record = store::read_membership(config.store);
      record && survivor.number() <= record->addresses.size())
    if (const std::string& actual = record->addresses[survivor.number() - 1];
        actual != survivor.address())
      return "the member runs at " + actual + ", but `members` in [store] names " +
             survivor.address() + "; undo that change until the store is recovered";
  const store::member_api& api = member_api_of(config);
  // An etcd that replays its log lists itself as a learner for a moment, if it has ever been one.
  if (const auto list = api.list(survivor.credentials(), survivor.address());
      list && survivor.has(store_member::marker::learner))
    for (const store::member_list::entry& each : list->all)
      if (each.is_learner && each.peer_address == store::peer_address_of(survivor.address()))
        return "the member has not finished joining, so its data may be incomplete; recover "
               "another member, or restore a backup";
  // A member believes in its leader for up to two election timeouts after the majority is lost.
  if (!holds_within(std::chrono::seconds{3}, [&] {
        return !api.status(survivor.credentials(), survivor.address()).serves();
      }))
    return "the store has a majority, and replaces members without data by itself";
  for (const store_member& other : store_member::all_of(config))
    if (other.number() != survivor.number() &&
        (other.has_data() || api.list(survivor.credentials(), other.address())))
      return "member " + std::to_string(other.number()) +
             " still has data. Start it if that gives a majority; otherwise move " +
             other.data_directory() + " away on its machine";
  return {};
}

/// Only a read proves a majority: a member names its leader for a while after it has lost it.
bool answers_reads(const store_member& member) {
  store::server_options alone = member.credentials();
  alone.url = "etcd://" + member.address();
  alone.next_server = 0;
  return store_engine(alone.url).value()->shards->inspect(alone).has_value();
}

/// Two projects on one machine have the same member ports, unless one of them sets `port`.
result<void> check_members_are_own(const cluster_config& config,
                                   const std::vector<store_member>& members) {
  if (members.empty()) return {};
  const auto servers = local_store_servers(config);
  if (!servers) return servers.error();
  for (const store_member& member : members)
    if (const auto list = member_api_of(config).list(*servers, member.address()))
      if (const auto other = other_cluster_in(*list, config.cluster.name))
        return other_cluster_error("the store member at " + member.address(), *other,
                                   config.cluster.name);
  return {};
}

}  // namespace

int recover_member(const cluster_config& config, std::size_t number, bool is_confirmed,
                   const terminal& to) try {
  constexpr auto marker = store_member::marker::recover;
  const store_member survivor = member_numbered(config, number).value();
  std::string objection = objection_to_recovery(config, survivor);
  if (objection.empty() && !is_confirmed)
    objection =
        "this discards the commits that only the other members had, and they must never return "
        "with their old data; confirm with --yes";
  if (!objection.empty()) {
    to.err << objection << "\nNothing was changed.\n";
    return exit_usage;
  }
  survivor.set(marker).value();
  const bool serves = holds_within(
      std::chrono::minutes{1}, [&] { return !survivor.has(marker) && answers_reads(survivor); });
  survivor.clear(marker);
  (serves ? to.out : to.err) << "member " << number
                             << (serves ? " serves again; the others join it when they run\n"
                                        : " does not serve after a minute; see its log\n");
  return serves ? 0 : exit_failed;
} catch (const bad_result& failure) {
  to.err << sentence(failure.error()) << '\n';
  return failure.error().code() == errc::invalid ? exit_usage : exit_failed;
}

result<std::vector<up_process>> member_processes(const cluster_config& config,
                                                 const std::string& config_path) {
  const std::vector<store_member> members = store_member::all_of(config);
  const bool is_needed_elsewhere = !members.empty() && !std::ranges::all_of(config.nodes, is_here);
  std::error_code failed;
  std::vector<up_process> all;
  for (const store_member& member : members) {
    if (!member.is_local() || member.is_running()) continue;
    if (const auto checked = member.check_can_start(config_path); !checked)
      return error{errc::invalid, "store member " + std::to_string(member.number()) + ": " +
                                      sentence(checked.error())};
    all.push_back(
        {.name = member.name(),
         .program = std::filesystem::read_symlink("/proc/self/exe", failed),
         .arguments = {"store", "serve", config_path, "--member", std::to_string(member.number())},
         .is_member = true,
         .ends_with_nodes = !is_needed_elsewhere});
  }
  return all;
}

result<std::shared_ptr<void>> run_stopped_members(const cluster_config& config,
                                                  const std::string& config_path) try {
  const std::vector<store_member> members = store_member::all_of(config);
  check_members_are_own(config, members).value();
  if (members.empty() || std::ranges::any_of(members, &store_member::is_running) ||
      !std::ranges::all_of(members, &store_member::is_local))
    return std::shared_ptr<void>{};
  if (struct stat owner{};
      ::stat(config.store.directory.c_str(), &owner) == 0 && owner.st_uid != ::geteuid())
    return error{errc::invalid,
                 config.store.directory + " belongs to another user; start the members first"};
  const std::vector<up_process> processes = member_processes(config, config_path).value();
  const auto running = std::make_shared<temporary_members>();
  for (const up_process& process : processes) {
    std::vector<std::string> words = process.arguments;
    words.insert(words.begin(), process.program);
    running->all.emplace_back(std::move(words), own_environment());
  }
  if (!holds_within(std::chrono::minutes{1}, [&] { return missing_members(config).empty(); }))
    return error{errc::unreachable, missing_members(config)};
  return std::shared_ptr<void>{running};
} catch (const bad_result& failure) {
  return failure.error();
}

result<std::string> check_replicated_store(const cluster_config& config) {
  if (config.store.replicas <= 1 || !store_engine(config.store.url)) return std::string{};
  const auto readable = local_store_servers(config);
  // Without certificates, the record can still be compared with the file.
  return store::check_store_directory(
      config.store, member_api_of(config),
      readable ? *readable : store_member::all_of(config).front().credentials());
}

std::string missing_members(const cluster_config& config) {
  if (config.store.replicas <= 1) return {};
  const auto servers = local_store_servers(config);
  if (!servers) return sentence(servers.error());
  return store::lost_redundancy(store::survey_members(member_api_of(config), *servers));
}

}  // namespace coppice::command
