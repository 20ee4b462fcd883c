// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/readiness.hpp>

#include <algorithm>
#include <utility>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/unready.hpp>

namespace coppice {

void ready(const actor_base& here, bool is_ready, std::string_view why) noexcept {
  detail::cell& me = detail::cell_of::get(here);
  if (observer* const watch = me.home().watch)
    watch->on_readiness(detail::readiness{me, is_ready, why});
}

namespace detail {

namespace {

constexpr std::size_t longest_reason = 500, most_reasons = 20;

bool lives(const cell& x, std::uint32_t incarnation) noexcept {
  const cell_state now = x.state();
  return x.incarnation() == incarnation && now != cell_state::down && now != cell_state::ended;
}

}  // namespace

// Removed entries are destroyed outside the lock: the last reference to a cell destroys its
// constructor arguments, which runs user code.

std::vector<cell_ptr> unready_actors::take_ended() {
  std::vector<cell_ptr> ended;
  std::erase_if(all_, [&ended](const auto& each) {
    const entry& e = each.second;
    if (lives(*e.who, e.incarnation)) return false;
    ended.push_back(e.who);
    return true;
  });
  look_at_ = std::max<std::size_t>(1, 2 * all_.size());
  return ended;
}

bool unready_actors::note(const readiness& said) {
  std::vector<cell_ptr> ended;
  std::lock_guard lock{mutex_};
  if (closed_) return false;
  const auto found = all_.find(&said.here);
  if (said.ready) {
    if (found == all_.end()) return false;
    ended.push_back(std::move(found->second.who));
    const bool was_unready = found->second.incarnation == said.incarnation();
    all_.erase(found);
    return was_unready;
  }
  std::string why = clipped(said.why, longest_reason);
  if (found != all_.end()) {
    entry& e = found->second;
    const bool news = e.incarnation != said.incarnation() || e.why != why;
    e.incarnation = said.incarnation();
    e.why = std::move(why);
    return news;
  }
  if (all_.size() >= look_at_) ended = take_ended();
  all_.emplace(&said.here, entry{cell_ptr{&said.here}, said.incarnation(), std::move(why)});
  return true;
}

std::vector<std::string> unready_actors::reasons() {
  std::vector<cell_ptr> ended;
  std::vector<std::string> texts;
  {
    std::lock_guard lock{mutex_};
    ended = take_ended();
    texts.reserve(all_.size());
    for (const auto& [x, e] : all_)
      texts.push_back(e.who->path() + " is not ready" + (e.why.empty() ? "" : ": " + e.why));
  }
  std::sort(texts.begin(), texts.end());
  if (texts.size() > most_reasons) {
    const std::size_t others = texts.size() - most_reasons;
    texts.resize(most_reasons);
    texts.push_back(std::to_string(others) + " more actors are not ready");
  }
  return texts;
}

void unready_actors::close() noexcept {
  std::unordered_map<const cell*, entry> all;
  std::lock_guard lock{mutex_};
  closed_ = true;
  all.swap(all_);
}

}  // namespace detail
}  // namespace coppice
