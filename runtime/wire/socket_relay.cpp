// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/socket_relay_private.hpp>

#include <coppice/runtime/wire/frame.hpp>

#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/write.hpp>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

namespace coppice::wire {

namespace {

std::array<std::byte, ticket_frame_bytes> ticket_frame(const relay_ticket& ticket) {
  std::array<std::byte, ticket_frame_bytes> frame{};
  write_header(frame.data(), frame_kind::ticket, ticket.size());
  std::ranges::copy(ticket, frame.begin() + frame_header);
  return frame;
}

}  // namespace

std::optional<relay_ticket> read_ticket(std::span<const std::byte> bytes) noexcept {
  if (bytes.size() < ticket_frame_bytes) return std::nullopt;
  relay_ticket ticket{};
  std::ranges::copy(bytes.subspan(frame_header, ticket.size()), ticket.begin());
  if (!std::ranges::equal(ticket_frame(ticket), bytes.first(ticket_frame_bytes)))
    return std::nullopt;
  return ticket;
}

/// Two sockets, of which the first was accepted.
class socket_relay::splice : public std::enable_shared_from_this<splice> {
 public:
  splice(boost::asio::io_context& io, int accepted, std::span<const std::byte> unsent,
         std::chrono::milliseconds idle_limit)
      : ends_{end{socket{io}}, end{socket{io}}}, idle_limit_(idle_limit), unsent_(unsent.size()) {
    ends_[0].input.resize(std::max(ends_[0].input.size(), unsent.size()));
    std::ranges::copy(unsent, ends_[0].input.begin());
    adopt(0, accepted);
  }

  void start(int dialled) {
    adopt(1, dialled);
    if (is_closed_) return close();
    write(0, unsent_);
    read(1);
  }
  void close() noexcept {
    is_closed_ = true;
    boost::system::error_code ignored;
    for (end& each : ends_) each.stream.close(ignored);
  }
  bool is_over(clock::time_point now) const noexcept {
    return is_closed_ || now - last_read_ >= idle_limit_;
  }

 private:
  using socket = boost::asio::generic::stream_protocol::socket;
  struct end {
    socket stream;
    std::vector<std::byte> input = std::vector<std::byte>(std::size_t{64} * 1024);
    bool has_finished = false;
  };

  void adopt(std::size_t side, int descriptor) {
    const int yes = 1;  // fails for a Unix socket, which has no delay
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    boost::system::error_code failure;
    ends_[side].stream.assign({AF_UNSPEC, 0}, descriptor, failure);
    if (!failure) return;
    ::close(descriptor);
    is_closed_ = true;
  }
  // NOLINTBEGIN(misc-no-recursion): each call only starts an operation
  void read(std::size_t from) {
    ends_[from].stream.async_read_some(
        boost::asio::buffer(ends_[from].input),
        [this, from, self = shared_from_this()](boost::system::error_code failure, std::size_t n) {
          last_read_ = clock::now();
          if (!failure) write(from, n);
          else if (failure == boost::asio::error::eof) finish(from);
          else close();
        });
  }
  void write(std::size_t from, std::size_t bytes) {
    boost::asio::async_write(
        ends_[1 - from].stream, boost::asio::buffer(ends_[from].input, bytes),
        [this, from, self = shared_from_this()](boost::system::error_code failure, std::size_t) {
          if (failure) close();
          else read(from);
        });
  }
  // NOLINTEND(misc-no-recursion)
  /// The other direction stays open, so that its last bytes still arrive.
  void finish(std::size_t from) {
    ends_[from].has_finished = true;
    boost::system::error_code failure;
    ends_[1 - from].stream.shutdown(socket::shutdown_send, failure);
    if (failure || ends_[1 - from].has_finished) close();
  }

  std::array<end, 2> ends_;
  const std::chrono::milliseconds idle_limit_;
  const std::size_t unsent_;
  clock::time_point last_read_ = clock::now();
  bool is_closed_ = false;
};

socket_relay::socket_relay(boost::asio::io_context& io, std::chrono::milliseconds connect_deadline,
                           events to)
    : io_(io),
      connect_deadline_(connect_deadline),
      to_(std::move(to)),
      dialler_(io, {[this](int socket, const std::string& id, const std::string&) {
                      end_dial(id, socket, {});
                    },
                    [this](const std::string& id, bool, const std::string& why) {
                      end_dial(id, -1, why);
                    }}) {}

socket_relay::~socket_relay() = default;

void socket_relay::connect(const std::string& address, dial_end then) {
  const std::string id = std::to_string(++last_dial_);
  dials_.emplace(id, std::move(then));
  dialler_.dial(id, address, connect_deadline_);
}

void socket_relay::end_dial(const std::string& id, int socket, const std::string& why) {
  dials_.extract(id).mapped()(socket, why);
}

void socket_relay::dial(relayed_dial request) {
  const std::string address = request.address;
  connect(address, [this, request = std::move(request)](int socket, const std::string& why) {
    if (socket < 0) return to_.failed(request, why);
    const auto frame = ticket_frame(request.ticket);
    if (std::cmp_not_equal(::send(socket, frame.data(), frame.size(), MSG_NOSIGNAL | MSG_DONTWAIT),
                           frame.size())) {
      ::close(socket);
      return to_.failed(request, "the connection accepts no data");
    }
    link_info info;
    info.address = request.address;
    info.outgoing = true;
    info.dialled = request.peer;
    info.relay = request.relay;
    to_.connected(socket, std::move(info));
  });
}

void socket_relay::pass_on(int socket, std::span<const std::byte> unsent,
                           const relay_target& target) {
  const auto both = std::make_shared<splice>(io_, socket, unsent, target.idle_limit);
  splices_.push_back(both);
  connect(target.address, [both](int dialled, const std::string&) {
    if (dialled < 0) both->close();
    else both->start(dialled);
  });
}

void socket_relay::time(clock::time_point now) {
  dialler_.time(now);
  for (const auto& each : splices_)
    if (each->is_over(now)) each->close();
  std::erase_if(splices_, [now](const auto& each) { return each->is_over(now); });
}

void socket_relay::stop(const std::string& why) {
  dialler_.stop(why);
  for (const auto& each : std::exchange(splices_, {})) each->close();
}

}  // namespace coppice::wire
