// SPDX-License-Identifier: BSD-3-Clause
// The transport of TCP sockets in real time. It uses the wire's `listener` and `dialler`.
#include <coppice/runtime/tcp/asio_network_private.hpp>

#include <coppice/actors/detail/delivery.hpp>
#include <coppice/runtime/wire/dialler_private.hpp>
#include <coppice/runtime/wire/listener_private.hpp>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <future>
#include <map>
#include <system_error>
#include <thread>
#include <utility>

namespace coppice::tcp {

namespace {

namespace asio = boost::asio;
using std::chrono::milliseconds;

/// How many of `limit` descriptors are left to the rest of the node.
rlim_t descriptor_reserve(rlim_t limit) { return std::min<rlim_t>(limit / 4, 2'048); }

/// The kernel assigns the lowest free number, so all lower ones are in use. The soft limit is
/// raised only when connections need it, because a program may rely on it for `select`.
bool is_reserved_descriptor(int descriptor) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  const auto is_reserved = [number = static_cast<rlim_t>(descriptor)](rlim_t of) {
    return number >= of - descriptor_reserve(of);
  };
  if (!is_reserved(limit.rlim_cur)) return false;
  limit.rlim_cur = std::min(2 * limit.rlim_cur, limit.rlim_max);
  return ::setrlimit(RLIMIT_NOFILE, &limit) != 0 || is_reserved(limit.rlim_cur);
}

/// Each lookup needs a descriptor too, so together they get at most half of the reserve.
wire::lookup_queue::limits lookup_limits() {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const std::size_t all = std::clamp<rlim_t>(descriptor_reserve(limit.rlim_cur) / 2, 16, 128);
  return {.answered = all, .unknown = all * 3 / 4, .unanswered = all / 2};
}

/// Alternates between IPv6 and IPv4, so that a broken family does not use up the dial's time. The
/// resolver's order holds within each family.
void interleave_families(std::vector<wire::socket_address>& addresses) {
  for (auto at = addresses.begin(); at != addresses.end(); ++at) {
    const auto other = std::find_if(at, addresses.end(), [at](const wire::socket_address& x) {
      return x.family() != at->family();
    });
    if (other == addresses.end()) return;
    std::rotate(at + 1, other, other + 1);
  }
}

wire::dial_options options_for_any_server(const resolver& resolve) {
  wire::dial_options options{
      .lookups = lookup_limits(), .queues_lookups = true, .max_addresses = 32};
  options.resolve = [ask = resolve ? resolve : options.resolve](const wire::place& where) {
    auto found = ask(where);
    if (found) interleave_families(*found);
    return found;
  };
  options.admit = [](int descriptor) -> result<void> {
    if (!is_reserved_descriptor(descriptor)) return {};
    return error{errc::limit,
                 "too few file descriptors are left; raise `ulimit -Hn` or LimitNOFILE"};
  };
  return options;
}

class asio_transport final : public transport {
 public:
  asio_transport(asio::io_context& io, int descriptor, std::string peer)
      : stream_(io), peer_(std::move(peer)) {
    boost::system::error_code failed;
    stream_.assign(descriptor, failed);
    if (failed) ::close(descriptor);  // the first read fails
    set(IPPROTO_TCP, TCP_NODELAY, 1);
    // Otherwise the kernel takes megabytes for a stalled peer, which no limit of ours counts.
    set(IPPROTO_TCP, TCP_NOTSENT_LOWAT, 128 * 1'024);
    // Without an idle timeout, only these find a peer that has vanished. They also keep a quiet
    // connection in the tables of load balancers, which drop it after a few minutes.
    set(SOL_SOCKET, SO_KEEPALIVE, 1);
    set(IPPROTO_TCP, TCP_KEEPIDLE, 60);
    set(IPPROTO_TCP, TCP_KEEPINTVL, 15);
    set(IPPROTO_TCP, TCP_KEEPCNT, 8);
  }

  status read(std::string& to) override {
    std::array<char, std::size_t{64} * 1024> buffer;
    const ssize_t count = ::recv(stream_.native_handle(), buffer.data(), buffer.size(), 0);
    if (count < 0) return status_after_error();
    to.append(buffer.data(), static_cast<std::size_t>(count));
    return count > 0 ? status::open : status::ended;
  }
  status write(std::string_view& bytes) override {
    if (bytes.empty()) return status::open;
    const ssize_t count = ::send(stream_.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (count < 0) return status_after_error();
    bytes.remove_prefix(static_cast<std::size_t>(count));
    return status::open;
  }
  void wait(direction of, std::shared_ptr<waiter> who) override {
    stream_.async_wait(of == direction::input ? stream::wait_read : stream::wait_write,
                       [of, to = std::move(who)](const boost::system::error_code& failed) {
                         if (failed != asio::error::operation_aborted) to->on_ready(of);
                       });
  }
  void finish() override { ::shutdown(stream_.native_handle(), SHUT_WR); }
  void reset_on_close() override { set(SOL_SOCKET, SO_LINGER, linger{1, 0}); }
  bool is_delivered() override {
    int unacknowledged = 0;
    return ::ioctl(stream_.native_handle(), TIOCOUTQ, &unacknowledged) != 0 || unacknowledged == 0;
  }
  std::string peer_address() const override { return peer_; }
  std::string failure() const override { return std::generic_category().message(error_); }
  bool uses_reserved_descriptor() override {
    return is_reserved_descriptor(stream_.native_handle());
  }

 private:
  using stream = asio::posix::basic_stream_descriptor<asio::io_context::executor_type>;

  template <class T>
  void set(int level, int option, T value) {
    ::setsockopt(stream_.native_handle(), level, option, &value, sizeof value);
  }
  status status_after_error() {
    if (errno == EAGAIN || errno == EINTR) return status::open;
    error_ = errno;
    return status::failed;
  }

  stream stream_;
  const std::string peer_;
  int error_ = 0;
};

class asio_port final : public network::port {
 public:
  asio_port(asio::io_context& io, std::shared_ptr<wire::listener> opened)
      : io_(io), listener_(std::move(opened)) {
    asio::post(io_, [accepting = listener_] { accepting->run(); });
  }
  /// Waits until the address is free, so that a restarted listener can bind it.
  ~asio_port() override {
    std::promise<void> closing;
    const std::future<void> closed = closing.get_future();
    asio::post(io_, [&io = io_, old = std::move(listener_), done = std::move(closing)]() mutable {
      old->close();
      asio::post(io, [old] {});  // handlers that are already queued still refer to it
      done.set_value();
    });
    closed.wait_for(std::chrono::seconds{5});
  }
  std::string address() const override { return listener_->address(); }

 private:
  asio::io_context& io_;
  std::shared_ptr<wire::listener> listener_;
};

class asio_network final : public network {
 public:
  asio_network(detail::core& home, const resolver& resolve)
      : dialler_(io_, dial_events(), options_for_any_server(resolve)),
        thread_([this, &home] { run(home); }) {}
  ~asio_network() override { asio_network::stop(); }

  result<std::unique_ptr<port>> listen(const std::string& address, port_events to) override {
    const auto accepted = [this, admit = to.accepted](int descriptor, std::string peer) {
      admit(std::make_unique<asio_transport>(io_, descriptor, std::move(peer)));
    };
    auto opened = std::make_shared<wire::listener>(io_, wire::listener::events{accepted, to.warn});
    if (auto bound = opened->open(address); !bound) return bound.error();
    return std::unique_ptr<port>{std::make_unique<asio_port>(io_, std::move(opened))};
  }
  void dial(const std::string& address, milliseconds timeout, dial_handler then) override {
    asio::post(io_, [this, address, timeout, then] {
      const std::string id = std::to_string(++last_dial_);
      dials_.emplace(id, then);
      if (dialler_.idle()) watch_dials();
      dialler_.dial(id, address, timeout);
    });
  }
  void stop() override {
    io_.stop();
    if (thread_.joinable()) thread_.join();
  }

 private:
  void run(detail::core& home) {
    constexpr int batch = 64;
    ::pthread_setname_np(::pthread_self(), "coppice-tcp");
    const auto keeps_running = asio::make_work_guard(io_);
    detail::delivery woken{home};  // gives a batch of actors to the workers at once
    while (!io_.stopped()) {
      woken.begin();
      io_.run_one();
      for (int i = 1; i < batch && io_.poll_one() > 0;) ++i;
      woken.end(false);
    }
  }
  void watch_dials() {
    dial_timer_.expires_after(milliseconds{20});
    dial_timer_.async_wait([this](const boost::system::error_code& cancelled) {
      if (cancelled) return;
      dialler_.time(wire::dialler::clock::now());
      if (!dialler_.idle()) watch_dials();
    });
  }
  wire::dialler::events dial_events() {
    return {[this](int descriptor, const std::string& id, std::string peer) {
              dials_.extract(id).mapped()(std::unique_ptr<transport>{
                  std::make_unique<asio_transport>(io_, descriptor, std::move(peer))});
            },
            [this](const std::string& id, bool, const std::string& why) {
              dials_.extract(id).mapped()(error{errc::unreachable, why});
            }};
  }

  asio::io_context io_{1};
  wire::dialler dialler_;
  asio::steady_timer dial_timer_{io_};
  std::map<std::string, dial_handler> dials_;
  std::uint64_t last_dial_ = 0;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<network> make_asio_network(detail::core& home, const resolver& resolve) {
  return std::make_unique<asio_network>(home, resolve);
}

}  // namespace coppice::tcp
