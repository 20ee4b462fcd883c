// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/tree_browser_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::dashboard {

namespace {

constexpr std::chrono::milliseconds browse_timeout{3'000};
/// Ten seconds for 100,000 children, which is several hundred times as long as listing them takes.
constexpr std::chrono::microseconds listing_lifetime_per_child{100};

std::chrono::milliseconds time_until(std::chrono::steady_clock::time_point deadline) {
  using std::chrono::milliseconds;
  return std::max(std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now()),
                  milliseconds{1});
}

}  // namespace

struct tree_browser::listing {
  supervisor_ref supervisor;
  coppice::strategy strategy{};
  std::vector<std::string> ids{};  ///< in the order of their start
  std::vector<std::string> labels{};  ///< in the same order, up to the last child that has one
  std::vector<child_info> rows{};  ///< empty for a large supervisor
  std::vector<ref<>> parents{};  ///< running supervisors, and actors with children
  time_point expires{};
};

result<std::shared_ptr<const tree_browser::listing>> tree_browser::list(const supervisor_ref& of,
                                                                        time_point deadline) {
  const time_point now = std::chrono::steady_clock::now();
  std::erase_if(large_, [now](const auto& entry) { return entry.second->expires <= now; });
  const std::string path = of.path();
  if (const auto kept = large_.find(path); kept != large_.end() && kept->second->supervisor == of)
    return kept->second;

  auto reply = asker_.ask(of, which_children{}, time_until(deadline));
  if (!reply) return reply.error();
  std::vector<child_info>& rows = reply->children;
  if (reply->newest_first) std::reverse(rows.begin(), rows.end());
  listing made{of, reply->strategy};
  made.ids.reserve(rows.size());
  for (const child_info& child : rows) {
    made.ids.push_back(child.id);
    if (!child.label.empty()) {
      made.labels.resize(made.ids.size());
      made.labels.back() = child.label;
    }
    if (child.kind == child_kind::supervisor ? child.state == child_state::running
                                             : detail_ref::get(child.address)->owned_count() > 0)
      made.parents.push_back(child.address);
  }
  if (rows.size() < large_supervisor) {
    made.rows = std::move(rows);
    return std::make_shared<const listing>(std::move(made));
  }
  made.expires = std::chrono::steady_clock::now() +
                 listing_lifetime_per_child * static_cast<std::int64_t>(rows.size());
  return large_[path] = std::make_shared<const listing>(std::move(made));
}

result<child_info> tree_browser::read(const listing& from, std::size_t index, time_point deadline) {
  if (!from.rows.empty()) return from.rows[index];
  return asker_.ask(from.supervisor, which_child{.id = from.ids[index]}, time_until(deadline));
}

result<children_page> tree_browser::children(supervised_tree& tree, const std::string& path,
                                             std::size_t offset, std::size_t limit) {
  const time_point deadline = std::chrono::steady_clock::now() + browse_timeout;
  const auto parent = tree.find(path.empty() ? tree.root().path() : path, browse_timeout);
  if (!parent) return parent.error();
  const auto listed = list(*parent, deadline);
  if (!listed) return listed.error();
  const listing& all = **listed;
  children_page page{parent->path(), all.strategy, all.ids.size()};
  for (std::size_t i = offset; i < all.ids.size() && i - offset < limit; ++i) {
    auto child = read(all, i, deadline);
    if (child) page.rows.push_back({page.path + '/' + all.ids[i], std::move(*child)});
    else if (child.error().code() != errc::not_found) return child.error();
  }
  return page;
}

search_result tree_browser::search(supervised_tree& tree, const std::string& text) {
  const time_point deadline = std::chrono::steady_clock::now() + browse_timeout;
  search_result found;
  const auto cut_short = [&found] { return search_result{std::move(found.rows), true}; };
  std::vector<supervisor_ref> supervisors{tree.root()};
  for (std::size_t next = 0; next < supervisors.size(); ++next) {
    if (std::chrono::steady_clock::now() >= deadline) return cut_short();
    const auto listed = list(supervisors[next], deadline);
    if (!listed) {
      found.more = true;
      continue;
    }
    const listing& all = **listed;
    std::string path = all.supervisor.path() + '/';
    const std::size_t prefix = path.size();
    for (std::size_t i = 0; i < all.ids.size(); ++i) {
      path.replace(prefix, std::string::npos, all.ids[i]);
      const bool is_in_label =
          i < all.labels.size() && all.labels[i].find(text) != std::string::npos;
      if (!is_in_label && path.find(text) == std::string::npos) continue;
      if (found.rows.size() == max_matches) return cut_short();
      auto child = read(all, i, deadline);
      if (child) found.rows.push_back({path, std::move(*child)});
      else if (child.error().code() != errc::not_found) return cut_short();
    }
    for (const ref<>& parent : all.parents) {
      if (supervisors.size() >= max_searched_supervisors) found.more = true;
      else if (const auto below = supervisor_at(parent)) supervisors.push_back(*below);
    }
  }
  return found;
}

}  // namespace coppice::dashboard
