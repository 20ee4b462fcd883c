// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/channel_backlog_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/cluster/channel_member_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

channel_backlog::channel_backlog(core& home, std::string channel_path,
                                 const channel_event_type& carried)
    : path(std::move(channel_path)),
      type(carried),
      record(channel_member::record_for(carried.event)),
      budget(buffer_budget::of(home)),
      missed(home.metrics.own(metric_kind::counter, "coppice_channel_missed_total",
                              "Events that members missed because of a full mailbox, the memory "
                              "limit or the quarantine.",
                              {{"channel", path}})) {}

channel_backlog::shared_event* channel_backlog::share(const void* value, std::size_t references) {
  auto made = std::make_unique<shared_event>();
  made->value = type.clone(value);
  made->bytes = type.bytes(made->value);
  made->references = references;
  count(static_cast<std::int64_t>(made->bytes + block_step));
  return made.release();
}

void channel_backlog::release(shared_event* event) noexcept {
  if (event->references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  count(-static_cast<std::int64_t>(event->bytes + block_step));
  type.destroy_clone(event->value);
  delete event;
}

void channel_backlog::count(std::int64_t change) noexcept {
  const std::lock_guard lock{bytes_mutex_};
  bytes_ += change;
  update_account();
}

std::shared_ptr<channel_backlog::drop_group> channel_backlog::new_drop_group() {
  const std::lock_guard lock{bytes_mutex_};
  return std::make_shared<drop_group>(drop_group{.max_bytes = std::max<std::int64_t>(bytes_, 0)});
}

void channel_backlog::add_dropping(drop_group& group, std::int64_t bytes) noexcept {
  const std::lock_guard lock{bytes_mutex_};
  bytes_ += std::min(group.member_bytes, group.max_bytes);
  group.member_bytes += bytes;
  bytes_ -= std::min(group.member_bytes, group.max_bytes);
  update_account();
}

/// Requires the lock.
void channel_backlog::update_account() noexcept {
  account_.set(static_cast<std::size_t>(std::max<std::int64_t>(bytes_, 0)), pace::unmeasured,
               *this);
}

/// An event is freed only when all its members have dropped it, so the largest one is not enough.
void channel_backlog::release_buffers() {
  const auto all = members();
  std::size_t most = 0;
  for (const auto& member : all) most = std::max(most, member->droppable_bytes());
  const auto group = new_drop_group();
  for (const auto& member : all)
    if (member->droppable_bytes() > most / 2) member->begin_drop(group);
}

channel_backlog::member_list::iterator channel_backlog::add(
    const std::shared_ptr<channel_member>& member) {
  const std::lock_guard lock{members_mutex_};
  return members_.emplace(members_.end(), member);
}

void channel_backlog::remove(member_list::iterator member) noexcept {
  const std::lock_guard lock{members_mutex_};
  members_.erase(member);
}

std::vector<std::shared_ptr<channel_member>> channel_backlog::members() const {
  std::vector<std::shared_ptr<channel_member>> all;
  const std::lock_guard lock{members_mutex_};
  all.reserve(members_.size());
  for (const auto& each : members_)
    if (auto member = each.lock()) all.push_back(std::move(member));
  return all;
}

}  // namespace coppice::detail
