// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/socket_watch_private.hpp>
#include <coppice/runtime/store/batch_queue_private.hpp>
#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/health_private.hpp>
#include <coppice/runtime/store/request_timer_private.hpp>
#include <coppice/runtime/store/rewind_detector_private.hpp>
#include <coppice/runtime/store/sqlite/deferred_signal_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <chrono>
#include <memory>
#include <string>

namespace coppice::store {

/// Sent by the client to itself, when other actors have had time to add their requests.
struct ask_now {};
/// The connection is readable, writable or closed.
struct line_ready {
  bool to_write;
};
struct look_after {};
struct try_again {};

/// The client of a cluster's store process on this machine. A batch holds the requests of all
/// actors that were ready to run together. Several batches may be in flight, so a request joins the
/// store's next transaction even if this node has changes in the current one.
///
/// While the store is unavailable, the client waits and then sends the same batches again. A change
/// that had already been written fails its version check, and the caller recognises its own write
/// by the record's content.
class store_client : public actor<change, look, ask_now, line_ready, look_after, try_again> {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  store_client(std::string socket, std::shared_ptr<health> state,
               std::shared_ptr<wire::socket_watch> watch);

  void started();
  void on(change c, reply_slot<written> slot);
  void on(look l, reply_slot<record> slot);
  void on(const ask_now&);
  void on(const line_ready&);
  void on(const look_after&);
  void on(const try_again&);

 private:
  using request_queue = batch_queue<reply_slot<written>, reply_slot<record>>;

  void send_pending();
  void read_replies();
  void connect();
  void greet(const welcome& back);
  void check_marker(const outcome& answer);
  void start_batch();
  void send_batches();
  void await();
  void take_answer(outcome& answer);
  void answer_changes(request_queue::entry& done, const outcome& answer);
  void report_unreachable();

  const std::string socket_;
  const std::shared_ptr<health> health_;
  std::uint64_t first_number_ = 0;  ///< of this node's requests, once it is admitted
  const std::shared_ptr<wire::socket_watch> watch_;
  framed_connection line_;
  bool may_connect_ = true;  ///< limits reconnects: the server may close each connection at once
  bool greeted_ = false, awaits_reading_ = false, awaits_writing_ = false, awaits_retry_ = false;
  request_queue requests_;
  rewind_detector rewinds_;
  std::size_t sent_ = 0;  ///< how many batches in flight were sent on the current connection
  std::size_t max_in_flight_ = 1;  ///< see `welcome::batches_in_flight`
  time_point waiting_since_{};  ///< for the reply to the oldest batch
  deferred_signal batch_complete_;
  request_timer commit_timer_, read_timer_;
};

}  // namespace coppice::store
