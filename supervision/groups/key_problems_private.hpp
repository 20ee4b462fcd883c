// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/status_board_private.hpp>

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// The keys of one group that have one kind of problem, as one line of `coppice status`.
/// Thread-safe.
class key_problems final : public status_source {
 public:
  /// `what` follows the group's path in that line.
  static std::shared_ptr<key_problems> open(cell& group, std::string kind, std::string what);

  /// The problem shows from that time on, or from an earlier one of the same key. Empty `why`: a
  /// known cause stays. False: the key had that cause already.
  bool add(const std::string& key, tick from, std::string_view why);
  void remove(const std::string& key);
  std::vector<status_finding> findings(tick now) override;

 private:
  struct problem {
    tick from = 0;
    std::string why{};
  };

  status_finding line_;
  std::mutex mutex_;
  std::map<std::string, problem> all_;
};

}  // namespace coppice::detail
