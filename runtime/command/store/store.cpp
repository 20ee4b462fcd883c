// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/pinned_path_private.hpp>
#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/command/pulse_private.hpp>
#include <coppice/runtime/command/store/store.hpp>
#include <coppice/runtime/node/service_manager_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/sqlite/server_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <ostream>
#include <system_error>

namespace coppice::command {

namespace fs = std::filesystem;

namespace {

/// How long to wait for an exiting process to release the file. Less than `pulse::timeout`.
constexpr std::chrono::milliseconds lock_wait{5'000};
/// How long a slow disk may block the server. systemd adds the unit's `WatchdogSec`.
constexpr auto store_heartbeat_timeout = pulse::timeout - pulse::heartbeat_timeout;

int refused(const error& why, const terminal& to, int code) {
  to.err << sentence(why) << '\n';
  return code;
}

/// systemd does not restart the store after `exit_usage`, so only a permanent cause may return it.
int start_failed(const error& why, const terminal& to) {
  return refused(why, to, why.code() == errc::later ? exit_failed : exit_usage);
}

/// Shows that a process which cannot serve yet is alive. `coppice up` takes a
/// closed connection for a response, and nodes reconnect and keep their requests.
void close_waiting_connections(int listening) {
  constexpr int max_closed = 1'000;
  pollfd waiting{listening, POLLIN, 0};
  for (int i = 0; (i < max_closed) && (::poll(&waiting, 1, 0) > 0); ++i)
    if (!unique_fd{::accept4(listening, nullptr, nullptr, SOCK_CLOEXEC)}) break;
}

std::jthread send_heartbeats_to_up() {
  return std::jthread{[up = ::getppid()](const std::stop_token& stop) {
    for (; !stop.stop_requested() && ::getppid() == up;
         std::this_thread::sleep_for(pulse::poll_interval / 2))
      ::kill(up, pulse::heartbeat_signal);
  }};
}

/// Runs the server, and reports its state to systemd.
result<void> run_store_server(store::server& serving, int stop, const service_manager& systemd) {
  using std::chrono::steady_clock;
  std::atomic<steady_clock::time_point> last_heartbeat{steady_clock::now()};
  serving.heartbeat = [&] { last_heartbeat = steady_clock::now(); };
  systemd.ready("serving");
  const service_manager::watchdog watchdog{
      systemd,
      [&] { return steady_clock::now() - last_heartbeat.load() < store_heartbeat_timeout; }};
  auto ended = serving.run(stop);
  serving.heartbeat = [] {};
  systemd.stopping();
  return ended;
}

}  // namespace

int serve_store(const std::string& file, int listening, const terminal& to) {
  const service_manager systemd;
  if (auto made = make_directories(directory_of(file)); !made)
    return start_failed(made.error(), to);
  sigset_t ours;
  sigemptyset(&ours);
  for (const int number : {SIGTERM, SIGINT}) sigaddset(&ours, number);
  ::pthread_sigmask(SIG_BLOCK, &ours, nullptr);
  const int stop = ::signalfd(-1, &ours, SFD_CLOEXEC);
  const std::jthread heartbeats = listening >= 0 ? send_heartbeats_to_up() : std::jthread{};
  const std::string warning = store::lost_wal_warning(file);
  const store::open_observer observer{.log =
                                          [&](bool is_warning, const std::string& line) {
                                            (is_warning ? to.err << "warning: " : to.out)
                                                << line << std::endl;
                                          },
                                      .keep_alive =
                                          [&systemd, listening] {
                                            systemd.extend_start();
                                            close_waiting_connections(listening);
                                          }};
  // Open the file before taking the socket. In the reverse order, two processes that start together
  // would take the socket from each other.
  auto opened = store::sqlite_file::open(file, lock_wait, {}, observer);
  // Only an error that would recur on the next start is permanent.
  if (!opened)
    return refused(opened.error(), to,
                   opened.error().code() == errc::invalid ? exit_usage : exit_failed);
  if (!warning.empty()) to.err << "warning: " << warning << '\n';
  if (const auto served = (*opened)->serve_backups(); !served)
    to.err << "warning: " << sentence(served.error()) << '\n';
  const std::string socket = store::socket_of(pinned_path(file));
  const bool own = listening < 0;
  if (own) {
    const auto made = store::listen_at(socket);
    if (!made) return start_failed(made.error(), to);
    listening = *made;
  }
  store::server serving{std::move(*opened), listening};
  serving.log = [&](const std::string& line) { to.err << line << std::endl; };
  to.out << "durable actors keep their state in " << file << std::endl;
  const auto ended = run_store_server(serving, stop, systemd);
  if (own) ::unlink(socket.c_str());
  ::close(stop);
  return ended ? 0 : refused(ended.error(), to, exit_failed);
}

std::optional<up_process> store_process(const cluster_config& config,
                                        const std::string& config_path, std::ostream& err) {
  const bool together = std::all_of(config.nodes.begin(), config.nodes.end(), is_here);
  if (!together || !config.store.url.empty()) return std::nullopt;
  const auto unavailable = [&](const error& why) {
    // A cluster that names no file may need no store, and `running` means that it already has one.
    if (!config.store.file.empty() && why.code() != errc::running)
      err << "error: the store cannot be started: " << sentence(why) << '\n';
    return std::nullopt;
  };
  const std::string configured = store_file(config, config_path);
  if (auto made = make_directories(directory_of(configured)); !made)
    return unavailable(made.error());
  const std::string file = pinned_path(configured);  // the process may be started again
  if (config.nodes.size() < 2) return std::nullopt;
  const auto listening = store::listen_at(store::socket_of(file));
  if (!listening) return unavailable(listening.error());
  std::error_code failed;
  const std::string self = fs::read_symlink("/proc/self/exe", failed);
  return up_process{
      .name = "the store",
      .program = self,
      .arguments = {"store", "serve", "--data", file, "--listening", std::to_string(*listening)},
      .listening = *listening,
      .socket = store::socket_of(file)};
}

}  // namespace coppice::command
