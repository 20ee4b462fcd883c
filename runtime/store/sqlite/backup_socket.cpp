// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>

#include <coppice/runtime/store/sqlite/copy_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <list>
#include <system_error>
#include <vector>

namespace coppice::store {

namespace {

constexpr std::size_t max_backup_clients = 16;
constexpr std::chrono::seconds backup_greeting_timeout{10}, backup_step_timeout{120};

/// One byte and one descriptor, see cmsg(3).
class descriptor_message {
 public:
  descriptor_message() noexcept {
    header_.msg_iov = &data_;
    header_.msg_iovlen = 1;
    header_.msg_control = control_;
    header_.msg_controllen = sizeof control_;
  }
  descriptor_message(const descriptor_message&) = delete;
  descriptor_message& operator=(const descriptor_message&) = delete;

  bool send(int socket, int descriptor) noexcept {
    auto* const rights = reinterpret_cast<cmsghdr*>(control_);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof descriptor);
    std::memcpy(CMSG_DATA(rights), &descriptor, sizeof descriptor);
    return ::sendmsg(socket, &header_, MSG_NOSIGNAL) == 1;
  }
  unique_fd receive(int socket) noexcept {
    int descriptor = -1;
    header_.msg_controllen = CMSG_LEN(sizeof descriptor);  // the kernel closes any further ones
    if (::recvmsg(socket, &header_, MSG_CMSG_CLOEXEC) == 1)
      if (cmsghdr* const rights = CMSG_FIRSTHDR(&header_);
          rights && rights->cmsg_type == SCM_RIGHTS)
        std::memcpy(&descriptor, CMSG_DATA(rights), sizeof descriptor);
    return unique_fd{descriptor};
  }

 private:
  char byte_ = 0;
  iovec data_{&byte_, 1};
  alignas(cmsghdr) char control_[CMSG_SPACE(sizeof(int))]{};
  msghdr header_{};
};

/// The listener's side of one connection.
class backup_session {
 public:
  backup_session(sqlite_file& file, int socket) : file_(file), line_(socket) {
    line_.put(backup_status{file.id()});
    line_.send();
  }

  int socket() const noexcept { return line_.socket(); }
  bool is_busy() const noexcept { return copy_ || line_.has_more_to_write(); }
  void advance(bool readable) {
    if (readable) start_copy();
    else if (copy_) continue_copy();
    line_.send();
  }

 private:
  void start_copy() {
    if (target_) return line_.close();
    target_ = descriptor_message{}.receive(socket());
    if (!target_) return line_.close();
    auto started = sqlite_copy::start(file_, target_.get());
    if (started) copy_ = std::move(*started);
    else finish(started.error().why()->what);
  }
  void continue_copy() {
    const auto more = copy_->step();
    if (!more) return finish(more.error().why()->what);
    if (!*more) return finish({});
    if (!line_.has_more_to_write())
      line_.put(backup_status{{}, copy_->total_pages(), copy_->remaining_pages()});
  }
  void finish(const std::string& failure) {
    copy_.reset();
    line_.put(backup_status{.finished = true, .failure = failure});
  }

  sqlite_file& file_;
  framed_connection line_;
  unique_fd target_;
  std::unique_ptr<sqlite_copy> copy_;
};

/// A blocking connection to the process that has a store file open.
class holder_connection {
 public:
  explicit holder_connection(std::string socket) : socket_(std::move(socket)) {}

  result<void> connect() {
    line = framed_connection{dial(socket_)};
    if (line.is_open()) return {};
    // A user who may read the file but not use a leftover socket can still copy a stopped store.
    return error{errc::not_found, file_error(socket_, "connect").why()->what};
  }
  template <class Message>
  result<void> receive(Message& into, std::chrono::seconds timeout) {
    constexpr int poll_ms = 10;
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    while (!line.get(into)) {
      if (!line.is_open())
        return error{errc::failed, socket_ + ": the store closed the connection; see its log"};
      if (std::chrono::steady_clock::now() > deadline)
        return error{errc::timeout, socket_ + ": the store does not answer"};
      line.send();
      pollfd readable{line.socket(), POLLIN, 0};
      ::poll(&readable, 1, poll_ms);
      line.receive();
    }
    return {};
  }

  framed_connection line;

 private:
  const std::string socket_;
};

}  // namespace

std::string backup_socket_of(const std::string& file) {
  return resolve_links(file) + "-backup-socket";
}

backup_listener::backup_listener(std::string path, int listening)
    : path_(std::move(path)), listening_(listening), stop_(::eventfd(0, EFD_CLOEXEC)) {}

result<std::unique_ptr<backup_listener>> backup_listener::start(sqlite_file& file) {
  std::string path = backup_socket_of(file.path());
  const auto listening = listen_at(path);
  if (!listening) return listening.error();
  std::unique_ptr<backup_listener> listener{new backup_listener{std::move(path), *listening}};
  if (!listener->stop_) return file_error(listener->path_, "listen");
  try {
    listener->thread_ = std::thread{[self = listener.get(), &file] { self->run(file); }};
  } catch (const std::system_error& failure) {
    return error{errc::failed, std::string{"cannot start a thread: "} + failure.what()};
  }
  return listener;
}

backup_listener::~backup_listener() {
  ::unlink(path_.c_str());
  if (!thread_.joinable()) return;
  ::eventfd_write(stop_.get(), 1);
  thread_.join();
}

void backup_listener::run(sqlite_file& file) const {
  ::pthread_setname_np(::pthread_self(), "coppice-backup");
  constexpr int accept_backoff_ms = 100;
  std::list<backup_session> sessions;
  for (;;) {
    const int accepting = sessions.size() < max_backup_clients ? listening_.get() : -1;
    std::vector<pollfd> watched{{stop_.get(), POLLIN, 0}, {accepting, POLLIN, 0}};
    bool busy = false;
    for (const backup_session& session : sessions) {
      watched.push_back({session.socket(), POLLIN, 0});
      busy = busy || session.is_busy();
    }
    // The pause between two steps lets the store's own thread take the connection.
    ::poll(watched.data(), watched.size(), busy ? 1 : -1);
    if (watched[0].revents) return;
    std::size_t at = 2;
    for (backup_session& session : sessions) session.advance(watched[at++].revents != 0);
    if (watched[1].revents) {
      const int socket = ::accept4(accepting, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
      if (socket >= 0) sessions.emplace_back(file, socket);
      else ::poll(watched.data(), 1, accept_backoff_ms);
    }
    sessions.remove_if([](const backup_session& session) { return session.socket() < 0; });
  }
}

result<void> request_backup(const std::string& file, int target,
                            const std::function<void(const backup_status&)>& progress) {
  holder_connection holder{backup_socket_of(file)};
  if (auto connected = holder.connect(); !connected) return connected;
  backup_status status;
  if (auto greeted = holder.receive(status, backup_greeting_timeout); !greeted) return greeted;
  if (!descriptor_message{}.send(holder.line.socket(), target))
    return file_error(file, "request a backup");
  std::uint64_t max_copied = 0;
  auto advanced_at = std::chrono::steady_clock::now();
  while (!status.finished) {
    progress(status);
    // A failed commit restarts the copy, so a status message alone is no progress.
    const auto now = std::chrono::steady_clock::now();
    if (const std::uint64_t copied = status.total_pages - status.remaining_pages;
        copied > max_copied) {
      max_copied = copied;
      advanced_at = now;
    }
    if (now - advanced_at > backup_step_timeout)
      return error{errc::timeout, file + ": the backup makes no progress; see the store's log"};
    if (auto received = holder.receive(status, backup_step_timeout); !received) return received;
  }
  if (!status.failure.empty()) return error{errc::failed, status.failure};
  return {};
}

result<std::string> request_store_id(const std::string& file) {
  holder_connection holder{backup_socket_of(file)};
  if (auto connected = holder.connect(); !connected) return connected.error();
  backup_status status;
  if (auto greeted = holder.receive(status, backup_greeting_timeout); !greeted)
    return greeted.error();
  return std::move(status.store_id);
}

}  // namespace coppice::store
