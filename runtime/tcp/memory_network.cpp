// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/memory_network_private.hpp>

#include <coppice/runtime/wire/address_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::tcp {

namespace {

/// One direction of a connection.
struct memory_pipe {
  static constexpr std::size_t capacity = std::size_t{64} * 1024;

  void wake() {
    if (on_readable && (!bytes.empty() || is_finished)) std::exchange(on_readable, nullptr)();
    if (on_writable && (bytes.size() < capacity || is_abandoned))
      std::exchange(on_writable, nullptr)();
  }

  std::string bytes;
  std::uint64_t read_bytes = 0;
  bool is_finished = false, is_reset = false;  ///< by the writer
  bool is_abandoned = false;  ///< by the reader
  std::function<void()> on_readable, on_writable;
};

class memory_transport final : public transport {
 public:
  memory_transport(const memory_network::poster& post, std::shared_ptr<memory_pipe> in,
                   std::shared_ptr<memory_pipe> out, std::string address, std::string name)
      : post_(post),
        in_(std::move(in)),
        out_(std::move(out)),
        address_(std::move(address)),
        name_(std::move(name)) {}
  ~memory_transport() override {
    in_->on_readable = out_->on_writable = nullptr;
    in_->is_abandoned = true;
    in_->wake();
    memory_transport::finish();
  }

  status read(std::string& to) override {
    if (in_->bytes.empty() && in_->is_finished)
      return in_->is_reset ? status::failed : status::ended;
    in_->read_bytes += in_->bytes.size();
    to += std::exchange(in_->bytes, {});
    in_->wake();
    return status::open;
  }
  status write(std::string_view& bytes) override {
    if (out_->is_abandoned) return status::failed;
    const std::size_t count = std::min(bytes.size(), memory_pipe::capacity - out_->bytes.size());
    out_->bytes += bytes.substr(0, count);
    bytes.remove_prefix(count);
    out_->wake();
    return status::open;
  }
  void wait(direction of, std::shared_ptr<waiter> who) override {
    (of == direction::input ? in_->on_readable : out_->on_writable) = [this, of, who] {
      post_([of, who] { who->on_ready(of); });
    };
    (of == direction::input ? in_ : out_)->wake();
  }
  void finish() override {
    out_->is_finished = true;
    out_->wake();
  }
  void reset_on_close() override { out_->is_reset = true; }
  bool is_delivered() override { return out_->bytes.empty(); }
  std::uint64_t acknowledged_bytes() const noexcept override { return out_->read_bytes; }
  std::string peer_address() const override { return address_; }
  std::string peer_name() const override { return name_; }
  std::string failure() const override { return "Connection reset by peer"; }

 private:
  const memory_network::poster& post_;
  const std::shared_ptr<memory_pipe> in_, out_;
  const std::string address_, name_;
};

struct memory_port final : network::port {
  std::string address() const override { return bound; }

  std::string bound;
  std::shared_ptr<network::port_events> events;
};

std::string port_in(const std::string& address) { return address.substr(address.rfind(':') + 1); }

}  // namespace

result<std::unique_ptr<network::port>> memory_network::listen(const std::string& address,
                                                              port_events to) {
  if (const auto valid = wire::parse_place(address); !valid) return valid.error();
  auto opened = std::make_unique<memory_port>();
  opened->bound = address;
  if (port_in(address) == "0")
    opened->bound.replace(address.size() - 1, 1, std::to_string(++last_port_));
  std::weak_ptr<port_events>& entry = ports_[port_in(opened->bound)];
  if (!entry.expired())
    return error{errc::failed, "Cannot listen at " + address + ": Address already in use"};
  entry = opened->events = std::make_shared<port_events>(std::move(to));
  return std::unique_ptr<port>{std::move(opened)};
}

void memory_network::dial(const std::string& address, std::chrono::milliseconds,
                          dial_handler then) {
  post_([this, address, then] { then(connect(address, {})); });
}

result<std::unique_ptr<transport>> memory_network::connect(const std::string& address,
                                                           const std::string& name) {
  const std::shared_ptr<port_events> server = ports_[port_in(address)].lock();
  if (!server) return error{errc::unreachable, "nothing is listening at " + address};
  const auto up = std::make_shared<memory_pipe>(), down = std::make_shared<memory_pipe>();
  server->accepted(std::make_unique<memory_transport>(
      post_, up, down, "127.0.0.1:" + std::to_string(++last_port_), name));
  return std::unique_ptr<transport>{
      std::make_unique<memory_transport>(post_, down, up, address, "")};
}

}  // namespace coppice::tcp
