// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/listener_private.hpp>

#include <netinet/in.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <limits>
#include <set>
#include <system_error>
#include <tuple>
#include <utility>

namespace coppice::wire {

namespace {

/// Then the other descriptors get their turn.
constexpr int accepted_at_once = 16;
/// Out of descriptors or memory: the connection stays in the queue, so waiting for it to become
/// acceptable would not wait at all.
constexpr std::chrono::milliseconds out_of_descriptors{100};

std::string words(int code) { return std::generic_category().message(code); }

/// The port has the same place in an address of IPv4 and of IPv6.
in_port_t& port_of(socket_address& of) { return reinterpret_cast<sockaddr_in&>(of.bytes).sin_port; }

/// True if `where` was left by a process that has ended.
bool abandoned(const std::string& path, const socket_address& where) {
  struct stat about {};
  if (::lstat(path.c_str(), &about) != 0 || !S_ISSOCK(about.st_mode)) return false;
  const int probe = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (probe < 0) return false;
  const bool refused = ::connect(probe, where.get(), where.length) != 0 && errno == ECONNREFUSED;
  ::close(probe);
  return refused;
}

}  // namespace

listener::listener(boost::asio::io_context& io, events to)
    : io_(io), to_(std::move(to)), rest_(io) {}

result<void> listener::open(const std::string& address) {
  const auto where = parse_place(address);
  if (!where) return where.error();
  path_ = where->path;
  const auto found = look_up(*where, false);
  if (!found) return found.error();
  return open(address, *found);
}

result<void> listener::open(const std::string& address, const std::vector<socket_address>& found) {
  std::set<std::string> tried;
  int code = 0;
  for (socket_address each : found) {
    if (!tried.insert(to_string(each)).second) continue;
    if (!all_.empty()) {
      socket_address first = own_address(all_.front().socket.native_handle());
      port_of(each) = port_of(first);
    }
    code = bind_to(each);
    // A name may have addresses that this machine lacks, such as ::1 without IPv6.
    if (code == 0 || code == EADDRNOTAVAIL || code == EAFNOSUPPORT) continue;
    all_.clear();
    break;
  }
  if (all_.empty())
    return error{errc::failed, "Cannot listen at " + address, {}, make_cause(words(code))};
  struct stat about {};
  if (!path_.empty() && ::stat(path_.c_str(), &about) == 0) inode_ = about.st_ino;
  address_ = path_.empty() ? to_string(own_address(all_.front().socket.native_handle())) : address;
  return {};
}

int listener::bind_to(const socket_address& where) {
  const int descriptor = ::socket(where.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return errno;
  all_.push_back({{io_, descriptor}});
  if (where.family() == AF_UNIX) {
    // Before it is bound, this is the mode that the file will have.
    ::fchmod(descriptor, 0600);
    if (abandoned(path_, where)) ::unlink(path_.c_str());
  } else {
    const int yes = 1;
    ::setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  }
  if (::bind(descriptor, where.get(), where.length) == 0 && ::listen(descriptor, SOMAXCONN) == 0)
    return 0;
  const int code = errno;
  all_.pop_back();
  return code;
}

void listener::run() {
  for (endpoint& each : all_) wait(each);
}

/// The endpoints stay, because a handler may be using one.
void listener::close() noexcept {
  if (all_.empty() || !all_.front().socket.is_open()) return;
  boost::system::error_code ignored;
  for (endpoint& each : all_) std::ignore = each.socket.close(ignored);
  rest_.cancel();
  // Another process may have taken the place meanwhile.
  struct stat about {};
  if (!path_.empty() && ::stat(path_.c_str(), &about) == 0 && about.st_ino == inode_)
    ::unlink(path_.c_str());
}

void listener::wait(endpoint& at) {
  if (!at.socket.is_open() || std::exchange(at.is_waiting, true)) return;
  at.socket.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                       [this, &at](const boost::system::error_code& failed) {
                         if (failed) return;
                         at.is_waiting = false;
                         accept_some(at);
                       });
}

int listener::accept_one(endpoint& at) {
  socket_address from;
  from.length = sizeof from.bytes;
  const int descriptor =
      ::accept4(at.socket.native_handle(), from.get(), &from.length, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (descriptor < 0) return errno;
  reported_ = false;
  to_.accepted(descriptor, path_.empty() ? to_string(from) : address_);
  return 0;
}

/// A socket that is bound to a missing device gets no further SYN, but completes the handshakes
/// that have begun. Linux allows that without privileges since 5.7.
void listener::refuse_new() {
  constexpr int missing_device = std::numeric_limits<int>::max();
  bool is_refusing = true;
  for (endpoint& each : all_) {
    is_refusing = ::setsockopt(each.socket.native_handle(), SOL_SOCKET, SO_BINDTOIFINDEX,
                               &missing_device, sizeof missing_device) == 0 &&
                  is_refusing;
    for (int left = SOMAXCONN; left > 0 && each.socket.is_open() && accept_one(each) == 0;) --left;
  }
  if (!is_refusing) close();
}

void listener::accept_some(endpoint& at) {
  for (int i = 0; i < accepted_at_once && at.socket.is_open(); ++i) {
    if (to_.may_accept && !to_.may_accept()) return;
    const int code = accept_one(at);
    if (code == EAGAIN || code == EWOULDBLOCK) break;
    if (code == EMFILE || code == ENFILE || code == ENOBUFS || code == ENOMEM)
      return back_off(code);
    // Anything else is about one connection, which has ended before it was taken.
  }
  wait(at);
}

void listener::back_off(int code) {
  if (!std::exchange(reported_, true))
    to_.report("No connections can be accepted at " + address_ + ": " + words(code) +
               "; trying again every 100 ms");
  rest_.expires_after(out_of_descriptors);
  rest_.async_wait([this](const boost::system::error_code& failed) {
    if (!failed) run();
  });
}

}  // namespace coppice::wire
