// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/testing/tcp.hpp>

#include <coppice/runtime/tcp/memory_network_private.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>

#include <deque>
#include <limits>
#include <utility>

namespace coppice::testing {

namespace {

tcp::memory_network& memory_network_of(system& home) {
  coppice::detail::core& inside = coppice::detail::core_of(home);
  if (!inside.has_virtual_time() || inside.stop_deadline != 0)
    throw bad_result{error{errc::invalid,
                           "a TCP peer in memory needs the running system of an "
                           "executor or a simulation"}};
  return static_cast<tcp::memory_network&>(coppice::detail::socket_registry::of(inside).network());
}

}  // namespace

class tcp_peer::endpoint final : public tcp::transport::waiter,
                                 public std::enable_shared_from_this<endpoint> {
 public:
  /// `link` is null if the connection was refused.
  endpoint(std::unique_ptr<tcp::transport> link, const tcp_peer_options& o)
      : frames{o.length_bytes, o.delimiter, std::numeric_limits<std::uint32_t>::max()},
        is_closed(!link),
        transport(std::move(link)) {}

  void on_ready(tcp::direction) override { exchange_bytes(); }
  void exchange_bytes() {
    using enum tcp::transport::status;
    if (!transport) return;
    std::string_view rest = unsent.view();
    if (transport->write(rest) != open) rest = {};
    unsent.consume(unsent.size() - rest.size());
    if (!unsent.empty()) transport->wait(tcp::direction::output, shared_from_this());
    else if (is_finishing) transport->finish();
    if (!is_reading) return;
    transport->read(received.input());
    is_closed = transport->read(received.input()) != open;  // the end follows the last bytes
    if (!is_closed) transport->wait(tcp::direction::input, shared_from_this());
  }

  const tcp::framing frames;
  tcp::frame_decoder received;
  tcp::byte_queue unsent;
  bool is_closed, is_reading = true, is_finishing = false;
  std::unique_ptr<tcp::transport> transport;
};

tcp_peer::tcp_peer(system& home, const tcp_peer_options& options) {
  auto link = memory_network_of(home).connect(options.address, options.name);
  end_ = std::make_shared<endpoint>(link ? std::move(*link) : nullptr, options);
  end_->exchange_bytes();
}

tcp_peer::tcp_peer(std::shared_ptr<endpoint> end) noexcept : end_(std::move(end)) {
  end_->exchange_bytes();
}

tcp_peer::tcp_peer(tcp_peer&&) noexcept = default;

tcp_peer& tcp_peer::operator=(tcp_peer&& other) noexcept {
  tcp_peer old{std::move(other)};
  end_.swap(old.end_);
  return *this;
}

tcp_peer::~tcp_peer() {
  if (end_) end_->transport.reset();
}

void tcp_peer::write(std::string_view bytes) {
  if (const char* const why = end_->frames.refusal_of(bytes))
    throw bad_result{error{errc::invalid, std::string{"the frame cannot be sent: "} + why}};
  end_->frames.append_frame(end_->unsent.back(), bytes);
  end_->exchange_bytes();
}

void tcp_peer::write_raw(std::string_view bytes) {
  end_->unsent.back() += bytes;
  end_->exchange_bytes();
}

std::vector<std::string> tcp_peer::read() {
  end_->exchange_bytes();
  std::vector<std::string> all;
  for (std::string payload;
       end_->received.next(end_->frames, payload) == tcp::frame_decoder::outcome::complete;)
    all.push_back(payload);
  return all;
}

void tcp_peer::set_reading(bool on) {
  end_->is_reading = on;
  end_->exchange_bytes();
}

void tcp_peer::half_close() {
  end_->is_finishing = true;
  end_->exchange_bytes();
}

void tcp_peer::reset() {
  if (end_->transport) end_->transport->reset_on_close();
  end_->transport.reset();
  end_->is_closed = true;
}

bool tcp_peer::is_closed() const {
  end_->exchange_bytes();
  return end_->is_closed;
}

struct tcp_server::state {
  std::deque<tcp_peer> backlog;
  std::unique_ptr<tcp::network::port> port;
};

tcp_server::tcp_server(system& home, const tcp_peer_options& options)
    : state_(std::make_unique<state>()) {
  const auto accepted = [this, options](std::unique_ptr<tcp::transport> link) {
    state_->backlog.push_back(
        tcp_peer{std::make_shared<tcp_peer::endpoint>(std::move(link), options)});
  };
  state_->port = memory_network_of(home).listen(options.address, {accepted, {}}).value();
}

tcp_server::~tcp_server() = default;

std::optional<tcp_peer> tcp_server::accept() {
  if (state_->backlog.empty()) return std::nullopt;
  std::optional<tcp_peer> oldest{std::move(state_->backlog.front())};
  state_->backlog.pop_front();
  return oldest;
}

void set_draining(system& home, bool on) {
  coppice::detail::drain_board::of(coppice::detail::core_of(home)).set_draining(on);
}

}  // namespace coppice::testing
