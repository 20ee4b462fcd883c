// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/alarm_table_private.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/runtime/tcp/room_waiters_private.hpp>
#include <coppice/runtime/tcp/socket_profile_private.hpp>
#include <coppice/runtime/tcp/socket_state_private.hpp>
#include <coppice/runtime/tcp/transport_private.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

namespace coppice::tcp {

using socket_ptr = std::shared_ptr<socket_core>;
using socket_table = detail::alarm_table<socket_core, tick>;

/// The shell of `socket_state`, between a transport and an actor. Thread-safe: any worker reads,
/// and the actor's thread writes directly. Once it has retired, it refers to nothing in the
/// actor system, so a `socket` may outlive that.
class socket_core final : public transport::waiter,
                          public detail::buffer_holder,
                          public std::enable_shared_from_this<socket_core> {
 public:
  /// Without a `failure`, it must lead to a call of `detach`, possibly after `attach`.
  using handshake_handler = std::function<void(const socket_ptr&, const std::string& failure)>;
  /// The memory that counts for `max_buffered_bytes`.
  struct usage {
    std::shared_ptr<socket_profile> profile{};  ///< null: too little to count
    std::size_t bytes = 0;
    std::size_t spare_bytes = 0;  ///< of those, what an ordinary socket would leave to the kernel
    tick since = 0;
    bool is_stalled = false;
  };
  /// Used on the actor's thread, without the mutex.
  struct actor_data {
    detail::node* frame_in_flight = nullptr;  ///< set by its sender, while there is none
    detail::notice* half_closed_in_flight = nullptr;
    frame_finder finder{};
    /// How many more continuations may write after a sudden end, before the actor is stopped.
    std::size_t late_steps_left = 0;
    bool is_in_late_step = false;
  };

  /// `placeless` counts the system's sockets that flush without a place. It outlives `retire`.
  socket_core(std::uint64_t number, std::shared_ptr<socket_profile> profile,
              std::atomic<std::size_t>& placeless, std::unique_ptr<transport> link,
              tick handshake_deadline, handshake_handler then);

  // See `socket`.
  bool write(std::string_view payload);
  void close(close_reason why, std::string_view details = {});
  void half_close();
  void await_room(reply_slot<done> slot);
  void set_idle_timeout(tick ms);
  std::size_t unsent_bytes();
  std::string peer_address();
  std::string peer_name();
  close_reason reason();
  std::uint64_t number() const noexcept { return number_; }

  /// On the actor's thread, which must call `detach` when this incarnation ends.
  void attach(detail::cell& actor);
  void detach();
  void on_frame_handled();
  void on_frame_postponed(bool is_postponed);
  actor_data& owner_data() noexcept { return owner_data_; }
  /// See `socket_state`.
  void on_searched(byte_queue input, std::size_t length);
  void end(close_reason why, std::string_view details);
  void abort(close_reason why, std::string_view details);
  void close_at_stop();
  /// New connections need the descriptor more than a closed socket's slow peer does.
  void hurry_if_placeless();
  /// Makes room for another connection. False: this one is in use.
  bool abort_if_silent();

  void on_ready(direction of) override;
  void release_buffers() override;
  /// Also starts a new socket.
  void check_drain();
  /// Call it first. The socket is due in `table` whenever it needs `on_tick`, or has retired.
  void enter(socket_table& table);
  const socket_table::alarm& alarm() const noexcept { return next_tick_; }
  usage on_tick();
  bool has_retired() const noexcept { return has_retired_; }

 private:
  template <class Change>
  void update(Change change);
  std::function<void()> advance(tick now);
  void execute(socket_state::action what, std::string& payload, tick now);
  void read(tick now);
  bool is_in_frame_handler() const noexcept;
  void send(tick now);
  void schedule(tick now);
  void answer_room_waiters();
  std::string describe_close() const;
  void stop_actor();
  void check_actor();
  void give_up_place();
  void leave_output_to_kernel();
  void count_late_write(std::unique_lock<std::mutex> lock);
  void close_transport();
  void retire();

  const std::uint64_t number_;
  std::string peer_address_;
  socket_table::alarm next_tick_;
  tick alarm_at_ = 0;  ///< the value of `next_tick_`
  std::atomic<bool> has_retired_{false};
  std::mutex mutex_;
  std::shared_ptr<socket_profile> profile_;
  std::atomic<std::size_t>& placeless_;
  socket_state state_;
  std::unique_ptr<transport> transport_;
  detail::cell* actor_ = nullptr;
  bool awaits_input_ = false, awaits_output_ = false;
  bool has_place_ = true;  ///< it counts as an open connection
  bool is_gathering_ = false;  ///< the output is delayed, although there may be room
  bool awaits_flush_ = false;  ///< `on_ready` will end that
  tick buffering_since_ = socket_state::never, next_recheck_;
  handshake_handler on_handshake_;
  detail::drain_board::registration drain_hold_;
  std::string peer_name_;
  room_waiters room_waiters_;
  detail::buffer_budget::account memory_;
  actor_data owner_data_;
};

}  // namespace coppice::tcp
