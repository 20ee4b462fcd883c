// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/wire/dialler_private.hpp>
#include <coppice/runtime/wire/link.hpp>

#include <boost/asio/io_context.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace coppice::wire {

/// The ticket that precedes all other bytes of a connection to a relay.
inline constexpr std::size_t ticket_frame_bytes = 4 + sizeof(relay_ticket);
/// Empty if `bytes` do not begin with a ticket.
std::optional<relay_ticket> read_ticket(std::span<const std::byte> bytes) noexcept;

/// Both parts of a relayed connection: dialling through a relay, and being one. A relay copies
/// bytes between two sockets, so TLS runs between the two other nodes. It reads only as fast as it
/// can write. All calls are made on the thread that runs `io`.
class socket_relay {
 public:
  using clock = std::chrono::steady_clock;
  struct events {
    /// The ticket has been sent. The callee owns the socket.
    std::function<void(int socket, link_info info)> connected;
    std::function<void(const relayed_dial& request, const std::string& why)> failed;
  };

  socket_relay(boost::asio::io_context& io, std::chrono::milliseconds connect_deadline, events to);
  ~socket_relay();

  void dial(relayed_dial request);
  /// Connects `socket` to the target, and owns it. `unsent` has arrived after the ticket.
  void pass_on(int socket, std::span<const std::byte> unsent, const relay_target& target);

  /// To be called often while not idle.
  void time(clock::time_point now);
  bool idle() const noexcept { return dialler_.idle() && splices_.empty(); }
  bool is_dialling() const noexcept { return !dialler_.idle(); }
  std::size_t connections() const noexcept { return splices_.size(); }
  void stop(const std::string& why);

 private:
  class splice;
  /// Gets the socket, or -1 and the reason.
  using dial_end = std::function<void(int socket, const std::string& why)>;

  void connect(const std::string& address, dial_end then);
  void end_dial(const std::string& id, int socket, const std::string& why);

  boost::asio::io_context& io_;
  const std::chrono::milliseconds connect_deadline_;
  const events to_;
  dialler dialler_;
  std::map<std::string, dial_end> dials_;
  std::uint64_t last_dial_ = 0;
  std::vector<std::shared_ptr<splice>> splices_;
};

}  // namespace coppice::wire
