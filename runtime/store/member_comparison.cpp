// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/member_comparison_private.hpp>

#include <algorithm>
#include <functional>
#include <utility>

namespace coppice::store {

namespace {

/// A burst of writes hides a small difference of revisions from some surveys.
constexpr std::size_t surveys_until_finding_lapses = 5;
/// What all nodes together make a member hash, on average.
constexpr std::uint64_t hashed_bytes_per_second = 100 << 10;
/// A larger database is not hashed at once when a node starts or a member joins.
constexpr std::uint64_t quickly_hashed_bytes = 128 << 20;

/// Such as "member 1 HAS than members 2, 3", for the member that differs from most others. Empty if
/// none differs.
std::string describe_outlier(std::size_t members, const char* has,
                             const std::function<bool(std::size_t, std::size_t)>& differs) {
  std::string text;
  std::size_t most = 0;
  for (std::size_t a = 0; a < members; ++a) {
    std::string others;
    std::size_t count = 0;
    for (std::size_t b = 0; b < members; ++b)
      if (a != b && differs(a, b)) others += (count++ == 0 ? " " : ", ") + std::to_string(b + 1);
    if (count <= most) continue;
    most = count;
    text = "member " + std::to_string(a + 1) + ' ' + has +
           (count == 1 ? " than member" : " than members") + others;
  }
  return text;
}

}  // namespace

void member_comparison::finding::add(std::string what, time_point now) {
  if (std::exchange(text, std::move(what)).empty()) since = now;
  has_lasted = now - since >= patience;
}

void member_comparison::observe(const std::vector<member_status>& all, time_point now) {
  ids_.resize(all.size());
  latest_.resize(all.size());
  compare_revisions(all, now);
  latest_ = all;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!all[i].serves() || std::exchange(ids_[i], all[i].id) == all[i].id) continue;
    hashes_ = {};  // the new member may have replaced the one that differed
    next_hash_ = largest_database() > quickly_hashed_bytes ? now + hash_interval() : now;
  }
}

void member_comparison::compare_revisions(const std::vector<member_status>& all, time_point now) {
  // A member reads its revision before its indexes, and may apply entries in between. The revision
  // is therefore from between the previous survey's applied index and this one's commit index.
  const auto is_ahead = [&](std::size_t a, std::size_t b) {
    return all[a].serves() && all[b].serves() && latest_[b].serves() &&
           latest_[b].id == all[b].id && all[a].revision > all[b].revision &&
           all[a].revision - all[b].revision + latest_[b].applied_index > all[a].committed_index;
  };
  if (std::string text = describe_outlier(all.size(), "has a higher revision", is_ahead);
      !text.empty()) {
    revisions_.add(text + " after the same commits", now);
    surveys_without_finding_ = 0;
  } else if (++surveys_without_finding_ >= surveys_until_finding_lapses) {
    revisions_ = {};
  }
}

std::optional<std::uint64_t> member_comparison::revision_to_hash(time_point now) const {
  std::vector<std::uint64_t> revisions;
  for (const member_status& each : latest_)
    if (each.serves()) revisions.push_back(each.revision);
  if (now < next_hash_ || revisions.size() < 2) return std::nullopt;
  return std::ranges::min(revisions);
}

void member_comparison::observe_hashes(const std::vector<std::optional<member_hash>>& all,
                                       time_point now) {
  std::size_t pairs = 0;
  std::string text =
      describe_outlier(all.size(), "has another hash", [&](std::size_t a, std::size_t b) {
        const std::optional<member_hash>&first = all[a], &second = all[b];
        if (!first || !second || first->basis != second->basis) return false;
        ++pairs;
        return first->hash != second->hash;
      });
  const bool is_complete = pairs == all.size() * (all.size() - 1);
  std::chrono::seconds pause = hash_interval();
  if (!text.empty()) {
    hashes_.add(text + " at the same revision", now);
    if (!hashes_.has_lasted) pause = patience;
  } else if (is_complete) {
    hashes_ = {};
  } else {
    pause = std::max(patience, pause / 10);
  }
  next_hash_ = now + pause;
}

std::string member_comparison::difference() const {
  const finding& found = revisions_.has_lasted ? revisions_ : hashes_;
  if (!found.has_lasted) return {};
  return "the store's members hold different data: " + found.text +
         "; stop the nodes, and see \"Members differ\" in docs/operating/replicas.md";
}

std::uint64_t member_comparison::largest_database() const {
  std::uint64_t bytes = 0;
  for (const member_status& each : latest_) bytes = std::max(bytes, each.bytes);
  return bytes;
}

std::chrono::seconds member_comparison::hash_interval() const {
  const auto seconds =
      static_cast<std::int64_t>(nodes_ * largest_database() / hashed_bytes_per_second);
  return std::max(patience, std::chrono::seconds{seconds});
}

}  // namespace coppice::store
