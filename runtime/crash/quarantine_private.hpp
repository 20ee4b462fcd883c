// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/crash/death_report_private.hpp>

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// The cluster's death reports, and what a node refuses because of them. Pure.
///
/// Nodes exchange only reports. The entries follow from those, so they need no agreement.
///
/// An entry spares the *established* children of a dynamic supervisor: those that existed when its
/// refusal began. The child that crashed has ended with its process, so its client comes back as a
/// new child. No child becomes established during a refusal, so each node is at risk only once.
class quarantine {
 public:
  static constexpr tick first_hold_ms = 10'000, forever = std::numeric_limits<tick>::max();

  struct entry {
    enum class scope : std::uint8_t { message, type, start };
    scope of = scope::message;
    suspect what;
    std::vector<std::uint32_t> reports;  ///< the oldest first; the last one names the entry
    tick until = 0;  ///< then a trial may run
    std::uint64_t last_established = 0;  ///< the highest number of a child that it spares
    bool is_broad = false;  ///< it may refuse the messages of healthy clients
  };
  /// A child of a dynamic supervisor that receives a message.
  struct dynamic_child {
    std::uint64_t number = 0;  ///< of its address
    bool is_asked = false;
  };

  /// Only reports of `build` cause refusals. Each node has its own `stagger`, which delays its
  /// trials, so that they do not crash several nodes at once.
  quarantine(std::uint64_t build, tick stagger) noexcept : build_(build), stagger_(stagger) {}

  /// Adds a report, or its progress. `happened`: by this node's tick. `last_address`: the number of
  /// the node's newest address at that time. False: nothing is new.
  bool merge(death_report report, tick happened, std::uint64_t last_address = 0);
  /// The group is a dynamic supervisor, which reports do not say. Ignored unless it has an entry.
  void note_dynamic(const std::string& group);
  /// Ends the entries that this report belongs to, or all. Returns how many there were.
  std::size_t release(std::optional<std::uint32_t> report);
  /// The trial of a connection lasts until its actor has ended, because the crash may be in its
  /// cleanup. Without this call, another trial is admitted after a minute.
  void on_trial_connection_ended(const suspect& x, tick now);
  /// Ends the entries whose trial the process has survived. False: there were none.
  bool finish_trials(tick now);

  /// The entry that refuses a message or a start; null: none does. `begins`: it runs unless it is
  /// refused, and may be a trial.
  const entry* refusal_of(const suspect& x, tick now, bool begins,
                          std::optional<dynamic_child> receiver = {});

  const std::vector<entry>& entries() const noexcept { return entries_; }
  /// The oldest first.
  const std::vector<death_report>& reports() const noexcept { return reports_; }
  const death_report* find(std::uint32_t id) const;
  tick time_of(std::uint32_t id) const { return local_.at(id).happened; }

 private:
  struct local_times {
    tick happened = 0;
    std::uint64_t last_address = 0;
    std::optional<tick> trial{};
    tick trial_connection_until = 0;  ///< 0: none has been admitted
  };

  bool is_on_trial(const entry& e, tick now) const;
  void evict_for(std::size_t pool);
  bool has_entry(const std::string& group) const;
  void derive_entries();
  bool add_to_entry(const death_report& r);
  tick end_of_refusal(const entry& e) const;
  void add_type_entry(const std::vector<const death_report*>& at_one_place);

  const std::uint64_t build_;
  const tick stagger_;
  std::vector<death_report> reports_;
  std::map<std::uint32_t, local_times> local_;
  std::vector<entry> entries_;
  std::set<std::string> dynamic_groups_;  ///< those with an entry
};

}  // namespace coppice::detail
