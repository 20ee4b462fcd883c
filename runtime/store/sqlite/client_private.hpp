// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/socket_watch_private.hpp>
#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/health_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::store {

/// To the client itself: behind what waits in its mailbox.
struct ask_now {};
/// Its connection can be read or written, or has ended.
struct line_ready {
  bool to_write;
};
struct look_after {};
struct try_again {};

/// A batch, and who waits for its parts.
struct question {
  batch what{};
  std::vector<reply_slot<written>> changes{};
  std::vector<reply_slot<record>> looks{};
  std::chrono::steady_clock::time_point since{};
};

/// The store of a cluster, which another process of this machine has. What comes while a question
/// is in flight there goes with the next one.
///
/// While the store is away it waits, and then asks the same again: a change that had been written
/// is refused the second time, and by what its record says the client that has made it knows its
/// own.
class store_client : public actor<change, look, ask_now, line_ready, look_after, try_again> {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  store_client(std::string socket, std::shared_ptr<health> state,
               std::shared_ptr<wire::socket_watch> watch)
      : socket_(std::move(socket)), health_(std::move(state)), watch_(std::move(watch)) {}

  void started();
  void on(change c, reply_slot<written> slot);
  void on(look l, reply_slot<record> slot);
  void on(const ask_now&);
  void on(const line_ready&);
  void on(const look_after&);
  void on(const try_again&);

 private:
  void gather();
  void go_on();
  void hear();
  void connect();
  void greet(const welcome& back);
  void take_question();
  void await();
  void take_answer(outcome& answer);
  void is_away();

  const std::string socket_;
  const std::shared_ptr<health> health_;
  std::uint64_t first_number_ = 0;  ///< of this node's requests, once it is admitted
  const std::shared_ptr<wire::socket_watch> watch_;
  message_line line_;
  bool may_connect_ = true;  ///< not at once again: it may be closed as soon as it is open
  bool keeps_pieces_ = false;  ///< the store's process does
  bool greeted_ = false, awaits_reading_ = false, awaits_writing_ = false;
  std::deque<std::pair<change, reply_slot<written>>> changes_;
  std::deque<std::pair<look, reply_slot<record>>> looks_;
  std::optional<question> asked_;  ///< and not answered
};

}  // namespace coppice::store
