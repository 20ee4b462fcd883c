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
    return kind == report_kind::start_failed ? fail(culprit::singleton) : check_start();
  }
  outcome on_subtree(std::uint64_t subtree, subtree_news::stage now) {
    if (now == subtree_news::stage::awaited) awaited_.insert(subtree);
    if (now == subtree_news::stage::settled && awaited_.erase(subtree) > 0) return check_start();
    const bool is_failure = now == subtree_news::stage::failed && awaited_.contains(subtree);
    return is_failure ? fail(culprit::subtree) : outcome::open;
  }

  /// Whether the last start that has ended was a failure.
  bool has_failed() const noexcept { return culprit_ != culprit::none; }
  bool has_failed_subtree() const noexcept { return culprit_ == culprit::subtree; }

 private:
  enum class culprit : std::uint8_t { none, singleton, subtree };

  outcome fail(culprit cause) {
    culprit_ = cause;
    return outcome::failed;
  }
  outcome check_start() {
    if (!is_running_ || !awaited_.empty()) return outcome::open;
    culprit_ = culprit::none;
    return outcome::started;
  }

  bool is_running_ = false;
  culprit culprit_ = culprit::none;
  std::set<std::uint64_t> awaited_;
};

}  // namespace coppice::detail
