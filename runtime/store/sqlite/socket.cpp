// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <system_error>

namespace coppice::store {

namespace {

/// A socket path is limited to 107 bytes, so a longer one is reached through a descriptor of its
/// directory.
class socket_place {
 public:
  explicit socket_place(const std::string& path) {
    const auto slash = path.rfind('/');
    const std::string folder = slash == std::string::npos ? "." : path.substr(0, slash + 1);
    const std::string name = slash == std::string::npos ? path : path.substr(slash + 1);
    folder_.reset(::open(folder.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    const std::string short_one = "/proc/self/fd/" + std::to_string(folder_.get()) + '/' + name;
    good_ = folder_ && short_one.size() < sizeof bytes_.sun_path;
    bytes_.sun_family = AF_UNIX;
    if (good_) std::memcpy(bytes_.sun_path, short_one.c_str(), short_one.size() + 1);
  }

  bool good() const noexcept { return good_; }
  const sockaddr* get() const noexcept { return reinterpret_cast<const sockaddr*>(&bytes_); }
  static constexpr socklen_t size = sizeof(sockaddr_un);

 private:
  sockaddr_un bytes_{};
  unique_fd folder_;
  bool good_ = false;
};

constexpr int waiting_connections = 512;

}  // namespace

std::string other_protocol_text(const std::string& socket) {
  return "the store process at " + socket +
         " speaks another protocol than this node; stop all nodes and the store process (`coppice "
         "up` or `coppice store serve`), and start them with one release";
}

std::string socket_of(const std::string& file) { return file + "-socket"; }

int dial(const std::string& path) noexcept {
  const socket_place at{path};
  if (!at.good()) return errno = ENOENT, -1;
  unique_fd socket{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (!socket || ::connect(socket.get(), at.get(), socket_place::size) != 0) return -1;
  return socket.release();
}

result<int> listen_at(const std::string& path) {
  const auto failed = [&](int why) {
    return error{is_transient_errno(why) ? errc::later : errc::failed,
                 path + ": cannot create the socket: " + std::generic_category().message(why) +
                     "; choose another directory with `file` in [store]"};
  };
  if (unique_fd{dial(path)})
    return error{errc::running, path + ": another process is listening on this socket"};
  if (errno != ENOENT && errno != ECONNREFUSED) return failed(errno);
  errno = 0;
  const socket_place at{path};
  if (!at.good()) return failed(errno ? errno : ENAMETOOLONG);
  unique_fd socket{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (!socket) return failed(errno);
  ::unlink(path.c_str());
  if (::bind(socket.get(), at.get(), socket_place::size) != 0 ||
      ::chmod(path.c_str(), S_IRUSR | S_IWUSR) != 0 ||
      ::listen(socket.get(), waiting_connections) != 0)
    return failed(errno);
  return socket.release();
}

void framed_connection::finish(std::size_t at) noexcept {
  const std::size_t size = out_.size() - at - 4;
  for (std::size_t i = 0; i < 4; ++i) out_[at + i] = static_cast<std::byte>(size >> 8 * i);
}

void framed_connection::send() {
  while (is_open() && has_more_to_write()) {
    const ssize_t sent = ::send(socket(), out_.data() + written_, out_.size() - written_,
                                MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent > 0) written_ += static_cast<std::size_t>(sent);
    else if (errno == EAGAIN || errno == EWOULDBLOCK) break;
    else if (errno != EINTR) return close();
  }
  if (!has_more_to_write()) {
    out_.clear();
    written_ = 0;
  }
}

void framed_connection::receive() {
  in_.erase(in_.begin(), in_.begin() + static_cast<std::ptrdiff_t>(read_));
  read_ = 0;
  std::array<std::byte, 65'536> some;
  while (is_open()) {
    const ssize_t got = ::recv(socket(), some.data(), some.size(), MSG_DONTWAIT);
    if (got > 0) in_.insert(in_.end(), some.begin(), some.begin() + got);
    else if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) break;
    else if (got == 0 || errno != EINTR) return close();
    if (got < static_cast<ssize_t>(some.size())) break;
    if (in_.size() > 2 * max_bytes) return close();  // no valid peer sends this much
  }
}

std::span<const std::byte> framed_connection::next() {
  const std::size_t left = in_.size() - read_;
  if (left < 4) return {};
  std::size_t size = 0;
  for (std::size_t i = 0; i < 4; ++i) size |= std::to_integer<std::size_t>(in_[read_ + i]) << 8 * i;
  if (size == 0 || size > max_bytes) {
    close();
    return {};
  }
  if (left < 4 + size) return {};
  read_ += 4 + size;
  return std::span{in_}.subspan(read_ - size, size);
}

}  // namespace coppice::store
