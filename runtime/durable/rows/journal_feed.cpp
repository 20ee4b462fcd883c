// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/journal_feed_private.hpp>

#include <coppice/supervision/children.hpp>
#include <coppice/supervision/groups/detail/messages_missed.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>
#include <coppice/supervision/groups/node_feed_private.hpp>

#include <algorithm>

namespace coppice::detail {

/// Sent between nodes: fields are appended.
struct journals_grew {
  static constexpr std::string_view name = "coppice.appended";
  std::vector<std::uint64_t> keys;
};
struct hints_due {
  using runtime_only = void;
  bool has_waited = false;
};

class journal_feed::announcer final
    : public actor<journals_grew, hints_due, messages_missed, group_peers, get_group_state> {
 public:
  explicit announcer(std::shared_ptr<journal_feed> feed) : feed_(std::move(feed)) {
    const std::lock_guard lock{feed_->mutex_};
    feed_->announcer_ = cell_;
    feed_->incarnation_ = incarnation();
    feed_->pending_.clear();
  }
  ~announcer() {
    const std::lock_guard lock{feed_->mutex_};
    if (feed_->announcer_ == cell_) feed_->announcer_ = nullptr;
  }

  void started() { update(); }
  done on(const group_peers& elsewhere) {
    peers_ = elsewhere.all;
    update();
    if (elsewhere.leaving) release_feed(*cell_);
    return {};
  }
  group_state on(const get_group_state&) const {
    const std::uint32_t count = has_observers_ == true ? 1 : 0;
    return {count, count};
  }
  void on(const messages_missed&) { on(journals_grew{}); }
  void on(const hints_due& due) {
    update();
    // No node then gets more than 1,000 messages a second.
    if (!due.has_waited)
      return void(send_after(milliseconds{4 + context_of(*cell_).nodes}, hints_due{true}));
    std::unique_lock lock{feed_->mutex_};
    std::vector<std::uint64_t> keys = std::exchange(feed_->pending_, {});
    lock.unlock();
    std::ranges::sort(keys);
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    if (keys.empty()) return;
    for (const group_peer& peer : peers_)
      send(detail_ref::make<ref<journals_grew>>(detail_ref::get(peer.group)), journals_grew{keys});
    on(journals_grew{std::move(keys)});
  }
  void on(const journals_grew& news) {
    const std::lock_guard lock{feed_->mutex_};
    for (const auto& [owner, call] : feed_->observers_) call(news.keys);
  }

 private:
  void update() {
    std::unique_lock lock{feed_->mutex_};
    const bool has_any = !feed_->observers_.empty();
    feed_->is_observed_ = has_any || !peers_.empty();
    lock.unlock();
    if (std::exchange(has_observers_, has_any) != has_any) announce_feed(*cell_, has_any);
  }

  const std::shared_ptr<journal_feed> feed_;
  std::vector<group_peer> peers_;
  std::optional<bool> has_observers_;  ///< as last announced
};

class journal_feed::deferred_hint final : public deferred_output {
 public:
  deferred_hint(std::shared_ptr<journal_feed> to, std::uint64_t key) noexcept
      : to_(std::move(to)), key_(key) {}
  void release() noexcept override {
    constexpr std::size_t max_pending = 20'000;
    const std::lock_guard lock{to_->mutex_};
    std::vector<std::uint64_t>& keys = to_->pending_;
    if (keys.empty() ? to_->wake() : keys.size() < max_pending && keys.back() != key_)
      keys.push_back(key_);
  }

 private:
  const std::shared_ptr<journal_feed> to_;
  const std::uint64_t key_;
};

bool journal_feed::wake() {
  auto* const notice = new notice_node<hints_due>{{}, incarnation_};
  if (announcer_ && announcer_->push(notice) == lane::outcome::put) return true;
  destroy(notice);
  return false;
}

void journal_feed::add_actor(children& to, const std::string& id) {
  to.add<announcer>(id, shared_from_this());
}

void journal_feed::announce(persister& actor) {
  if (is_observed_) actor.defer(new deferred_hint{shared_from_this(), route_hash(actor.key())});
}

void journal_feed::observe(const void* owner, observer call) {
  const std::lock_guard lock{mutex_};
  if (call) observers_[owner] = std::move(call);
  else observers_.erase(owner);
  wake();
}

}  // namespace coppice::detail
