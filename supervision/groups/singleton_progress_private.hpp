// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/owned/subtree_news_private.hpp>

#include <cstdint>
#include <set>

namespace coppice::detail {

/// Decides whether a singleton's start has succeeded or failed. It has succeeded when the singleton
/// runs, and so do the subtrees that it has spawned during its start. Pure.
class singleton_progress {
 public:
  enum class outcome : std::uint8_t { open, started, failed };

  outcome on_report(report_kind kind) {
    if (kind == report_kind::constructed) return outcome::open;
    is_running_ = kind == report_kind::started;
    if (!is_running_) awaited_.clear();
    return kind == report_kind::start_failed ? outcome::failed : so_far();
  }
  outcome on_subtree(std::uint64_t subtree, subtree_news::stage now) {
    if (now == subtree_news::stage::awaited) awaited_.insert(subtree);
    if (now == subtree_news::stage::settled && awaited_.erase(subtree) > 0) return so_far();
    const bool has_failed = now == subtree_news::stage::failed && awaited_.contains(subtree);
    return has_failed ? outcome::failed : outcome::open;
  }

 private:
  outcome so_far() const {
    return is_running_ && awaited_.empty() ? outcome::started : outcome::open;
  }

  bool is_running_ = false;
  std::set<std::uint64_t> awaited_;
};

}  // namespace coppice::detail
