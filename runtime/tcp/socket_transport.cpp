// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket_transport_private.hpp>

#include <coppice/actors/detail/assert.hpp>
#include <coppice/runtime/tcp/descriptor_reserve_private.hpp>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

namespace coppice::tcp {

namespace {

template <class T>
bool set_socket_option(const unique_fd& socket, int level, int option, T value) {
  return ::setsockopt(socket.get(), level, option, &value, sizeof value) == 0;
}

}  // namespace

socket_transport::socket_transport(unique_fd socket, std::string peer, detail::io_poller* poller,
                                   std::size_t read_bytes)
    : socket_(std::move(socket)),
      peer_(std::move(peer)),
      read_bytes_(std::min(read_bytes, max_read_bytes)),
      is_tcp_(set_socket_option(socket_, IPPROTO_TCP, TCP_NODELAY, 1)) {
  // Otherwise the kernel takes up to 4 MiB for a stalled peer. That memory counts towards a
  // cgroup's limit, but no limit of ours counts it.
  set_socket_option(socket_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, 128 * 1'024);
  if (poller) error_ = source_.emplace(*poller, socket_.get()).failure();
}

void socket_transport::widen_send_buffer() {
  constexpr int system_default = 0;
  set_socket_option(socket_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, system_default);
}

void socket_transport::acknowledge_input() {
  set_socket_option(socket_, IPPROTO_TCP, TCP_QUICKACK, 1);
}

/// Linux enlarges the buffer while the input is read quickly, up to many MiB, and the peer fills it
/// when reading pauses. A fixed size would slow down every distant peer.
void socket_transport::check_receive_buffer() {
  constexpr int small_bytes = 256 * 1024;
  int size = 0;
  socklen_t length = sizeof size;
  ::getsockopt(socket_.get(), SOL_SOCKET, SO_RCVBUF, &size, &length);
  has_large_receive_buffer_ = size > small_bytes;
}

/// Without an idle timeout, only the probes find a peer that has vanished. They also keep a quiet
/// connection in the tables of load balancers, which drop it after a few minutes.
void socket_transport::keep_alive() {
  set_socket_option(socket_, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_socket_option(socket_, IPPROTO_TCP, TCP_KEEPIDLE, 60);
  set_socket_option(socket_, IPPROTO_TCP, TCP_KEEPINTVL, 15);
  set_socket_option(socket_, IPPROTO_TCP, TCP_KEEPCNT, 81);  // so it survives 20 minutes
}

transport::status socket_transport::receive(std::span<char>& into, int flags) {
  const std::span<char> room = std::exchange(into, {});
  if (source_ && source_->failure() != 0) return status::failed;
  const std::uint64_t changes = source_ ? source_->changes(direction::input) : 0;
  const ssize_t count = ::recv(socket_.get(), room.data(), room.size(), flags);
  if (count < 0) return status_after_error(direction::input, changes);
  into = room.first(static_cast<std::size_t>(count));
  // This saves the call that would fail with EAGAIN. A Unix socket also stops at ancillary data.
  if (source_ && into.size() < room.size() && is_tcp_ && !source_->has_short_reads())
    source_->on_exhausted(direction::input, changes);
  return count > 0 ? status::open : status::ended;
}

transport::status socket_transport::read(std::string& to) {
  std::array<char, max_read_bytes> buffer;
  std::span<char> got{buffer.data(), read_bytes_};
  const status outcome = receive(got, 0);
  to.append(buffer.data(), got.size());
  const std::uint64_t before = std::exchange(received_bytes_, received_bytes_ + got.size());
  if (received_bytes_ / max_read_bytes != before / max_read_bytes && !has_large_receive_buffer_)
    check_receive_buffer();
  return outcome;
}

transport::status socket_transport::peek(std::optional<char>& first) {
  char byte = 0;
  std::span<char> got{&byte, 1};
  const status outcome = receive(got, MSG_PEEK);
  if (!got.empty()) first = byte;
  return outcome;
}

transport::status socket_transport::write(std::string_view& bytes) {
  if (bytes.empty()) return status::open;
  if (source_ && source_->failure() != 0) return status::failed;
  const std::uint64_t changes = source_ ? source_->changes(direction::output) : 0;
  const ssize_t count = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (count < 0) return status_after_error(direction::output, changes);
  bytes.remove_prefix(static_cast<std::size_t>(count));
  written_bytes_ += static_cast<std::uint64_t>(count);
  return status::open;
}

transport::status socket_transport::status_after_error(direction of, std::uint64_t changes) {
  const int code = errno;
  if (code == EAGAIN && source_) source_->on_exhausted(of, changes);
  if (code == EAGAIN || code == EINTR) return status::open;
  error_ = code;
  return status::failed;
}

void socket_transport::wait(direction of, std::shared_ptr<waiter> who) {
  detail::require(source_.has_value(), "a socket without a poller cannot wait");
  source_->wait(of, std::move(who));
}

void socket_transport::wait_for_handler(std::shared_ptr<waiter> who) {
  detail::require(source_.has_value(), "a socket without a poller cannot wait");
  source_->poller().post_after_job({std::move(who), direction::output});
}

void socket_transport::finish() { ::shutdown(socket_.get(), SHUT_WR); }

void socket_transport::reset_on_close() {
  set_socket_option(socket_, SOL_SOCKET, SO_LINGER, linger{1, 0});
}

std::string socket_transport::failure() const { return std::generic_category().message(error_); }

bool socket_transport::uses_reserved_descriptor() {
  return is_reserved_descriptor(socket_.get(), reserve::whole);
}

void socket_transport::set_costly(bool is_costly) {
  if (source_) source_->set_costly(is_costly);
}

bool socket_transport::has_peer_closed() const noexcept {
  pollfd watched{socket_.get(), POLLRDHUP, 0};
  return ::poll(&watched, 1, 0) > 0;
}

std::size_t socket_transport::unread_bytes() const noexcept {
  int bytes = 0;
  return ::ioctl(socket_.get(), FIONREAD, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
}

std::uint64_t socket_transport::unacknowledged_bytes() const noexcept {
  int bytes = 0;
  return ::ioctl(socket_.get(), TIOCOUTQ, &bytes) == 0 ? static_cast<std::uint64_t>(bytes) : 0;
}

}  // namespace coppice::tcp
