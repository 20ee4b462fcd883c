// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_problems_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/key_id_private.hpp>

#include <utility>

namespace coppice::detail {

std::shared_ptr<key_problems> key_problems::open(cell& group, std::string kind, std::string what) {
  auto made = std::make_shared<key_problems>();
  made->line_ = {std::move(kind), group.path(), group.path() + ' ' + std::move(what)};
  group.home().failures->board().add(made);
  return made;
}

bool key_problems::add(const std::string& key, tick from, std::string_view why) {
  const std::lock_guard lock{mutex_};
  problem& known = all_.try_emplace(key, problem{from}).first->second;
  if (why.empty() || known.why == why) return false;
  known.why = why;
  return true;
}

void key_problems::remove(const std::string& key) {
  const std::lock_guard lock{mutex_};
  all_.erase(key);
}

std::vector<status_finding> key_problems::findings(tick now) {
  const std::lock_guard lock{mutex_};
  std::size_t count = 0;
  std::string example;
  for (const auto& [key, each] : all_)
    if (each.from <= now && count++ == 0)
      example = '\'' + id_of_key(key) +
                "': " + (each.why.empty() ? "the store has not answered" : each.why);
  if (count == 0) return {};
  status_finding found = line_;
  found.text +=
      (count == 1 ? " the key " : ' ' + std::to_string(count) + " keys, such as ") + example;
  return {std::move(found)};
}

}  // namespace coppice::detail
