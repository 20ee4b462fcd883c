// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/exported_refs_private.hpp>
#include <coppice/runtime/process/open_turns_private.hpp>
#include <coppice/runtime/process/process_owner_private.hpp>
#include <coppice/runtime/process/replica_link_private.hpp>
#include <coppice/runtime/process/replica_telemetry_private.hpp>
#include <coppice/runtime/process/work_origins_private.hpp>

#include <map>
#include <memory>
#include <optional>

namespace coppice::detail {

/// An isolated replica in its node. It keeps the mailbox, and sends a message to the process only
/// when the actor there could begin it. So shedding, attempts and restarts work as for any replica.
class replica_host final : public process_owner {
 public:
  using setup = std::shared_ptr<const isolated_group>;

  using history = std::shared_ptr<work_origins>;

  replica_host(setup shared, history work);
  ~replica_host() override;
  static actor_type type_for(const actor_type& own);

 private:
  struct sent_message {
    node* envelope;
    const wire_type* codec;
    work_origins::origin from;
  };
  struct alarm : waiting {
    replica_host* owner = nullptr;
  };

  int launch() override;
  void request_exit(const exit_reason& why) override;
  void kill_process(const exit_reason& why) override;

  dispatch_result forward(node* x);
  void update_input();

  // Each returns false for a frame that makes no sense.
  bool on_frame(const frames::head& head, reader& body);
  bool take(const frames::constructed&, reader&);
  bool take(const frames::ready&, reader&);
  bool take(const frames::end& end, reader&);
  bool take(const frames::message& head, reader& body);
  bool take(const frames::outcome& head, reader& body);
  bool take(const frames::turn_end& end, reader&);
  bool take(const frames::release& dropped, reader&);
  bool take(const frames::over_limit& noticed, reader&);
  void ask_for_process(const frames::message& head, cell& target, request* x,
                       const wire_type* codec);
  void reply_to_process(std::uint64_t id, const request& answered, const wire_type* codec);
  void send_for_process(cell& target, node* x);
  chain_link* waiting_callers() const;

  // Limits and the end of the process: replica_failures.cpp.
  tick longest_turn();
  bool enforce_memory_limit();
  bool has_turn_exceeded_memory();
  void abort_for_time();
  void on_alarm();
  void abort_process(std::string why);
  void on_exit(const process_exit& end);
  bool may_have_begun(std::uint64_t id) const;
  void settle_messages();

  const setup shared_;
  const history work_;
  exported_refs refs_{*cell_};
  frame_reader input_;
  telemetry_receiver telemetry_{*cell_};
  std::unique_ptr<replica_link> link_;
  std::map<std::uint64_t, sent_message> in_flight_;
  std::uint64_t last_id_ = 0;
  bool is_in_first_slice_ = false;  ///< the last message's handler has yet to return or suspend
  std::size_t open_asks_ = 0;  ///< of the process
  tick asking_until_ = 0;
  const event_type* thrown_in_ = nullptr;
  bool was_thrown_in_delivery_ = false;
  open_turns turns_;
  alarm alarm_;
  std::string violation_;  ///< why the node has aborted the process
  std::optional<exit_reason> reason_;
  bool is_stop_requested_ = false, has_actor_ended_ = false;
};

}  // namespace coppice::detail
