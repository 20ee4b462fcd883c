// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/replica_main_private.hpp>

#include <coppice/actors/detail/stalled_handler_private.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/crash/fatal_signals_private.hpp>
#include <coppice/runtime/crash/raw_report_private.hpp>
#include <coppice/runtime/process/reactor_private.hpp>
#include <coppice/runtime/process/replica_guest_private.hpp>
#include <coppice/runtime/process/replica_telemetry_private.hpp>
#include <coppice/runtime/process/spawn_private.hpp>

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <thread>

namespace coppice::detail {

namespace {

/// Null in a forked child.
constinit replica_status* shared_status = nullptr;

/// A handler's forked child must not speak for the replica.
void leave_node_after_fork() {
  if (void* const place = std::exchange(shared_status, nullptr))
    (void)::mmap(place, sizeof(replica_status), PROT_READ | PROT_WRITE,
                 MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
}

void save_report(replica_status& to, std::string_view report) noexcept {
  to.report_size = static_cast<std::uint32_t>(report.copy(to.report.data(), to.report.size()));
}

/// Also skips the destructors of globals, which other threads are using.
void report_exit(int code, void* status) {
  raw_report report;
  report.stack.capture(__builtin_return_address(0));
  save_report(*static_cast<replica_status*>(status), report.encoded({}).view());
  std::fflush(nullptr);
  std::_Exit(code);
}

/// A backstop for allocations that outrun the checks. It counts untouched memory too.
void limit_data(std::uint64_t memory_bytes) {
  constexpr std::uint64_t reserve = std::uint64_t{1} << 30;
  rlimit data{};
  if (memory_bytes == 0 || ::getrlimit(RLIMIT_DATA, &data) != 0) return;
  data.rlim_cur = std::min<rlim_t>(data.rlim_cur,
                                   memory_of(::getpid(), "VmData:") + 2 * memory_bytes + reserve);
  ::setrlimit(RLIMIT_DATA, &data);
}

class replica_process {
 public:
  replica_process(const isolated_class& of, replica_status& status)
      : status_(status),
        settings_(status.settings),
        guest_(std::make_shared<replica_guest>(home_, of, status, writer_, [this] {
          std::fflush(nullptr);
          send_counts();
        })) {}

  [[noreturn]] void run() {
    constexpr std::chrono::milliseconds interval{100};
    watch();
    for (;;) {
      std::this_thread::sleep_for(interval);
      check_limits();
      send_counts();
      guest_->release_unused_refs();
    }
  }

 private:
  void watch() {
    socket_.when_readable([this] {
      const ssize_t size = ::recv(replica_socket, input_.data(), input_.size(), MSG_DONTWAIT);
      if (size == 0 || (size < 0 && errno != EAGAIN))
        fail_replica("the connection to the node is closed");
      if (size > 0 && !guest_->receive({input_.data(), static_cast<std::size_t>(size)}))
        fail_replica("a message cannot be decoded, probably for lack of memory");
      watch();
    });
  }

  /// Blocks while the node is behind, which slows the actor down.
  void write(std::span<const std::byte> bytes) {
    if (!shared_status)
      fail_replica("a forked child has returned to its actor: end it with `_exit`");
    const std::lock_guard lock{writing_};
    while (!bytes.empty()) {
      const ssize_t size = ::send(replica_socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      pollfd room{replica_socket, POLLOUT, 0};
      if (size >= 0) bytes = bytes.subspan(static_cast<std::size_t>(size));
      else if (errno == EAGAIN) ::poll(&room, 1, -1);  // the node's death kills this process
      else if (errno != EINTR) fail_replica("the connection to the node is closed");
    }
  }

  /// The node checks by itself only while it has messages here.
  void check_limits() {
    const auto [handler_limit, memory_bytes] = settings_.limits;
    const std::vector<stalled_handler> stalled = stalled_handlers(home_);
    status_.stalled_thread = stalled.empty() ? 0 : stalled.front().thread;
    constexpr tick pause_ms = 350;
    const tick now = home_.clock.read();
    if (now - std::exchange(checked_at_, now) > pause_ms) resumed_at_ = now;
    status_.alive_at = now;
    if (!stalled.empty() &&
        guest_->exceeds(std::min(stalled.front().what.running.count(), now - resumed_at_),
                        handler_limit.count()))
      write(*make_frame(frames::over_limit{true}));
    if (memory_bytes > 0 && memory_of(::getpid(), "VmHWM:") > memory_bytes)
      write(*make_frame(frames::over_limit{false}));
  }

  void send_counts() {
    const std::lock_guard lock{counting_};
    telemetry_.send_counts(home_);
  }

  replica_status& status_;
  const replica_settings settings_;
  std::mutex writing_, counting_;
  tick checked_at_ = 0, resumed_at_ = 0;  ///< a pause of the whole process is no handler's fault
  const std::function<void(const frame_bytes&)> writer_ = [this](const frame_bytes& bytes) {
    write(bytes);
  };
  telemetry_sender telemetry_{settings_.log_level, writer_};
  coppice::system system_{{.workers = 1,
                           .spare_workers = 1,
                           .watch = &telemetry_,
                           .pending_asks = settings_.pending_asks}};
  core& home_ = core_of(system_);
  crash_registry crashes_{system_, {}};
  const fatal_signals signals_{
      crashes_, {[this](std::string_view report) { save_report(status_, report); }, {}}};
  reactor io_{home_};
  watched_fd socket_{io_, unique_fd{replica_socket}};
  std::array<std::byte, 65'536> input_;
  const std::shared_ptr<replica_guest> guest_;
};

}  // namespace

// NOLINTBEGIN(concurrency-mt-unsafe): this runs before `main`
bool claim_replica_process() {
  if (!std::getenv(replica_variable)) return false;
  ::unsetenv(replica_variable);
  for (const int each : {replica_socket, replica_memory}) ::fcntl(each, F_SETFD, FD_CLOEXEC);
  return true;
}
// NOLINTEND(concurrency-mt-unsafe)

void run_replica(const std::deque<isolated_class>& classes) {
  const int seals = ::fcntl(replica_memory, F_GET_SEALS);
  void* const place = ::mmap(nullptr, sizeof(replica_status), PROT_READ | PROT_WRITE, MAP_SHARED,
                             replica_memory, 0);
  if (seals < 0 || (seals & F_SEAL_SHRINK) == 0 || place == MAP_FAILED)
    fail_replica(
        "COPPICE_ISOLATED is set, but the node's descriptors are missing: unset it, or call "
        "coppice::run_if_isolated() before `main` closes them");
  ::close(replica_memory);
  auto& status = *static_cast<replica_status*>(place);
  if (status.settings.class_index < classes.size() &&
      status.settings.build != classes[status.settings.class_index].build)
    fail_replica("a shared library of the program was replaced on disk: restart the node");
  if (status.settings.class_index >= classes.size())
    fail_replica(
        "the isolated class is unknown: link it into the program, and create the node in `main`");
  shared_status = &status;
  ::pthread_atfork(nullptr, nullptr, &leave_node_after_fork);
  ::prctl(PR_SET_NAME, "coppice-replica");
  write_unsynced("/proc/self/oom_score_adj", "1000");  // the kernel must spare the node
  // A service manager signals all processes, but the node needs its replicas to finish their work.
  std::signal(SIGTERM, [](int) {});
  std::signal(SIGPIPE, [](int) {});
  std::fflush(stdout);
  ::setlinebuf(stdout);
  limit_data(status.settings.limits.memory_bytes);
  try {
    replica_process process{classes[status.settings.class_index], status};
    ::on_exit(&report_exit, &status);
    process.run();
  } catch (const std::exception& e) {
    fail_replica(e.what());
  }
}

void fail_replica(const char* why) noexcept {
  ::dprintf(STDERR_FILENO, "coppice: %s\n", why);
  std::_Exit(EXIT_FAILURE);
}

}  // namespace coppice::detail
