// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/detail/isolated_class.hpp>
#include <coppice/runtime/process/frames_private.hpp>
#include <coppice/runtime/process/replica_status_private.hpp>
#include <coppice/runtime/process/ticket_private.hpp>

#include <functional>
#include <map>
#include <memory>
#include <mutex>

namespace coppice::detail {

/// The actor of an isolated replica with the stubs of its refs, in the replica's process. What the
/// actor sends is written before `send` returns, so a later crash cannot lose it. Even its timers
/// and its messages to itself pass through the node's mailbox.
class replica_guest final : public std::enable_shared_from_this<replica_guest>, private ref_port {
 public:
  /// `to_node` is called from any thread. `before_end` runs before the node learns of the end.
  replica_guest(core& home, const isolated_class& of, replica_status& status,
                std::function<void(const frame_bytes&)> to_node, std::function<void()> before_end);
  static actor_type type_for(const actor_type& own);

  /// One thread at a time. False: the bytes cannot be decoded.
  bool receive(std::span<const std::byte> bytes) { return input_.add(bytes); }
  /// Any thread.
  void release_unused_refs();
  /// Any thread: whether a slice of this length is too long.
  bool exceeds(tick running, tick handler_limit) const noexcept;
  /// Ends all cells, where no process exit does.
  void close();

  // For the stubs.
  void forward(const cell& stub, std::uint64_t target, node* x);
  void on_report(const control_node& report);

 private:
  struct imported_ref {
    cell_ptr stub;
    std::uint64_t times = 0;
  };

  void write(writer& to, cell* target) override;
  cell_ptr read(reader& from) override;
  bool on_frame(const frames::head& head, reader& body);
  bool start(const frames::start& head, reader& body);
  bool deliver(const frames::message& head, reader& body);
  bool take_outcome(const frames::outcome& head, reader& body);
  void dispatch(void* object, ticket& given, cell& here);
  void after_first_slice(std::uint64_t id, turn* unfinished);
  const wire_type* codec_of(const node& x) const;
  void send(const frames::head& head) const { to_node_(*make_frame(head)); }

  core& home_;
  const isolated_class& class_;
  replica_status& status_;
  const std::function<void(const frame_bytes&)> to_node_;
  const std::function<void()> before_end_;
  frame_reader input_;
  cell_ptr actor_;
  tick shutdown_ms_ = 0;
  std::atomic<std::uint64_t> last_ask_{0}, last_answered_{0};
  std::atomic<bool> has_started_{false};
  // Only for the actor's thread:
  std::unique_ptr<ticket> last_ticket_;  ///< the cell reads it after a throw
  std::map<const turn*, std::uint64_t> one_way_turns_;

  std::mutex mutex_;  ///< protects the members below
  std::map<std::uint64_t, imported_ref> refs_;
  std::size_t refs_in_use_ = 0;  ///< after the last release
  std::map<std::uint64_t, owned_request> asks_;
};

}  // namespace coppice::detail
