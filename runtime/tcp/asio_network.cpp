// SPDX-License-Identifier: BSD-3-Clause
// The network of TCP sockets in real time. It uses the wire's `listener` and `dialler`.
#include <coppice/runtime/tcp/asio_network_private.hpp>

#include <coppice/runtime/tcp/descriptor_reserve_private.hpp>
#include <coppice/runtime/tcp/network_thread_private.hpp>
#include <coppice/runtime/tcp/socket_transport_private.hpp>
#include <coppice/runtime/wire/dialler_private.hpp>
#include <coppice/runtime/wire/listener_private.hpp>

#include <boost/asio/post.hpp>

#include <sys/resource.h>

#include <algorithm>
#include <future>
#include <map>
#include <utility>

namespace coppice::tcp {

namespace {

namespace asio = boost::asio;
using std::chrono::milliseconds;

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
    if (!is_reserved_descriptor(descriptor, reserve::quarter)) return {};
    return error{errc::limit,
                 "too few file descriptors are left; raise `ulimit -Hn` or LimitNOFILE"};
  };
  return options;
}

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
  asio_network(std::shared_ptr<network_thread> thread, const resolver& resolve)
      : thread_(std::move(thread)), dialler_(io_, dial_events(), options_for_any_server(resolve)) {}
  ~asio_network() override { asio_network::stop(); }

  result<std::unique_ptr<port>> listen(const std::string& address, port_events to) override {
    const auto accepted = [this, admit = to.accepted](int descriptor, std::string peer) {
      admit(adopt(descriptor, std::move(peer)));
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
  void stop() override { thread_->stop(); }

 private:
  std::unique_ptr<transport> adopt(int descriptor, std::string peer) {
    auto link = std::make_unique<socket_transport>(unique_fd{descriptor}, std::move(peer),
                                                   &thread_->poller());
    link->keep_alive();
    return link;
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
              dials_.extract(id).mapped()(adopt(descriptor, std::move(peer)));
            },
            [this](const std::string& id, bool, const std::string& why) {
              dials_.extract(id).mapped()(error{errc::unreachable, why});
            }};
  }

  const std::shared_ptr<network_thread> thread_;
  asio::io_context& io_ = thread_->io();
  wire::dialler dialler_;
  asio::steady_timer dial_timer_{io_};
  std::map<std::string, dial_handler> dials_;
  std::uint64_t last_dial_ = 0;
};

}  // namespace

std::unique_ptr<network> make_asio_network(std::shared_ptr<network_thread> thread,
                                           const resolver& resolve) {
  return std::make_unique<asio_network>(std::move(thread), resolve);
}

}  // namespace coppice::tcp
