// SPDX-License-Identifier: BSD-3-Clause
// The link to an isolated replica that runs in a process of its own, over a socketpair.
#include <coppice/runtime/base/inherited_settings_private.hpp>
#include <coppice/runtime/process/process_registry_private.hpp>
#include <coppice/runtime/process/replica_link_private.hpp>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include <deque>
#include <fstream>
#include <system_error>

namespace coppice::detail {

namespace {

std::vector<std::string> own_command_line() {
  std::vector<std::string> words;
  std::ifstream file{"/proc/self/cmdline"};
  for (std::string word; std::getline(file, word, '\0');) words.push_back(word);
  if (words.empty()) throw std::system_error{errno, std::generic_category(), "/proc/self/cmdline"};
  return words;
}

struct status_unmapper {
  void operator()(replica_status* x) const noexcept { ::munmap(x, sizeof *x); }
};

class process_link final : public replica_link {
 public:
  process_link(cell& host, const replica_settings& settings, callbacks to)
      : host_(host), to_(std::move(to)) {
    const unique_fd memory = share_status(settings);
    std::array<int, 2> ends{};
    const unique_fd theirs = checked_fd(
        ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0 ? ends[1] : -1,
        "socketpair");
    unique_fd ours{ends[0]};
    socket_.emplace(process_registry::of(host.home()).io(host.home()), std::move(ours));
    // That file is the running build, even if another one has its path by now.
    process_.emplace(
        host, "/proc/self/exe",
        external_options{
            .command = own_command_line(),
            .environment = {std::string{replica_variable} + "=1", inherited_settings_entry()}},
        std::vector<int>{theirs.get(), memory.get()},
        child_process::callbacks{{}, [this](const process_exit& end) { on_exit(end); }});
    watch();
  }

  void send(frame_bytes bytes) override {
    if (!socket_) return;
    unsent_bytes_ += bytes.size();
    if (unsent_bytes_ > max_unsent_bytes) return kill();
    unsent_.push_back(std::move(bytes));
    if (unsent_.size() == 1) flush();
  }
  void poll() override {
    for (int reads = 0; reads < max_reads && read();) ++reads;
  }
  void kill() override { process_->kill_group(); }
  int pid() const override { return process_->pid(); }
  const replica_status& status() const override { return *status_; }

 private:
  static constexpr std::size_t max_unsent_bytes = 4 * max_frame_bytes;
  static constexpr int max_reads = 16;

  /// The seal keeps the process from truncating the file, which would give the node a SIGBUS.
  unique_fd share_status(const replica_settings& settings) {
    unique_fd file = checked_fd(::memfd_create("coppice-replica", MFD_CLOEXEC | MFD_ALLOW_SEALING),
                                "memfd_create");
    void* place = MAP_FAILED;
    if (::ftruncate(file.get(), sizeof(replica_status)) == 0 &&
        ::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SHRINK) == 0)
      place = ::mmap(nullptr, sizeof(replica_status), PROT_READ | PROT_WRITE, MAP_SHARED,
                     file.get(), 0);
    if (place == MAP_FAILED) throw std::system_error{errno, std::generic_category(), "mmap"};
    status_.reset(::new (place) replica_status{settings});
    return file;
  }

  void watch() {
    if (!socket_) return;
    socket_->when_readable([this, host = host_] {
      host.post([this] {
        read();
        watch();
      });
    });
  }

  /// False: there was nothing.
  bool read() {
    if (!socket_) return false;
    std::array<std::byte, 65'536> bytes;
    const ssize_t size = ::recv(socket_->get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (size > 0) {
      to_.on_bytes({bytes.data(), static_cast<std::size_t>(size)});
    } else if (size == 0 || errno != EAGAIN) {
      socket_.reset();
      kill();  // which leaves the status of a process that is exiting as it is
    }
    return size > 0;
  }

  void flush() {
    while (socket_ && !unsent_.empty()) {
      const auto rest = std::span{unsent_.front()}.subspan(written_);
      const ssize_t size =
          ::send(socket_->get(), rest.data(), rest.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (size < 0 && errno != EAGAIN) return kill();
      if (size < 0)
        return socket_->when_writable([this, host = host_] { host.post([this] { flush(); }); });
      written_ += static_cast<std::size_t>(size);
      if (written_ < unsent_.front().size()) continue;
      unsent_bytes_ -= std::exchange(written_, 0);
      unsent_.pop_front();
    }
  }

  void on_exit(const process_exit& end) {
    if (socket_) ::shutdown(socket_->get(), SHUT_RD);  // a forked child may have the other end
    while (read()) continue;
    socket_.reset();
    to_.on_exit(end);
  }

  const incarnation_ref host_;
  const callbacks to_;
  std::unique_ptr<replica_status, status_unmapper> status_;
  std::optional<watched_fd> socket_;
  std::optional<child_process> process_;
  std::deque<frame_bytes> unsent_;
  std::size_t unsent_bytes_ = 0;
  std::size_t written_ = 0;  ///< of the first frame
};

}  // namespace

std::unique_ptr<replica_link> spawn_replica(cell& host, const replica_settings& settings,
                                            replica_link::callbacks to) {
  return std::make_unique<process_link>(host, settings, std::move(to));
}

}  // namespace coppice::detail
