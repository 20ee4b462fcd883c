// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/registry/entry_table_private.hpp>

#include <algorithm>
#include <functional>
#include <iterator>
#include <string_view>

#include <boost/unordered/unordered_flat_set.hpp>

namespace coppice::detail {

/// The keys, which never move. The slots have the hashes, so a change reads no other key. Among a
/// million keys, each such read would be a cache miss.
class entry_table::key_index {
 public:
  const keyed* find(std::string_view key) const {
    const auto found = slots_.find(sought{key});
    return found == slots_.end() ? nullptr : found->item.get();
  }
  keyed& find_or_add(std::string key) {
    const sought wanted{key};
    if (const auto found = slots_.find(wanted); found != slots_.end()) return *found->item;
    return *slots_.insert({wanted.hash, std::make_unique<keyed>(std::move(key), key_state{})})
                .first->item;
  }
  void erase(const keyed& removed) {
    slots_.erase(slots_.find(sought{removed.first}));
    if (slots_.bucket_count() > 1'024 && slots_.size() < slots_.bucket_count() / 16)
      slots_.rehash(0);
  }
  std::size_t size() const noexcept { return slots_.size(); }

 private:
  struct sought {
    std::string_view text;
    std::size_t hash = std::hash<std::string_view>{}(text);
    std::string_view key() const noexcept { return text; }
  };
  struct slot {
    std::size_t hash;
    std::unique_ptr<keyed> item;
    std::string_view key() const noexcept { return item->first; }
  };
  struct by_key {
    using is_transparent = void;
    std::size_t operator()(const auto& x) const noexcept { return x.hash; }
    bool operator()(const auto& a, const auto& b) const noexcept {
      return a.hash == b.hash && a.key() == b.key();
    }
  };

  boost::unordered_flat_set<slot, by_key, by_key> slots_;
};

entry_table::entry_table(std::atomic<std::size_t>& memory)
    : memory_(memory), keys_(std::make_unique<key_index>()) {}
entry_table::~entry_table() = default;

std::size_t entry_table::key_count() const noexcept { return keys_->size(); }

std::size_t entry_table::add_source(std::string node) {
  sources_.push_back({std::move(node)});
  return sources_.size() - 1;
}

void entry_table::put(std::size_t source, std::uint64_t handle, keyed_value added,
                      std::uint64_t stamp) {
  records& all = sources_[source].values;
  record& place = all.try_emplace(all.end(), handle)->second;
  place.stamp = stamp;
  if (place.value && place.value->id == added.value->id)
    return effects_.released.push_back(std::move(added.value));
  if (place.value) unlink(place);
  added.value->node = &sources_[source].node;
  place.value = std::move(added.value);
  link(place, std::move(added.key));
}

void entry_table::remove(std::size_t source, std::uint64_t handle) {
  records& all = sources_[source].values;
  const auto found = all.find(handle);
  if (found == all.end()) return;
  unlink(found->second);
  all.erase(found);
}

bool entry_table::sweep(std::size_t source, std::uint64_t stamp, std::uint64_t& handle,
                        std::size_t count) {
  records& all = sources_[source].values;
  auto next = all.lower_bound(handle);
  for (; next != all.end() && count > 0; --count) {
    const auto each = next++;
    if (each->second.stamp >= stamp) continue;
    unlink(each->second);
    all.erase(each);
  }
  if (next != all.end()) handle = next->first;
  return next != all.end();
}

void entry_table::link(record& added, std::string key) {
  added.key_ = &keys_->find_or_add(std::move(key));
  key_state& state = added.key_->second;
  added.position_ = ++last_position_;
  added.newer_ = nullptr;
  added.older_ = std::exchange(state.newest, &added);
  if (added.older_) added.older_->newer_ = &added;
  ++state.size;
  ++size_;
  if (state.woken == state.followers.size()) return;
  for (follow* const each : state.followers) wake(*each);
}

void entry_table::unlink(record& removed) {
  key_state& state = removed.key_->second;
  (removed.newer_ ? removed.newer_->older_ : state.newest) = removed.older_;
  if (removed.older_) removed.older_->newer_ = removed.newer_;
  --state.size;
  --size_;
  std::size_t untold = 0;
  ++last_removal_;
  for (follow* const each : state.followers) {
    if (each->seen_ < removed.position_) continue;
    if (each->first_removal_ == 0) {
      each->first_removal_ = last_removal_;
      holders_.emplace(each->number_, each);
    }
    each->held_bytes_ += removed.value->bytes;
    ++untold;
    wake(*each);
  }
  if (untold > 0) {
    if (!state.removals) state.removals = std::make_unique<std::map<std::uint64_t, removal>>();
    state.removals->emplace_hint(state.removals->end(), last_removal_,
                                 removal{removed.value, removed.position_, untold});
    memory_ += removal_bytes;
  }
  effects_.released.push_back(std::move(removed.value));
  erase_if_unused(*removed.key_);
}

void entry_table::erase_if_unused(keyed& key) {
  if (!key.second.newest && key.second.followers.empty()) keys_->erase(key);
}

std::vector<listed_ptr> entry_table::find(const std::string& key) const {
  std::vector<listed_ptr> all;
  const keyed* const found = keys_->find(key);
  if (!found) return all;
  all.reserve(found->second.size);
  for (const record* each = found->second.newest; each; each = each->older_)
    all.push_back(each->value);
  return all;
}

void entry_table::sort(std::vector<listed_ptr>& values) {
  std::ranges::reverse(values);  // most are then in order already
  std::ranges::sort(values, [](const listed_ptr& a, const listed_ptr& b) {
    return a->node == b->node ? a->id < b->id : *a->node < *b->node;
  });
}

// ---- followers ----------------------------------------------------------------------------------

void entry_table::add_follower(follow& added, const std::string& key) {
  added.key_ = &keys_->find_or_add(key);
  std::vector<follow*>& all = added.key_->second.followers;
  added.index_ = all.size();
  added.number_ = ++last_follower_;
  all.push_back(&added);
  wake(added);
}

void entry_table::remove_follower(follow& removed) {
  std::ranges::move(take_removed(removed), std::back_inserter(effects_.released));
  std::erase(effects_.woken, &removed);
  if (removed.is_woken_) --removed.key_->second.woken;
  std::vector<follow*>& all = removed.key_->second.followers;
  all[removed.index_] = all.back();
  all.back()->index_ = removed.index_;
  all.pop_back();
  erase_if_unused(*std::exchange(removed.key_, nullptr));
}

void entry_table::wake(follow& changed) {
  if (std::exchange(changed.is_woken_, true)) return;
  ++changed.key_->second.woken;
  effects_.woken.push_back(&changed);
}

entry_changes entry_table::take(follow& of) {
  entry_changes changes{{}, take_removed(of)};
  for (const record* each = of.key_->second.newest; each && each->position_ > of.seen_;
       each = each->older_)
    changes.added.push_back(each->value);
  of.seen_ = last_position_;
  if (std::exchange(of.is_woken_, false)) --of.key_->second.woken;
  return changes;
}

std::vector<listed_ptr> entry_table::take_removed(follow& of) {
  std::vector<listed_ptr> taken;
  if (of.first_removal_ == 0) return taken;
  auto& all = of.key_->second.removals;
  for (auto next = all->lower_bound(std::exchange(of.first_removal_, 0)); next != all->end();) {
    const auto each = next++;
    if (of.seen_ < each->second.position) continue;
    taken.push_back(each->second.value);
    if (--each->second.untold > 0) continue;
    all->erase(each);
    memory_ -= removal_bytes;
  }
  if (all->empty()) all.reset();
  holders_.erase(of.number_);
  of.held_bytes_ = 0;
  return taken;
}

entry_table::effects entry_table::take_effects() noexcept {
  if (holds_notices_) return {{}, std::exchange(effects_.released, {})};
  return std::exchange(effects_, {});
}

}  // namespace coppice::detail
