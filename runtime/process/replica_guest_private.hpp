// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/detail/isolated_class.hpp>
#include <coppice/runtime/process/frames_private.hpp>
#include <coppice/runtime/process/replica_status_private.hpp>

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <unordered_map>

namespace coppice::detail {

/// The actor of an isolated replica with the stubs of its refs, in the replica's process. What the
/// actor sends is written before `send` returns, so a later crash cannot lose it.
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
  bool is_running() const noexcept { return is_running_; }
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
  dispatch_result dispatch(void* object, node* x, cell& here);
  /// 0: the node has not sent `x`, or it has been answered.
  std::uint64_t id_of(const node* x);
  std::uint64_t forget(const node* x);
  const wire_type* codec_of(const node& x) const;
  void send(const frames::head& head) const { to_node_(*make_frame(head)); }

  core& home_;
  const isolated_class& class_;
  replica_status& status_;
  const std::function<void(const frame_bytes&)> to_node_;
  const std::function<void()> before_end_;
  frame_reader input_;
  cell_ptr actor_;
  std::atomic<std::uint64_t> last_ask_{0};
  std::atomic<bool> is_running_{false};

  std::mutex mutex_;  ///< protects the members below
  std::map<std::uint64_t, imported_ref> refs_;
  std::size_t refs_in_use_ = 0;  ///< after the last release
  std::unordered_map<const node*, std::uint64_t> ids_;
  std::map<std::uint64_t, owned_request> asks_;
};

}  // namespace coppice::detail
