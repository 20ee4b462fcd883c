// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/simulation.hpp>

#include <chrono>
#include <deque>
#include <optional>
#include <random>
#include <utility>
#include <variant>

/// The store that simulated nodes share.
namespace simulated_store {

using namespace coppice;
using namespace std::chrono_literals;

/// What survives the nodes.
struct shared_store {
  store::table all;
  bool away = false;
  std::string away_from{};  ///< the name of one node that cannot reach it
  bool loses_replies = true;  ///< one reply to a commit in 50 is lost
  std::uint64_t last_life = 0;
};

/// As a node sees it: one thing after another, each some time away. Now and then the connection is
/// lost before the answer has come, and the same is asked again.
class connection : public actor<store::change, store::look, struct go_on> {
 public:
  connection(shared_store* to, std::string node, std::uint64_t seed)
      : to_(to),
        node_(std::move(node)),
        chance_(static_cast<std::minstd_rand::result_type>(seed)) {}
  void on(store::change c, reply_slot<store::written> slot);
  void on(store::look l, reply_slot<store::record> slot);
  void on(const go_on&);

 private:
  using commit = std::pair<store::change, reply_slot<store::written>>;
  using read = std::pair<store::look, reply_slot<store::record>>;
  void begin();

  shared_store* to_;
  std::string node_;
  std::minstd_rand chance_;
  std::deque<std::variant<commit, read>> line_;
  std::optional<store::written> done_;
  std::optional<store::record> found_;
};
struct go_on {};

inline void connection::on(store::change c, reply_slot<store::written> slot) {
  line_.emplace_back(commit{std::move(c), std::move(slot)});
  if (line_.size() == 1) begin();
}
inline void connection::on(store::look l, reply_slot<store::record> slot) {
  line_.emplace_back(read{std::move(l), std::move(slot)});
  if (line_.size() == 1) begin();
}
inline void connection::begin() { send_after(std::chrono::milliseconds{chance_() % 3}, go_on{}); }
inline void connection::on(const go_on&) {
  if (to_->away || to_->away_from == node_) {
    send_after(5ms, go_on{});
    return;
  }
  auto& first = line_.front();
  if (auto* const c = std::get_if<commit>(&first)) {
    if (!done_) {
      done_ = to_->all.write(c->first);
      if (to_->loses_replies && chance_() % 50 == 0) done_.reset();
      return begin();
    }
    c->second.answer(*std::exchange(done_, std::nullopt));
  } else {
    auto& r = std::get<read>(first);
    if (!found_) {
      found_ = to_->all.read(r.first);
      return begin();
    }
    r.second.answer(*std::exchange(found_, std::nullopt));
  }
  line_.pop_front();
  if (!line_.empty()) begin();
}

/// Connects a node that is starting to the store.
inline store::address connect_store(testing::simulated_node& node, shared_store& to,
                                    std::uint64_t seed) {
  const auto engine =
      node.system().spawn<connection>({.id = "store"}, &to, node.name(), seed + node.life());
  detail::core& core = detail::core_of(node.system());
  core.open_store = [engine] { return detail::cell_ptr{detail_ref::get(engine)}; };
  core.last_call = ++to.last_life << 32;
  return detail_ref::make<store::address>(detail_ref::get(engine));
}

}  // namespace simulated_store
