// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/outside.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace coppice::dashboard {

struct tree_row {
  std::string path;
  child_info child;
};
struct children_page {
  std::string path;
  coppice::strategy strategy{};
  std::size_t total = 0;
  std::vector<tree_row> rows{};
};
struct search_result {
  std::vector<tree_row> rows{};
  bool more = false;  ///< there are more matches, or a part of the tree was not searched
};

/// Reads parts of a supervision tree. Listing 100,000 children is too expensive for every poll, so
/// the ids of a large supervisor are kept for some seconds, and only the rows that are shown are
/// read each time. Blocks; for one thread at a time.
class tree_browser {
 public:
  static constexpr std::size_t max_matches = 100, max_searched_supervisors = 2'000;
  static constexpr std::size_t large_supervisor = 1'000;  ///< children

  explicit tree_browser(system& home) : asker_(home) {}

  /// An empty path is the root's.
  result<children_page> children(supervised_tree& tree, const std::string& path, std::size_t offset,
                                 std::size_t limit);
  /// Finds the actors whose path contains `text`, the upper levels first.
  search_result search(supervised_tree& tree, const std::string& text);
  void forget() { large_.clear(); }

 private:
  using time_point = std::chrono::steady_clock::time_point;
  struct listing;

  result<std::shared_ptr<const listing>> list(const supervisor_ref& of, time_point deadline);
  /// `not_found`: the child has been removed since it was listed.
  result<child_info> read(const listing& from, std::size_t index, time_point deadline);

  outside asker_;
  std::map<std::string, std::shared_ptr<const listing>> large_;  ///< by path
};

}  // namespace coppice::dashboard
