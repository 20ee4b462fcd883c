// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/health.hpp>

#include <string_view>
#include <utility>

namespace coppice::detail {

health_signal::health_signal(health_board& board, description of)
    : board_(board), description_(std::move(of)) {
  const std::lock_guard lock{board_.mutex_};
  entry_ = board_.signals_.emplace(description_.path, this);
}

health_signal::~health_signal() {
  const std::lock_guard lock{board_.mutex_};
  board_.signals_.erase(entry_);
}

std::optional<health_problem> health_signal::problem(tick now) const {
  if (now < from_.load(std::memory_order_relaxed)) return std::nullopt;
  return health_problem{description_.path, description_.what,
                        now < confirmed_until_.load(std::memory_order_relaxed)};
}

std::optional<health_problem> health_board::problem_at(const std::string& path, tick now) const {
  std::optional<health_problem> found;
  const std::lock_guard lock{mutex_};
  search(path, now, 0, found);
  return found;
}

void health_board::search(const std::string& path, tick now, int depth,
                          std::optional<health_problem>& found) const {
  constexpr int max_dependency_depth = 4;  // dependencies may form a cycle
  const auto visit = [&](signal_map::const_iterator first, signal_map::const_iterator last) {
    for (; first != last && !(found && found->confirmed); ++first) {
      const health_signal& signal = *first->second;
      if (auto own = signal.problem(now); own && (!found || own->confirmed)) found = std::move(own);
      if (const std::string& next = signal.description_.depends_on;
          !next.empty() && depth < max_dependency_depth)
        search(next, now, depth + 1, found);
    }
  };
  for (std::string_view above = path; !above.empty(); above = above.substr(0, above.rfind('/'))) {
    const auto [first, last] = signals_.equal_range(above);
    visit(first, last);
    if (above.find('/') == std::string_view::npos) break;
  }
  const std::string parent = path == "/" ? "" : path;
  visit(signals_.lower_bound(parent + '/'), signals_.lower_bound(parent + char{'/' + 1}));
}

std::vector<health_problem> health_board::shared_problems(tick now) const {
  std::vector<health_problem> all;
  const std::lock_guard lock{mutex_};
  for (const auto& [path, signal] : signals_) {
    if (!signal->description_.shared) continue;
    std::optional<health_problem> own = signal->problem(now);
    if (own && own->confirmed && (all.empty() || all.back() != *own))
      all.push_back(std::move(*own));
  }
  return all;
}

}  // namespace coppice::detail
