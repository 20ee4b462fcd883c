// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/inspection_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/command/shell_command.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/command/up_config.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace coppice::command {

namespace {

/// A private directory that is deleted with this object. `path` is empty if it cannot be created.
struct scratch_directory {
  scratch_directory() {
    std::error_code ignored;
    path = std::filesystem::temp_directory_path(ignored) / "coppice-check-XXXXXX";
    if (!::mkdtemp(path.data())) path.clear();
  }
  ~scratch_directory() {
    std::error_code ignored;
    if (!path.empty()) std::filesystem::remove_all(path, ignored);
  }
  scratch_directory(const scratch_directory&) = delete;
  scratch_directory& operator=(const scratch_directory&) = delete;

  std::string path;
};

bool file_contains(const std::string& path, std::string_view text) {
  std::ifstream file{path, std::ios::binary};
  std::string block(std::size_t{1} << 20, '\0');
  while (file.read(block.data() + text.size(), std::ssize(block) - std::ssize(text)).gcount() > 0) {
    if (block.find(text) != std::string::npos) return true;
    block.replace(0, text.size(), block.substr(block.size() - text.size()));
  }
  return false;
}

std::string shell_word(const std::string& text) {
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string{"'\\''"} : std::string{c};
  return word + '\'';
}

/// Prints whole lines, because the output of a deployment is often a log.
class scan_progress {
 public:
  explicit scan_progress(std::ostream& to) : to_(to) {}
  void show(const char* action, std::uint64_t count, const std::string& unit) {
    if (clock::now() < due_) return;
    due_ = clock::now() + interval;
    to_ << "scanning the store: " << action << ' ' << count << ' ' << unit << " ..." << std::endl;
  }

 private:
  using clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds interval{2};
  std::ostream& to_;
  clock::time_point due_ = clock::now() + interval;
};

result<detail::stored_schemas> count_schemas(store::snapshot_reader& snapshot,
                                             scan_progress& progress) {
  detail::schema_census census;
  for (std::uint64_t examined = 0;;) {
    const auto rows = snapshot.next();
    if (!rows) return rows.error();
    if (rows->empty()) return census.summary();
    for (const store::piece& row : *rows) census.add(row);
    examined += rows->size();
    progress.show("examined", examined, "records");
  }
}

}  // namespace

result<detail::stored_schemas> scan_store(const cluster_config& config, const std::string& file,
                                          const std::string& why, std::ostream& progress) {
  progress << "scanning the whole store, because " << why << std::endl;
  scan_progress lines{progress};
  if (!config.store.url.empty()) {
    auto servers = local_store_servers(config);
    if (!servers) return servers.error();
    servers->progress = [&lines](std::uint64_t count) { lines.show("copied", count, "records"); };
    const auto snapshot = read_snapshot(*servers);
    return snapshot ? count_schemas(**snapshot, lines) : snapshot.error();
  }
  const scratch_directory scratch;
  const auto copy = staged_file::create(scratch.path + "/store.db");
  if (!copy) return copy.error();
  const auto show = [&lines](const store::backup_status& now) {
    lines.show("copied", now.total_pages - now.remaining_pages,
               "of " + std::to_string(now.total_pages) + " pages");
  };
  if (auto copied = store::request_backup(file, (*copy)->descriptor(), show); !copied) {
    const auto unused = store::sqlite_reader::open(file);  // succeeds if no process has it open
    if (unused) return count_schemas(**unused, lines);
    return unused.error().code() == errc::running ? copied.error() : unused.error();
  }
  const auto snapshot = store::sqlite_reader::open((*copy)->descriptor(), file);
  return snapshot ? count_schemas(**snapshot, lines) : snapshot.error();
}

result<detail::build_description> describe_program(const up_context& context,
                                                   const node_config& node,
                                                   detail::settings_report& settings) {
  constexpr std::size_t output_shown = 1'000;
  const auto process = checked_process(context, node);
  if (!process) return error{errc::not_found, sentence(process.error())};
  const std::string file = program_file(context, *process);
  if (!file_contains(file, detail::describe_variable) && !file_contains(file, "libcoppice_shared"))
    return error{errc::not_found, file + " is a script, or does not link Coppice itself"};
  const scratch_directory scratch;
  if (scratch.path.empty()) return file_error("$TMPDIR", "create a directory");
  std::error_code ignored;
  const std::string& folder =
      std::filesystem::exists(process->folder, ignored) ? process->folder : context.directory;
  std::string line = "cd " + shell_word(folder) + " && unset NOTIFY_SOCKET && export " +
                     detail::describe_variable + '=' + shell_word(scratch.path) + ' ' +
                     detail::command_protocol_variable + '=' +
                     std::to_string(detail::protocol_version) + " && exec " + shell_word(file);
  for (const std::string& argument : process->arguments) line += ' ' + shell_word(argument);
  std::string output;
  const std::string failure =
      run_in_shell({line, std::chrono::seconds{30},
                    [&output](std::string_view more) {
                      output = detail::clipped(output.append(more), output_shown);
                    },
                    [] { return false; }});
  const detail::settings_report said = detail::read_settings_report(scratch.path);
  settings.warnings.insert(said.warnings.begin(), said.warnings.end());
  settings.errors.insert(said.errors.begin(), said.errors.end());
  if (!said.errors.empty()) return error{errc::invalid, "it refuses its [app] settings"};
  std::ostringstream bytes;
  bytes << std::ifstream{scratch.path + '/' + detail::description_file, std::ios::binary}.rdbuf();
  std::uint32_t protocol = 1;
  std::ifstream{scratch.path + '/' + detail::protocol_file} >> protocol;
  if (!bytes.str().empty() && protocol != detail::protocol_version)
    return error{errc::denied, detail::protocol_difference(file, protocol, "this command") +
                                   "; a rolling restart cannot change the protocol, so " +
                                   detail::full_stop_advice};
  auto report = detail::decode_report(bytes.str());
  if (report && report->failure.empty()) return std::move(report->build);
  output.resize(output.find_last_not_of('\n') + 1);
  return error{errc::failed,
               detail::escaped(report ? "a builder has failed: " + report->failure
                                      : file + " has not described itself (" +
                                            (failure.empty() ? "exit code 0" : failure) +
                                            (output.empty() ? ")" : "): ") + output,
                               detail::escape_style::line)};
}

result<detail::catalog_report> catalog_of(const cluster_config& config, const node_config& node,
                                          bool with_store) {
  const auto bytes =
      answer_of(config, node, with_store ? "/api/catalog?store=true" : "/api/catalog",
                std::chrono::seconds{with_store ? 30 : 5});
  if (!bytes) return bytes.error();
  auto report = detail::decode_report(*bytes);
  if (!report) return error{errc::failed, "its catalog cannot be read"};
  return std::move(*report);
}

bool any_answers(const std::vector<node_row>& rows) {
  return std::ranges::any_of(rows, [](const node_row& row) { return row.trouble.empty(); });
}

detail::catalog_report read_stored_schemas(const cluster_config& config, const up_client& up,
                                           const std::vector<node_row>& rows,
                                           const scan_options& scans) {
  detail::catalog_report known;
  std::string location;
  std::string why = scans.is_forced ? "--scan is given" : "no node has answered with its catalog";
  bool is_known_to_have_none = true;
  for (const node_row& row : rows) {
    if (!row.is_skipped() && row.config_digest.empty()) is_known_to_have_none = false;
    if (row.store_location.empty()) continue;
    location = row.store_location;
    const auto node = up.running_entry(row.name);
    if (!node || scans.is_forced) continue;
    auto report = catalog_of(config, *node, true);
    if (!report) continue;
    known = std::move(*report);
    why =
        "its catalog is incomplete until a node has finished its own scan; the nodes' logs say "
        "more";
    if (known.stored.is_complete) return known;
  }
  if (location.empty() && is_known_to_have_none) return {.stored = {.is_complete = true}};
  if (location.empty() && config.store.url.empty()) {
    location = store_file(config, up.context().config_path);
    if (std::error_code ignored; any_answers(rows) || !std::filesystem::exists(location, ignored))
      return {.failure = "no node names its store"};
  }
  if (auto scanned = scan_store(config, location, why, *scans.progress))
    known.stored = std::move(*scanned);
  else known.failure = sentence(scanned.error());
  return known;
}

}  // namespace coppice::command
