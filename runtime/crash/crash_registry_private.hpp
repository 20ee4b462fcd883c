// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/crash/quarantine_private.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

/// What a node tells a peer about deaths and hangs. Fields may be appended.
struct crash_gossip {
  std::map<std::uint32_t, std::uint8_t> known{};  ///< the progress of each report that it has
  std::optional<death_report> report{};  ///< one that the peer lacks
  std::vector<suspect> blocking{};  ///< the messages that block its replicas
  bool is_reply = false;
  std::int64_t report_age_ms = 0;
};

/// How long ago the death in `news.report` happened.
tick age_of_report(const crash_gossip& news);

/// The shell around `quarantine`: it screens the node's messages, and exchanges the reports with
/// the peers. Thread-safe.
class crash_registry final : public message_screen {
 public:
  static constexpr std::size_t max_blocking = 16;

  struct identity {
    std::string node;
    std::uint32_t process = 0;
    std::uint64_t build = 0;
    std::size_t position = 0;  ///< among the nodes
    std::size_t peers = 0;
  };
  struct snapshot {
    std::vector<death_report> reports;
    std::vector<quarantine::entry> entries;
    tick now = 0;
  };

  crash_registry(system& home, identity own);
  const identity& own() const noexcept { return own_; }

  /// Adds a report, or its progress. `is_saved`: it is from a file, and as old as its time says.
  void add(death_report report, bool is_saved);
  /// See `quarantine::release`.
  std::size_t release(std::optional<std::uint32_t> report);
  /// The messages that block replicas of this node.
  void set_blocking(std::vector<suspect> messages);
  /// The process has crashed, so no further handler starts. That has a limit, because a program
  /// may survive its own SIGABRT. Safe in a signal handler.
  void halt(std::chrono::milliseconds longest) noexcept;

  snapshot read();
  /// The groups in which the messages of healthy clients may be refused now, each with a sentence.
  std::map<std::string, std::string> outages();
  /// Rises whenever a report changes.
  std::uint64_t version();

  /// The peer has a new session, and may know nothing.
  void on_session(std::size_t peer);
  /// What to send now, if anything.
  std::optional<crash_gossip> gossip_for(std::size_t peer);
  /// Returns the reply, if one is due.
  std::optional<crash_gossip> on_gossip(std::size_t peer, crash_gossip news);
  bool knows_own_death(std::size_t peer);

  std::optional<error> refusal_of(const cell& receiver, running_message& x) override;
  /// For the supervisor of TCP connections, and without `begins`: why its next child is refused.
  std::optional<error> refusal_of_start(const cell& actor, bool begins) override;
  std::uint32_t process_id() const noexcept override { return own_.process; }
  bool explains_death(std::uint32_t process) override;
  bool explains_recent_death() override;
  std::string recent_stalls() override;

 private:
  struct peer_state {
    std::map<std::uint32_t, std::uint8_t> known;
    bool is_current = false;  ///< it lacks nothing
    tick next_gossip = 0;
    std::vector<suspect> blocking;
    tick blocking_until = 0;
  };

  class trial_connection;

  std::optional<error> refusal_of_connection(const cell& supervisor, bool begins);
  std::int64_t wall_ms() const;
  void add_with_age(death_report report, tick age);
  bool may_refuse(std::string_view event) const noexcept;
  /// Decides with `refusal_of`, and records a refusal.
  std::optional<error> screen(const cell& where, const suspect& x, bool begins,
                              std::optional<quarantine::dynamic_child> child = {});
  std::optional<error> refusal_of(const suspect& x, bool begins,
                                  std::optional<quarantine::dynamic_child> child);
  // These require the mutex.
  void advance();
  void on_change();
  void update_filter();
  error error_for(const quarantine::entry& e) const;
  crash_gossip own_gossip() const;

  system& system_;
  core& home_;
  const tick started_;
  const identity own_;
  std::atomic<tick> halted_until_{0};
  std::atomic<std::uint64_t> filter_{0};  ///< one bit for each event name that may be refused

  std::mutex mutex_;
  quarantine rules_;
  std::uint64_t version_ = 0;
  std::vector<suspect> blocking_;
  std::vector<peer_state> peers_;
  std::vector<trial_connection*> trials_;
};

}  // namespace coppice::detail
