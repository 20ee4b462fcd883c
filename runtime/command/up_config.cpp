// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/pinned_path_private.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/command/bring_up.hpp>
#include <coppice/runtime/command/deploy/restart_plan.hpp>
#include <coppice/runtime/command/up_config.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

namespace coppice::command {

namespace fs = std::filesystem;

namespace {

std::string config_text_at(const std::string& path) {
  std::string text(most_config_bytes + 1, '\0');
  std::ifstream file{path, std::ios::binary};
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  return text.substr(0, static_cast<std::size_t>(file.gcount()));
}

bool is_executable(const fs::path& file) {
  std::error_code ignored;
  return fs::is_regular_file(file, ignored) && ::access(file.c_str(), X_OK) == 0;
}

bool can_enter_or_create(const fs::path& directory) {
  std::error_code ignored;
  fs::path existing = directory;
  while (!fs::exists(existing, ignored) && existing.has_relative_path())
    existing = existing.parent_path();
  return fs::is_directory(existing, ignored) &&
         ::access(existing.c_str(), existing == directory ? X_OK : W_OK | X_OK) == 0;
}

/// The store file of a node that starts with this text, without symbolic links. Empty: it has none.
std::string resolved_store_file(const std::string& config_path, const std::string& text) {
  const auto file = parse_in({.config_path = config_path}, text);
  return file && file->store.url.empty() ? resolve_links(store_file(*file, config_path)) : "";
}

}  // namespace

up_context current_context(const std::string& config_path, std::vector<std::string> selection) {
  const char* const path = std::getenv("PATH");  // NOLINT(concurrency-mt-unsafe)
  std::error_code ignored;
  return {.config_path = fs::absolute(config_path, ignored).lexically_normal(),
          .selection = std::move(selection),
          .search_path = path ? path : "/bin:/usr/bin",
          .directory = fs::current_path(ignored)};
}

bool selects(const up_context& context, const node_config& node) {
  const auto& names = context.selection;
  if (names.empty()) return is_here(node);
  return std::find(names.begin(), names.end(), node.name) != names.end();
}

/// As execvp(3) searches, after the change to the node's directory.
std::string program_file(const up_context& context, const up_process& process) {
  if (process.program.find('/') != std::string::npos)
    return is_executable(process.program) ? process.program : "";
  const fs::path base = process.folder.empty() ? context.directory : process.folder;
  std::istringstream entries{context.search_path + ':'};
  for (std::string entry; std::getline(entries, entry, ':');)
    if (is_executable(base / entry / process.program)) return base / entry / process.program;
  return {};
}

result<up_process> checked_process(const up_context& context, const node_config& node) {
  const auto processes = processes_of({node}, {.config_path = context.config_path});
  if (!processes) return processes.error();
  const up_process& process = processes->front();
  const bool searched = process.program.find('/') == std::string::npos;
  if (program_file(context, process).empty())
    return error{errc::failed, "the program of " + node.name + ", " + process.program +
                                   (searched ? ", is not found in the PATH of `coppice up`"
                                             : ", is not found or not executable")};
  if (!process.folder.empty() && !can_enter_or_create(process.folder))
    return error{errc::failed, "the directory of " + node.name + ", " + process.folder +
                                   ", cannot be entered or created"};
  return process;
}

result<cluster_config> parse_in(const up_context& context, const std::string& text) {
  return parse_config(text, context.config_path,
                      fs::path{context.config_path}.parent_path().string());
}

up_config::up_config(up_context context, cluster_config initial)
    : context_(std::move(context)),
      initial_(std::move(initial)),
      initial_text_(config_text_at(context_.config_path)) {}

up_config::~up_config() {
  for (const std::string& copy : copies_) ::unlink(copy.c_str());
}

const std::string& up_config::text_of(const std::string& node) const {
  const auto found = texts_.find(node);
  return found == texts_.end() ? initial_text_ : found->second;
}

void up_config::keep_build(const up_process& process) {
  node_builds& builds = builds_[process.name];
  if (builds.is_pinned) return;
  unique_fd binary{::open(program_file(context_, process).c_str(), O_PATH | O_CLOEXEC)};
  if (!binary) return;
  // The arguments end with `--config FILE --node NAME`. FILE may be a copy beside the cluster file.
  const std::string config_path =
      fs::path{pinned_path(process.arguments.end()[-3])}.replace_filename(
          fs::path{context_.config_path}.filename());
  const std::string& text = text_of(process.name);
  builds.current = {std::make_shared<const unique_fd>(std::move(binary)), text, config_path,
                    resolved_store_file(config_path, text)};
}

/// Whether the node has a store, and only the directory of its last start still leads to it.
bool up_config::has_store_moved(const kept_build& kept) const {
  std::error_code ignored;
  return fs::exists(kept.store_file, ignored) &&
         !fs::equivalent(resolved_store_file(context_.config_path, kept.config_text),
                         kept.store_file, ignored) &&
         resolved_store_file(kept.config_path, kept.config_text) == kept.store_file;
}

bool up_config::can_revert(const std::string& node) const {
  return builds_.contains(node) && builds_.at(node).previous.binary;
}

bool up_config::pin_build(const std::string& node, bool reverts) {
  node_builds& builds = builds_[node];
  if (!(reverts ? builds.previous : builds.current).binary) return false;
  if (reverts) builds.current = std::exchange(builds.previous, {});
  builds.is_pinned = true;
  return true;
}

result<up_config::launch> up_config::from_kept_build(const up_context& context,
                                                     const std::string& node,
                                                     const std::string& why) {
  const kept_build& kept = builds_[node].current;
  texts_[node] = kept.config_text;
  const auto file = parse_in(context, kept.config_text);
  const auto entry = file ? node_named(*file, node) : file.error();
  if (!entry) return entry.error();
  result<std::string> path = context.config_path;
  if (config_text_at(*path) != kept.config_text) path = copy_previous_file(context, node);
  auto processes = processes_of({*entry}, {.config_path = path ? *path : context.config_path});
  if (!processes) return processes.error();
  up_process& process = processes->front();
  const std::string binary =
      "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(kept.binary->get());
  std::error_code differs;
  if (!fs::equivalent(binary, program_file(context, process), differs)) process.executable = binary;
  return launch{std::move(process),
                "starting with its kept build, because " + why +
                    (path ? "" : ", but with the current cluster file: " + sentence(path.error()))};
}

/// Relative paths and the default store file depend on the directory, so the copy goes there.
result<std::string> up_config::copy_previous_file(const up_context& context,
                                                  const std::string& node) {
  const fs::path original = context.config_path;
  const std::string copy =
      original.parent_path() / ('.' + original.filename().string() + '.' + node);
  if (const auto written = replace_private_file(copy, text_of(node)); !written)
    return written.error();
  copies_.insert(copy);
  return copy;
}

result<up_config::launch> up_config::prepare(const std::string& node, bool requested) {
  node_builds& builds = builds_[node];
  if (!requested && has_store_moved(builds.current)) {
    up_context earlier = context_;
    earlier.config_path = builds.current.config_path;
    return from_kept_build(
        earlier, node,
        context_.config_path + " no longer leads to its store " + builds.current.store_file);
  }
  if (builds.is_pinned && !requested)
    return from_kept_build(context_, node, "the new one has failed");
  builds.is_pinned = false;
  if (requested) builds.previous = builds.current;
  auto current = from_current_file(node, requested);
  if (current) return launch{std::move(*current)};
  std::string why = sentence(current.error());
  why.resize(std::min(why.find('\n'), why.size()));  // an invalid file has a line for each mistake
  if (requested) return error{errc::failed, why};
  auto previous = from_previous_file(node);
  if (previous)
    return launch{std::move(*previous), "starting with the previous cluster file: " + why};
  if (auto process = with_previous_command(node))
    return launch{std::move(*process),
                  "starting with the previous command line and the current cluster file: " + why};
  return error{errc::failed, why + "; the previous cluster file cannot be used either: " +
                                 sentence(previous.error())};
}

result<up_process> up_config::from_current_file(const std::string& node, bool requested) {
  // Explains a file that is missing or unreadable, and rules out one that would block.
  if (const auto readable = read_config(context_.config_path); !readable) return readable.error();
  std::string text = config_text_at(context_.config_path);
  const auto file = parse_in(context_, text);
  if (!file) return file.error();
  if (const auto checked = check_compatible(settings_of(initial_), *file); !checked)
    return checked.error();
  const auto previous = parse_in(context_, text_of(node));
  if (previous && !requested)
    if (const auto checked = check_unattended(*previous, *file); !checked) return checked.error();
  const auto entry = node_named(*file, node);
  if (!entry) return entry.error();
  // `selects` may wait for DNS, which must not delay the restart of an unchanged node.
  const bool unchanged = !requested && text == text_of(node);
  if (!unchanged && !selects(context_, *entry))
    return error{errc::failed, node + " is not on this machine, or not listed in --node"};
  auto process = checked_process(context_, *entry);
  if (process) texts_[node] = std::move(text);
  return process;
}

result<up_process> up_config::from_previous_file(const std::string& node) {
  const auto file = parse_in(context_, text_of(node));
  if (!file) return file.error();
  const auto entry = node_named(*file, node);
  if (!entry) return entry.error();
  if (auto process = checked_process(context_, *entry); !process) return process;
  const auto copy = copy_previous_file(context_, node);
  if (!copy) return copy.error();
  up_context with_copy = context_;
  with_copy.config_path = *copy;
  return checked_process(with_copy, *entry);
}

/// Needs no copy of the file, and works if only command lines and `[app]` have changed. A node that
/// gets the new `[app]` early is better than one that stays down.
result<up_process> up_config::with_previous_command(const std::string& node) const {
  const auto previous = parse_in(context_, text_of(node));
  if (!previous) return previous.error();
  auto file = read_config(context_.config_path);
  if (!file) return file.error();
  for (node_config& entry : file->nodes)
    if (const auto before = node_named(*previous, entry.name)) {
      entry.program = before->program;
      entry.arguments = before->arguments;
      entry.directory = before->directory;
      entry.app = before->app;
    }
  file->app = previous->app;
  if (*file != *previous) return error{errc::failed, "other settings have changed too"};
  const auto entry = node_named(*previous, node);
  if (!entry) return entry.error();
  return checked_process(context_, *entry);
}

}  // namespace coppice::command
