// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/accepted_work_private.hpp>
#include <coppice/actors/detail/descendant_work_private.hpp>
#include <coppice/actors/detail/workload_private.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// The local actors whose keys belong to other nodes. Each is stopped once it has finished its
/// work.
class keyed_group::departures {
 public:
  explicit departures(keyed_group& of) : group_(of) {}

  /// The actor begins to finish no earlier than `from`. Does nothing if the key is listed already.
  void add(const std::string& key, tick from) { all_.try_emplace(key, departure{from}); }
  /// The actor has accepted more work, so it begins again.
  void put_off(const std::string& key, tick from) { all_[key] = {from}; }
  template <class Predicate>
  void cancel_if(Predicate stays) {
    std::erase_if(all_, [&stays](const auto& each) { return stays(each.first); });
  }
  /// Forgets the actors that have ended. If `may_stop`, stops those that have finished. A late
  /// message may have started a new actor for a key. With `keeps_successors`, that one departs too.
  /// Otherwise it is forgotten, and the result is true.
  bool advance(bool may_stop, bool keeps_successors);

  bool empty() const noexcept { return all_.empty(); }
  std::size_t size() const noexcept { return all_.size(); }
  bool contains(const std::string& key) const { return all_.contains(key); }
  std::vector<std::string_view> keys() const;
  /// An actor that only waits for others still takes requests, because they may call it back.
  bool accepts_late_request(const std::string& key, const node& x) const;
  void add_late_request(const std::string& key, request& x);

 private:
  struct departure {
    tick from;
    tick stop_by = 0;  ///< zero: it has accepted work
    std::shared_ptr<accepted_work> work{};
    std::shared_ptr<const void> late_requests{};  ///< see `hold_until_answered`
    /// Accepted after `stop_by`. They delay the stop, but let no further requests in.
    std::shared_ptr<const void> last_requests{};
    std::optional<std::weak_ptr<const void>> passed_on{};  ///< see `has_passed_on_events`
    bool is_stopped = false;
    bool has_followed_late_work = false;
    descendant_work descendants{};
    mailbox_drain drain{};  ///< only for an always-on actor
  };

  template <class F>
  bool is_finished(cell& actor, departure& d, F advance_work) const;
  bool has_passed_on_events(const entry& e, departure& d) const;
  bool has_finished_mailbox(const entry& e, departure& d) const;
  bool has_finished_work(const entry& e, departure& d) const;
  bool has_requests_to_finish(const entry& e, const departure& d) const;
  bool is_overdue(const departure& d) const;

  keyed_group& group_;
  std::map<std::string, departure> all_;
};

}  // namespace coppice::detail
