// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/crash_monitor_private.hpp>

#include <coppice/actors/detail/loaded_binary_private.hpp>
#include <coppice/actors/detail/runtime_copies_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/crash/raw_report_private.hpp>
#include <coppice/runtime/crash/thread_sample_private.hpp>
#include <coppice/runtime/wire/files_private.hpp>

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <system_error>
#include <utility>

namespace coppice::detail {

namespace {

constexpr const char *all_reports = ".crashes", *last_crash = ".last-crash",
                     *last_stall = ".last-stall";

/// The temporary name is fixed, because a dying process often leaves that file behind.
result<void> save_reports(const std::string& path, const std::vector<death_report>& all) {
  const std::string temporary = path + ".new";
  if (!write_unsynced(temporary.c_str(), format_crash_file(all)))
    return file_error(temporary, "write the file");
  if (result<void> synced = sync_path(temporary); !synced) return synced;
  if (std::rename(temporary.c_str(), path.c_str()) != 0)
    return file_error(path, "replace the file");
  return sync_path(directory_of(path));
}

/// Returns the new number of known binaries.
std::size_t warn_of_late_plugins(std::size_t known, node_log& log) {
  if (known == 0) return 0;  // the program is linked statically
  const std::vector<std::string> loaded = users_of_shared_coppice();
  for (; known < loaded.size(); ++known)
    log.remark(log_weight::warning,
               loaded[known] +
                   " was loaded after the node was created, so it is not part of the build id, and "
                   "a corrected version would not end a quarantine: load plugins before the node "
                   "is created or the program runs");
  return known;
}

}  // namespace

std::string headline_of(const overdue_handler& h) {
  const stall& s = h.seen.what;
  return escaped("the handler of " + s.path + (s.event.empty() ? "" : " for " + s.event) +
                     " is overdue, and has been running for " + std::to_string(s.running.count()) +
                     " ms",
                 escape_style::line);
}

crash_monitor::crash_monitor(cluster_shell& cluster, node_log& log, std::filesystem::path files,
                             std::function<bool()> has_queues)
    : cluster_(cluster),
      registry_(cluster.crashes()),
      log_(log),
      files_(std::move(files)),
      has_queues_(std::move(has_queues)) {
  if (const std::string copies = explain_copies(); !copies.empty())
    log_.remark(log_weight::warning, copies);
  load(all_reports, true);
  for (const death_report& r : registry_.read().reports)
    if (r.has(death_report::resolved) || r.node != registry_.own().node) logged_.insert(r.id);
  published_version_ = registry_.version();
  if (load(last_crash, false) || load(last_stall, true)) published_version_ = 0;
  for (const death_report& r : registry_.read().reports)
    if (logged_.contains(r.id)) log_.timeline.on_death(r, registry_.own().node);
  std::error_code ignored;
  if (publish()) std::filesystem::remove(file(last_crash), ignored);
  std::filesystem::remove(file(last_stall), ignored);
  try {
    thread_ = std::thread{[this] { run(); }};
  } catch (const std::system_error& e) {
    log_.remark(log_weight::warning, std::string{"overdue handlers are not reported: "} + e.what());
  }
}

void crash_monitor::use_signals() try {
  // Peers fail over only when the process has ended.
  const std::chrono::milliseconds grace{registry_.own().peers > 0 ? 200 : 2'000};
  may_signal_ = true;
  const auto save = [path = file(last_crash)](std::string_view report) {
    if (report.empty()) ::unlink(path.c_str());
    else write_unsynced(path.c_str(), report);
  };
  signals_.emplace(registry_, fatal_signals::options{
                                  save, [this](death_report r) { announce(std::move(r)); }, grace});
} catch (const std::system_error& e) {
  log_.remark(log_weight::warning, std::string{"crashes leave no reports: "} + e.what());
}

void crash_monitor::stop() {
  {
    const std::lock_guard lock{mutex_};
    is_stopping_ = true;
  }
  woken_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void crash_monitor::run() {
  constexpr std::chrono::milliseconds usual_interval{100}, interval_during_stalls{10};
  ::pthread_setname_np(::pthread_self(), "coppice-monitor");
  std::size_t known_binaries = core_of(cluster_.home()).shared_binaries;
  std::uint64_t logged_episodes = 0;
  for (bool goes_on = true; goes_on;) {
    const std::vector<stalled_handler> stalled = stalled_handlers(core_of(cluster_.home()));
    track_overdue(stalled);
    note_stall(stalled);
    const std::uint64_t episodes = count_starvation_episodes(core_of(cluster_.home()));
    if (std::exchange(logged_episodes, episodes) != episodes) log_.on_starvation();
    std::unique_lock lock{mutex_};
    goes_on = !woken_.wait_for(lock, stalled.empty() ? usual_interval : interval_during_stalls,
                               [this] { return is_stopping_; });
    lock.unlock();
    known_binaries = warn_of_late_plugins(known_binaries, log_);
    (void)publish();
  }
  note_stall({});
}

// ---- reports ------------------------------------------------------------------------------------

std::filesystem::path crash_monitor::file(const char* extension) const {
  return std::filesystem::path{files_}.replace_extension(extension);
}

bool crash_monitor::load(const char* extension, bool is_saved) {
  const std::filesystem::path path = file(extension);
  if (std::error_code ignored; !std::filesystem::exists(path, ignored)) return false;
  const result<std::string> bytes = coppice::wire::read_whole(path);
  auto reports = bytes ? parse_crash_file(*bytes) : bytes.error();
  if (!reports) {
    log_.remark(log_weight::warning,
                "cannot read the crash reports in " + path.string() + ": " +
                    to_string(reports.error().why()) +
                    "; the node goes on with those of its peers, and you can delete the file");
    return false;
  }
  for (death_report& r : *reports) {
    if (!is_saved) logged_.erase(r.id);
    registry_.add(std::move(r), is_saved);
  }
  return true;
}

result<void> crash_monitor::publish() {
  const std::lock_guard lock{publishing_};
  const std::uint64_t version = registry_.version();
  if (std::exchange(published_version_, version) == version) return saved_;
  for (death_report& r : registry_.read().reports) {
    if (r.node == registry_.own().node && !r.has(death_report::resolved)) {
      if (r.build == registry_.own().build && !r.frames.empty()) r.stack = resolve_frames(r.frames);
      r.progress |= death_report::resolved;
      registry_.add(r, false);
      cluster_.share_crashes();
    }
    if (logged_.insert(r.id).second) log_report(r);
  }
  const std::vector<death_report> all = registry_.read().reports;
  std::erase_if(logged_, [&all](std::uint32_t id) {
    return std::none_of(all.begin(), all.end(), [id](const death_report& r) { return r.id == id; });
  });
  saved_ = save_reports(file(all_reports), all);
  if (!saved_)
    log_.remark(
        log_weight::warning,
        "the crash reports and the quarantine are not saved: " + to_string(saved_.error().why()) +
            "; make that directory writable, or name another one in STATE_DIRECTORY");
  return saved_;
}

void crash_monitor::log_report(const death_report& r) {
  log_.timeline.on_death(r, registry_.own().node);
  if (r.signal.empty()) return log_.remark(log_weight::warning, headline_of(r));
  const std::string text = "crash report " + report_name(r.id) + ": " + labelled_headline_of(r);
  if (r.node != registry_.own().node) return log_.remark(log_weight::warning, text);
  log_.critical(text + "; stack: " + stack_in_one_line(stack_of(r)));
}

/// The steps are ordered by importance, because each may block on a lock of the crashed thread.
void crash_monitor::announce(death_report report) {
  constexpr int longest_wait_ms = 100;
  constexpr std::chrono::seconds longest_halt{3};
  log_.ignore_stalls_for(longest_halt);
  registry_.add(std::move(report), false);
  cluster_.share_crashes();
  (void)publish();
  for (int ms = 0; ms < longest_wait_ms && !cluster_.is_own_death_known(); ++ms)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
}

// ---- handlers -----------------------------------------------------------------------------------

std::vector<overdue_handler> crash_monitor::overdue() {
  const std::lock_guard lock{mutex_};
  return overdue_;
}

void crash_monitor::track_overdue(const std::vector<stalled_handler>& all) {
  const std::vector<overdue_handler> before = overdue();
  std::vector<overdue_handler> now;
  std::vector<suspect> blocking;
  for (const stalled_handler& s : all) {
    if (!s.is_overdue) continue;
    const auto known = std::find_if(before.begin(), before.end(), [&s](const overdue_handler& h) {
      return h.seen.actor == s.actor && h.seen.message == s.message;
    });
    overdue_handler& h = now.emplace_back(known != before.end() ? *known : overdue_handler{s});
    h.seen = s;
    if (const auto sample =
            known == before.end() && may_signal_ ? sample_thread(s) : std::nullopt) {
      for (const raw_stack::frame& f : sample->stack.frames())
        h.frames.push_back({std::string{f.module.view()}, f.offset});
      if (sample->who.is_replica && sample->who.payload != 0)
        h.blocks_replica = sample->who.as_suspect();
    }
    if (h.blocks_replica) blocking.push_back(*h.blocks_replica);
  }
  if (before.empty() && now.empty()) return;
  registry_.set_blocking(std::move(blocking));
  cluster_.share_crashes();
  for (overdue_handler& h : now) {
    if (std::exchange(h.is_logged, true)) continue;
    h.stack = resolve_frames(h.frames);
    log_.remark(log_weight::warning, headline_of(h) + "; stack: " + stack_in_one_line(h.stack));
    log_.timeline.add(dashboard::event_kind::hang, h.seen.what.path,
                      "its handler is overdue" + short_stack(h.stack, "\n", 4));
  }
  const std::lock_guard lock{mutex_};
  overdue_ = std::move(now);
}

/// SIGKILL leaves no report. So the longest stall is kept in a file for as long as it lasts.
void crash_monitor::note_stall(const std::vector<stalled_handler>& all) {
  const stall* longest = nullptr;
  for (const stalled_handler& s : all)
    if (!s.what.event.empty() && (!longest || s.what.running > longest->running)) longest = &s.what;
  if (longest && !has_queues_()) return;
  const std::string current = longest ? longest->path + ' ' + longest->event : "";
  if (std::exchange(noted_stall_, current) == current) return;
  std::error_code ignored;
  std::filesystem::remove(file(last_stall), ignored);
  if (!longest) return;
  const crash_registry::identity& own = registry_.own();
  const death_report note{
      .id = own.process,
      .node = own.node,
      .build = own.build,
      .at_ms = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1},
      .actor = longest->path.substr(0, death_report::max_text_bytes),
      .event = longest->event.substr(0, death_report::max_text_bytes)};
  write_unsynced(file(last_stall).c_str(), format_crash_file({note}));
}

}  // namespace coppice::detail
