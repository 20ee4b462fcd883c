// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

/// Which processes run a cluster on this machine. `coppice up` writes it down, for `coppice kill`,
/// and is told by `coppice stop` and `start` which of them it is to stop, and to start again.
/// A process is known by its number and the time of its start, so that another one which has got
/// the number of a dead one is not taken for it.
namespace coppice::command {

struct process_id {
  pid_t number = 0;
  std::uint64_t started = 0;  ///< in clock ticks since the machine's start

  bool operator==(const process_id&) const = default;
};

/// Nothing: there is no such process.
std::optional<process_id> identify(pid_t number);
/// Sends a signal to exactly this process. `not_found`: it has ended; `denied`: it runs, and is
/// somebody else's.
result<void> send_signal(const process_id& to, int signal);
/// Whether this process has ended, or does so within the time given.
bool has_ended(const process_id& who, std::chrono::milliseconds within);

/// Where this user's clusters are written down: $COPPICE_RUNTIME_DIR, or one in /tmp. Made if need
/// be; refused if it belongs to somebody else.
result<std::string> runtime_folder();

/// Replaces a file atomically with one that only its owner can read.
result<void> replace_private_file(const std::string& path, const std::string& text);

struct up_context;

/// The file of one cluster: named after it and its config file. Until it is taken, it may instead
/// be that of a running `up` whose path leads to this config file since a symbolic link has moved.
class pid_file {
 public:
  pid_file(const std::string& folder, const std::string& cluster, const std::string& config_path);
  ~pid_file();
  pid_file(const pid_file&) = delete;
  pid_file& operator=(const pid_file&) = delete;

  /// For `up`: refused (`already_started`) while another one has it.
  result<void> take();
  /// Once taken: which node is which process now, and no process yet if it waits for its next
  /// start. The file is replaced as a whole.
  result<void> write(const std::map<std::string, process_id>& nodes);
  /// Once taken: publishes the text of an `up_state`.
  result<void> write_state(const std::string& text) const;
  /// Once taken, and then each hour or so: what cleaners of /tmp find untouched for days they
  /// remove.
  void touch() const;
  struct wish {
    std::string node;
    bool to_run;
    bool pins_build = false, reverts = false;  ///< see `pin_build`
  };
  /// Once taken: readable when somebody wants a node stopped or started.
  int wishes() const noexcept { return wishes_; }
  std::vector<wish> take_wishes();

  /// For everyone else, and once taken: what an `up` that was killed has left running. A node that
  /// has no process is left out; no file: none have.
  std::map<std::string, process_id> read() const;
  /// False: no `up` here keeps this node running.
  bool stop(const std::string& node) const;
  /// False: no `up` runs here.
  bool start(const std::string& node) const;
  /// Until an operator starts it, the node keeps its binary and cluster file. If it `reverts`, it
  /// is first restarted with those that it had before the last such start.
  bool pin_build(const std::string& node, bool reverts) const;
  /// Like `read`, but includes nodes that wait for their next start.
  std::map<std::string, process_id> all() const;
  /// What `write_state` has published; empty if nothing.
  std::string state() const;
  /// Whether an `up` is running.
  bool is_taken() const { return tell("\n"); }

 private:
  bool tell(const std::string& line) const;
  void use(const std::string& path);
  /// Nothing: no running `up` has published its state here.
  std::optional<up_context> running_context() const;
  void follow_moved_link(const std::string& folder, const std::string& cluster,
                         const std::string& config_file);

  std::string own_path_;
  std::string path_;
  std::string wishes_path_;  ///< a FIFO: only a living `up` reads it, and nothing outlives that
  int lock_ = -1;
  int wishes_ = -1;
  bool written_ = false;  ///< until then the file is of an `up` that was killed, and stays
};

}  // namespace coppice::command
