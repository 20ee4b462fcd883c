// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/chaos/chaos_plan.hpp>

#include <coppice/runtime/command/status.hpp>

#include <algorithm>
#include <array>
#include <random>
#include <set>
#include <utility>

namespace coppice::command::chaos {

namespace {

constexpr std::array<std::string_view, 7> fault_names{"kill",  "pause", "cut", "restart",
                                                      "actor", "store", "segv"};

/// Draws without replacement, and refills when it is empty. The standard's distributions and
/// `shuffle` differ between libraries, so they are not used.
template <class T>
class urn {
 public:
  explicit urn(const std::vector<T>& items) : all_(items.begin(), items.end()) {}

  std::size_t size() const noexcept { return all_.size(); }
  T draw(std::mt19937_64& random) {
    if (left_.empty()) left_.assign(all_.begin(), all_.end());
    std::swap(left_[random() % left_.size()], left_.back());
    T drawn = std::move(left_.back());
    left_.pop_back();
    return drawn;
  }

 private:
  std::set<T> all_;
  std::vector<T> left_;
};

void add_details(fault& f, const std::set<std::string>& nodes, std::mt19937_64& random) {
  // From below the failure detection time of either profile to above the loopback session limit.
  if (f.kind == fault_kind::pause || f.kind == fault_kind::cut ||
      (f.member != 0 && random() % 2 == 0))
    f.lasts = std::chrono::milliseconds{500 + 100 * (random() % 36)};
  if (f.kind == fault_kind::actor) f.choice = random();
  if (f.kind != fault_kind::cut) return;
  for (const std::string& peer : nodes)
    if (peer != f.node) f.peers.push_back(peer);
  f.both_ways = random() % 2 == 0;
  if (random() % 2 == 0) f.peers = {f.peers[random() % f.peers.size()]};
}

}  // namespace

std::string_view name_of(fault_kind kind) noexcept {
  return fault_names[static_cast<std::size_t>(kind)];
}

std::optional<fault_kind> fault_named(std::string_view name) noexcept {
  const auto* const found = std::find(fault_names.begin(), fault_names.end(), name);
  if (found == fault_names.end()) return std::nullopt;
  return static_cast<fault_kind>(found - fault_names.begin());
}

std::string describe(const fault& what) {
  if (const std::string who = " store member " + std::to_string(what.member); what.member != 0)
    return what.lasts.count() > 0 ? "pause" + who + " for " + duration_text(what.lasts)
                                  : "kill" + who;
  if (what.kind == fault_kind::store) return "kill the store";
  if (what.kind == fault_kind::actor) return "kill an actor on " + what.node;
  std::string text = std::string{name_of(what.kind)} + ' ' + what.node;
  if (what.kind == fault_kind::cut)
    text +=
        (what.both_ways ? " <-> " : " -> ") + (what.peers.size() == 1 ? what.peers.front() : "all");
  return what.lasts.count() > 0 ? text + " for " + duration_text(what.lasts) : text;
}

std::vector<plan_step> make_plan(const plan_options& options) {
  std::mt19937_64 random{options.seed};
  urn<fault_kind> kinds{options.kinds};
  urn<std::string> victims{options.victims};
  urn<std::size_t> members{options.members};
  const std::set<std::string> nodes{options.nodes.begin(), options.nodes.end()};
  std::vector<plan_step> plan;
  for (std::chrono::milliseconds at{0}; at < options.duration; at += options.every) {
    std::vector<fault> faults;
    const auto is_affected = [&faults](const std::string& node) {
      return std::any_of(faults.begin(), faults.end(),
                         [&node](const fault& other) { return other.node == node; });
    };
    for (std::size_t n = 0; n < std::min(options.at_once, victims.size()); ++n) {
      fault next{.kind = kinds.draw(random)};
      if (next.kind == fault_kind::store && is_affected({})) continue;
      while (next.kind != fault_kind::store && (next.node.empty() || is_affected(next.node)))
        next.node = victims.draw(random);
      if (next.kind == fault_kind::store && members.size() > 0) next.member = members.draw(random);
      add_details(next, nodes, random);
      faults.push_back(std::move(next));
    }
    plan.push_back({at, std::move(faults)});
  }
  return plan;
}

}  // namespace coppice::command::chaos
