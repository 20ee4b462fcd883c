// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/backup.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/progress_line_private.hpp>
#include <coppice/runtime/command/replicas/replicas.hpp>
#include <coppice/runtime/command/replicas/store_member_private.hpp>
#include <coppice/runtime/command/store/clone_check_private.hpp>
#include <coppice/runtime/command/store/restored_leases.hpp>
#include <coppice/runtime/command/store/running_nodes.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/command/store/store_check.hpp>
#include <coppice/runtime/command/store/store_usage_private.hpp>
#include <coppice/runtime/command/store/store_users_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>
#include <coppice/runtime/store/shards/restore_private.hpp>
#include <coppice/runtime/store/shards/shard_list_private.hpp>
#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>
#include <coppice/runtime/store/sqlite/replacement_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <ostream>
#include <system_error>
#include <thread>
#include <vector>

namespace coppice::command {

namespace {

/// Does not include the URL, which may hold credentials.
std::string describe_store(const store_location& at) {
  if (!at.file.empty()) return at.file;
  if (const std::size_t count = at.cluster->store.shards.size(); count > 1)
    return "the " + std::to_string(count) + " shards of cluster '" + at.cluster->cluster.name + "'";
  return "the " + std::string{store_engine(at.cluster->store.url).value()->name} +
         " store of cluster '" + at.cluster->cluster.name + "'";
}

/// A single node's --data takes precedence over the cluster file's store.
result<void> check_is_not_overridden(const store_location& at) {
  const std::string file =
      at.cluster && !at.file.empty() ? data_argument(*at.cluster, at.file) : "";
  std::error_code failed;
  if (file.empty() || std::filesystem::weakly_canonical(file, failed) ==
                          std::filesystem::weakly_canonical(at.file, failed))
    return {};
  return error{errc::invalid, "the node's arguments name the store " + file + " in place of " +
                                  at.file + "; choose the file with --data"};
}

/// With `leases`, lease records go there and not to the writer.
result<void> copy_records(store::snapshot_reader& from, store::snapshot_writer& to,
                          progress_line& progress, restored_leases* leases = nullptr) {
  const auto total = progress.is_visible() ? from.estimate_size() : result<std::uint64_t>{0U};
  if (!total) return total.error();
  for (std::uint64_t done = 0;;) {
    auto rows = from.next();
    if (!rows) return rows.error();
    if (rows->empty()) break;
    done += rows->size();
    if (leases) leases->extract(*rows);
    if (!rows->empty())
      if (auto added = to.add(*rows); !added) return added;
    progress.copied(done, *total, "records");
  }
  progress.show("verifying the copy");
  return {};
}

// ---- backup -------------------------------------------------------------------------------------

result<void> write_backup(store::snapshot_reader& from, staged_file& target,
                          progress_line& progress) {
  const auto to = store::write_sqlite_snapshot(target);
  if (!to) return to.error();
  if (auto copied = copy_records(from, **to, progress); !copied) return copied;
  return (*to)->commit(from.last_number());
}

result<void> back_up_servers(const cluster_config& cluster, const std::vector<node_row>& users,
                             staged_file& target, progress_line& progress) {
  auto servers = local_store_servers(cluster);
  if (!servers) return servers.error();
  servers->warn = [&](const std::string& text) { progress.warn(text); };
  servers->progress = [&](std::uint64_t records) {
    progress.show("downloaded " + std::to_string(records) + " records");
  };
  if (auto current = check_is_no_stale_clone(cluster, users, servers->warn); !current)
    return current;
  const auto from = read_snapshot(*servers);
  if (!from) return from.error();
  if (auto used = check_store_is_in_use(users, (*from)->id()); !used) return used;
  return write_backup(**from, target, progress);
}

/// For a store that is stopped.
result<std::unique_ptr<store::sqlite_reader>> read_store_file(const std::string& file,
                                                              const std::vector<node_row>& users) {
  if (auto complete = store::check_has_all_commits(file); !complete) return complete.error();
  if (::access(file.c_str(), F_OK) != 0) {
    if (errno != ENOENT) return file_error(file, "read the file");
    return error{errc::not_found,
                 file +
                     ": there is no store yet. If it was deleted while in use, keep its process "
                     "running: its log says how to save the data"};
  }
  auto stopped = store::sqlite_reader::open(file);
  if (!stopped) return stopped;
  if (auto used = check_store_is_in_use(users, (*stopped)->id()); !used) return used.error();
  return stopped;
}

result<void> back_up_file(const std::string& file, const std::vector<node_row>& users,
                          staged_file& target, progress_line& progress) {
  // The copy gets an identity of its own, so the store's process is asked.
  if (!users.empty())
    if (const auto id = store::request_store_id(file))
      if (auto used = check_store_is_in_use(users, *id); !used) return used;
  auto online =
      store::request_backup(file, target.descriptor(), [&](const store::backup_status& s) {
        progress.copied(s.total_pages - s.remaining_pages, s.total_pages, "pages");
      });
  if (online) {
    progress.show("verifying the copy");
    if (auto records = store::verify_store_file(target.descriptor(), file); !records)
      return records.error();
    return {};
  }
  if (online.error().code() != errc::not_found) return online;
  progress.show("reading the store");
  const auto from = read_store_file(file, users);
  if (!from && from.error().code() == errc::running)
    return error{errc::running, sentence(from.error()) +
                                    ", which cannot be asked for a backup; stop it first. " +
                                    sentence(online.error())};
  if (!from) return from.error();
  if (auto sound = (*from)->verify(); !sound) return sound;
  return write_backup(**from, target, progress);
}

result<void> make_backup(const store_location& source, const std::string& path,
                         progress_line& progress) {
  if (auto own = check_is_not_overridden(source); !own) return own;
  const auto target = store::stage_backup(path, source.file);
  if (!target) return target.error();
  result<std::shared_ptr<void>> members{std::shared_ptr<void>{}};
  if (source.cluster &&
      std::ranges::any_of(store_member::all_of(*source.cluster), &store_member::is_local)) {
    // Without the record, whatever answers at the members' ports is not this store.
    if (const auto record = store::read_membership(source.cluster->store); !record)
      return record.error();
    members = run_stopped_members(*source.cluster, source.config_path);
  }
  if (!members) return members.error();
  const std::vector<node_row> users = source.cluster
                                          ? ask_store_users(*source.cluster, source.config_path)
                                          : std::vector<node_row>{};
  auto copied = source.cluster && source.file.empty()
                    ? back_up_servers(*source.cluster, users, **target, progress)
                    : back_up_file(source.file, users, **target, progress);
  if (!copied) return copied;
  return (*target)->publish();
}

// ---- restore ------------------------------------------------------------------------------------

/// Repeats `attempt` while it fails with `running`: `coppice stop` returns before the node exits.
template <class Attempt>
auto retry_while_running(const Attempt& attempt) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{10};
  for (;;) {
    auto done = attempt();
    if (done || done.error().code() != errc::running || std::chrono::steady_clock::now() > deadline)
      return done;
    std::this_thread::sleep_for(std::chrono::milliseconds{200});
  }
}

class restore_job {
 public:
  restore_job(const store_location& target, const std::string& path, bool is_confirmed,
              progress_line& progress)
      : target_(target), path_(path), is_confirmed_(is_confirmed), progress_(progress) {}

  /// Returns the path of the replaced file, if one was kept.
  result<std::string> run() {
    if (auto own = check_is_not_overridden(target_); !own) return own.error();
    progress_.show("verifying the backup");
    if (auto opened = open_backup(); !opened) return opened.error();
    progress_.show("checking that the cluster is stopped");
    const auto unknown = retry_while_running([this] { return check_nodes(); });
    if (!unknown) return unknown.error();
    for (const std::string& node : *unknown)
      progress_.warn("the machine of node '" + node +
                     "' does not answer; assuming that the node is stopped");
    if (!target_.file.empty()) return restore_file();
    const auto members = run_stopped_members(*target_.cluster, target_.config_path);
    if (!members) return members.error();
    if (auto restored = restore_servers(); !restored) return restored.error();
    return kept_;
  }

 private:
  result<void> open_backup() {
    if (::access(path_.c_str(), F_OK) != 0) return file_error(path_, "read the file");
    if (std::error_code failed; std::filesystem::equivalent(path_, target_.file, failed))
      return error{errc::invalid, path_ + " is the store itself; name a backup"};
    if (auto complete = store::check_has_all_commits(path_); !complete) return complete;
    auto opened = store::sqlite_reader::open(path_);
    if (!opened) return opened.error();
    backup_ = std::move(*opened);
    return backup_->verify();
  }

  result<std::vector<std::string>> check_nodes() const {
    if (!target_.cluster) return std::vector<std::string>{};
    return require_stopped_nodes(*target_.cluster, target_.config_path);
  }

  result<std::string> restore_file() {
    const auto begun = retry_while_running(
        [this] { return store::sqlite_replacement::begin(target_.file, path_); });
    if (!begun) return begun.error();
    store::sqlite_replacement& replacement = **begun;
    old_number_ = replacement.old_number();
    auto old_leases = replacement.old_records(restored_leases::first_key, restored_leases::end_key);
    leases_.extract(old_leases);
    const auto to = store::write_sqlite_snapshot(replacement.target(), true);
    if (!to) return to.error();
    if (auto written = write(**to); !written) return written.error();
    return replacement.install();
  }

  result<void> restore_servers() {
    auto servers = local_store_servers(*target_.cluster);
    if (!servers) return servers.error();
    servers->warn = [this](const std::string& text) { progress_.warn(text); };
    const auto engine = store_engine(servers->url);
    if (!engine) return engine.error();
    // This is not repeated after the copy, during which the restore's lock keeps all writers out.
    if (auto unused = require_unused_store(*servers, is_confirmed_); !unused) return unused;
    if ((*engine)->restore_replaces_records)
      if (auto read = read_old_store(**engine, *servers); !read) return read;
    if (!servers->shards.empty()) return restore_shards(*servers);
    auto to = (*engine)->write_snapshot(*servers);
    if (!to && to.error().code() == errc::invalid && servers->has_replicas) {  // it is not empty
      kept_ = path_ + ".replaced-" + std::to_string(store::microseconds_now() / 1'000'000);
      if (auto saved = make_backup(target_, kept_, progress_); !saved) return saved;
      if (auto read = read_old_store(**engine, *servers); !read) return read;
      servers->replaces_records = true;
      to = (*engine)->write_snapshot(*servers);
    }
    if (!to) return to.error();
    return write(**to);
  }

  result<void> restore_shards(const store::server_options& options) {
    store::engine_servers servers{options};
    const std::vector<std::string>& urls = options.shards;
    const auto old = store::read_shard_list(servers, urls);
    for (std::size_t i = 0; old && i < urls.size(); ++i)
      if (const std::string& listed = old->shards[i].url; !listed.empty() && listed != urls[i])
        progress_.warn("shard " + std::to_string(i) + " was moved to " + detail::redacted(listed) +
                       ", but is restored to " + detail::redacted(urls[i]) +
                       ", which the cluster file names");
    const auto to = store::write_shards(servers, urls);
    if (!to) return to.error();
    return write(**to);
  }

  /// Takes a copy of the options, because opening a store binds them to its identity.
  result<void> read_old_store(const detail::engine& engine, store::server_options servers) {
    const auto contents = engine.shards->inspect(servers);
    if (!contents) return contents.error();
    if (contents->id.empty()) return {};
    servers.id = contents->id;  // it may be the home of a sharded store
    if (const auto snapshot = engine.read_snapshot(servers))
      old_number_ = (*snapshot)->last_number();
    else return snapshot.error();
    const auto old = engine.open_store(servers);
    if (!old) return old.error();
    store::look page{restored_leases::first_key, 1'000, restored_leases::first_key,
                     restored_leases::end_key};
    for (;;) {
      auto found = (*old)->read(page);
      if (!found) return found.error();
      if (found->rows.empty()) return {};
      page.from = found->rows.back().key + '\0';
      leases_.extract(found->rows);
    }
  }

  result<void> write(store::snapshot_writer& to) {
    if (auto copied = copy_records(*backup_, to, progress_, &leases_); !copied) return copied;
    // The clock covers an old store that is lost; the counters cover a clock that is behind.
    const std::uint64_t number =
        std::max({backup_->last_number(), old_number_, store::microseconds_now()});
    if (const auto released = leases_.released(number); !released.empty())
      if (auto added = to.add(released); !added) return added;
    // A node may have been started during the copy.
    if (auto stopped = check_nodes(); !stopped) return stopped.error();
    return to.commit(number);
  }

  const store_location& target_;
  const std::string& path_;
  const bool is_confirmed_;
  progress_line& progress_;
  std::unique_ptr<store::sqlite_reader> backup_;
  restored_leases leases_;
  std::uint64_t old_number_ = 0;
  std::string kept_;  ///< the backup of what the members held
};

}  // namespace

int back_up(const store_location& source, const std::string& path, const terminal& to) {
  const std::string whole = std::filesystem::absolute(path).lexically_normal();
  progress_line progress{to.err};
  const auto done = make_backup(source, whole, progress);
  progress.clear();
  if (!done) {
    to.err << sentence(done.error()) << '\n';
    return done.error().code() == errc::not_found ? exit_usage : exit_failed;
  }
  to.out << whole << ": a copy of " << describe_store(source) << '\n';
  return 0;
}

int restore(const store_location& target, const std::string& path, bool is_confirmed,
            const terminal& to) {
  progress_line progress{to.err};
  const bool new_directory =
      !target.file.empty() && ::access(directory_of(resolve_links(target.file)).c_str(), F_OK) != 0;
  const auto kept = restore_job{target, path, is_confirmed, progress}.run();
  progress.clear();
  if (!kept) {
    to.err << sentence(kept.error()) << '\n';
    const errc code = kept.error().code();
    return code == errc::invalid || code == errc::not_found || code == errc::running ? exit_usage
                                                                                     : exit_failed;
  }
  to.out << describe_store(target) << ": a copy of " << path << '\n';
  if (!kept->empty()) to.out << *kept << ": what was there before\n";
  if (struct stat made{}; new_directory && ::stat(target.file.c_str(), &made) == 0)
    to.out << "the store and its new directory belong to uid " << made.st_uid << ", gid "
           << made.st_gid << "; use chown if the store runs as another user\n";
  return 0;
}

}  // namespace coppice::command
