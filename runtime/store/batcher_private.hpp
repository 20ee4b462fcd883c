// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/delivery.hpp>
#include <coppice/runtime/store/health_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace coppice::store {

/// To the engine itself: behind what waits in its mailbox.
struct work_now {};
struct probe_due {};

/// A database as an actor, which has a thread of its own: it blocks. What waits in its mailbox is
/// written together.
///
/// While the database is away all waits, and is then asked again: a change that had been written is
/// refused the second time, and by what its record says the client that has made it knows its own.
class batcher : public actor<change, look, work_now, probe_due> {
 public:
  using opener = std::function<result<std::unique_ptr<database>>(std::stop_token)>;

  /// `open` is called at the start, and again after an error.
  batcher(opener open, std::shared_ptr<health> state)
      : open_(std::move(open)), health_(std::move(state)) {}
  /// A file that has been opened already, so that what is wrong with it is known before.
  batcher(std::shared_ptr<sqlite_file> file, std::shared_ptr<health> state);

  void started();
  void on(change c, reply_slot<written> slot);
  void on(look l, reply_slot<record> slot);
  void on(const work_now&);
  void on(const probe_due&);

 private:
  /// Written together at most: what takes a disk some milliseconds.
  static constexpr std::size_t most_at_once = 4'096;
  /// Between two tries to reach it.
  static constexpr std::chrono::milliseconds first_pause{10}, longest_pause{500};

  void gather();
  void work();
  void send_later();
  result<void> open();
  bool write();
  bool read();
  bool has_gone(const error& why);
  void is_there();

  const opener open_;
  const std::shared_ptr<health> health_;
  /// A file that was moved or deleted stays open: its descriptors may be the only copy of the data.
  bool is_file_ = false;
  std::uint64_t first_number_ = 0;  ///< of this node's requests, once it is admitted
  std::shared_ptr<database> all_;  ///< null: after an error it has to be opened anew
  std::chrono::milliseconds pause_ = first_pause;
  // After a write those that it has answered tend to come back at once. To wait a moment for them
  // makes one flush of two.
  std::size_t expected_ = 0;
  std::chrono::steady_clock::time_point not_before_{}, sweep_at_{};
  std::vector<change> changes_;
  std::vector<reply_slot<written>> written_;
  std::vector<look> looks_;
  std::vector<reply_slot<record>> read_;
  std::optional<detail::delivery> answers_;  ///< who gets one begins when all have theirs
};

}  // namespace coppice::store
