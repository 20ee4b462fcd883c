// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/registry/entry_table_private.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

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
  added.key_ = &*keys_.try_emplace(std::move(key)).first;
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
  for (follow* const each : state.followers) {
    if (each->seen_ < removed.position_) continue;
    if (each->removed_.empty()) holders_.emplace(each->number_, each);
    const std::size_t capacity = each->removed_.capacity();
    each->removed_.push_back(removed.value);
    if (const std::size_t growth = each->removed_.capacity() - capacity)
      memory_ += growth * sizeof(listed_ptr);
    each->held_bytes_ += removed.value->bytes;
    wake(*each);
  }
  effects_.released.push_back(std::move(removed.value));
  erase_if_unused(*removed.key_);
}

void entry_table::erase_if_unused(keyed& key) {
  if (!key.second.newest && key.second.followers.empty()) keys_.erase(keys_.find(key.first));
}

std::vector<listed_ptr> entry_table::find(const std::string& key) const {
  std::vector<listed_ptr> all;
  const auto found = keys_.find(key);
  if (found == keys_.end()) return all;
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
  added.key_ = &*keys_.try_emplace(key).first;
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
  if (of.removed_.empty()) return {};
  holders_.erase(of.number_);
  memory_ -= of.removed_.capacity() * sizeof(listed_ptr);
  of.held_bytes_ = 0;
  return std::exchange(of.removed_, {});
}

}  // namespace coppice::detail
