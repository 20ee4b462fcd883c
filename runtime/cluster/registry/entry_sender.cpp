// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/registry/entry_sender_private.hpp>

#include <utility>

namespace coppice::detail {

namespace {

constexpr tick first_backoff_ms = 25;
/// A peer that answers `later` is about to accept updates.
constexpr tick busy_backoff_ms = 100;
constexpr std::size_t encoded_id_bytes = 9;

/// All peers and registries share these times, and therefore one wake-up.
tick next_idle_time(tick now) noexcept {
  return (now / entry_sender::idle_interval_ms + 1) * entry_sender::idle_interval_ms;
}

}  // namespace

void entry_sender::restart() {
  ++list_;
  is_list_open_ = is_healthy_ = false;
  confirmed_ = sent_up_to_ = 0;
  removed_ = {};
  unreadable_.clear();
  unresolved_.clear();
  sent_.reset();
  additions_from_ = 0;
  hurry();
}

void entry_sender::hurry() noexcept { next_at_ = backoff_ = 0; }

void entry_sender::on_ended(const listed_value& old, bool is_replaced) {
  unreadable_.erase(old.id);
  unresolved_.erase(old.id);
  if (!is_replaced && old.first_id <= sent_up_to_) removed_.push_back(old.first_id);
}

std::optional<tick> entry_sender::due_at() const noexcept {
  if (sent_) return std::nullopt;
  if (!is_healthy_) return next_at_;
  if (!removed_.empty()) return 0;
  if (has_additions()) return std::min(additions_from_, next_at_);
  return unresolved_.empty() ? next_at_
                             : std::min(std::max(repeats_from_, additions_from_), next_at_);
}

untyped_update entry_sender::next(tick now) {
  if (!is_list_open_) list_end_ = newest_id();
  in_flight sent{.number = ++last_number_, .up_to = confirmed_};
  untyped_update update{{.list = list_, .number = sent.number, .begins_list = !is_list_open_}, {}};
  if (is_healthy_) add_changes(update, sent, now);
  update.head.completes_list = sent.up_to >= list_end_;
  sent_up_to_ = std::max(sent_up_to_, sent.up_to);
  sent_ = std::move(sent);
  return update;
}

void entry_sender::add_changes(untyped_update& to, in_flight& sent, tick now) const {
  sent.removals = std::min({removed_.size(), changes_, max_bytes_ / encoded_id_bytes});
  to.head.removed.assign(removed_.begin(),
                         removed_.begin() + static_cast<std::ptrdiff_t>(sent.removals));
  if (sent.removals < removed_.size() || now < additions_from_) return;
  std::size_t bytes = sent.removals * encoded_id_bytes;
  for (auto each = own_.upper_bound(confirmed_); each != own_.end(); ++each) {
    const listed_ptr& value = each->second.value;
    if (!append(to, bytes, value)) return;
    ++sent.additions;
    sent.up_to = sent.last_id = value->id;
    sent.last_first_id = value->first_id;
  }
  sent.up_to = std::max(sent.up_to, list_end_);
  if (now < repeats_from_) return;
  auto each = unresolved_.upper_bound(last_repeated_);
  if (each == unresolved_.end()) each = unresolved_.begin();
  for (; each != unresolved_.end() && append(to, bytes, own_.at(*each).value); ++each)
    sent.repeated.push_back(*each);
}

/// False: the update is full.
bool entry_sender::append(untyped_update& to, std::size_t& bytes, const listed_ptr& value) const {
  bytes += value->encoded_bytes + 2 * encoded_id_bytes + 2;
  const std::size_t count = to.head.removed.size() + to.added.size();
  if (count >= changes_ || (count > 0 && bytes > max_bytes_)) return false;
  to.added.push_back(value);
  return true;
}

void entry_sender::on_reply(const update_reply& reply, tick now) {
  const in_flight sent = std::exchange(sent_, std::nullopt).value();
  const update_outcome outcome = reply.outcome;
  if (outcome == update_outcome::send_all) return restart();
  if (outcome != update_outcome::applied && outcome != update_outcome::full)
    return retry_later(busy_backoff_ms, now);
  is_list_open_ = is_healthy_ = true;
  backoff_ = 0;
  next_at_ = next_idle_time(now);
  removed_.erase(removed_.begin(), removed_.begin() + static_cast<std::ptrdiff_t>(sent.removals));
  if (outcome == update_outcome::full) {
    additions_from_ = next_at_;
    return;
  }
  confirmed_ = sent.up_to;
  if (sent.removals + sent.additions + sent.repeated.size() > 0)
    changes_ = std::min(2 * changes_, max_changes);
  note_unresolved(sent, reply.unresolved, now);
}

void entry_sender::note_unresolved(const in_flight& sent, const std::vector<std::uint64_t>& ids,
                                   tick now) {
  for (const std::uint64_t id : sent.repeated) unresolved_.erase(id);
  if (!sent.repeated.empty()) last_repeated_ = sent.repeated.back();
  for (const std::uint64_t id : ids)
    if (own_.contains(id)) unresolved_.insert(id);
  if (!ids.empty()) repeats_from_ = next_idle_time(now);
}

void entry_sender::on_failure(update_failure why, tick now) {
  const in_flight sent = std::exchange(sent_, std::nullopt).value();
  // Smaller updates get through a slow link, and find the value that the peer cannot decode.
  if (const std::size_t count = sent.removals + sent.additions; count > 0)
    changes_ = std::max<std::size_t>(count / 2, 1);
  if (why != update_failure::unreadable || sent.additions == 0)
    return retry_later(idle_interval_ms, now);
  if (sent.additions > 1) return;
  confirmed_ = sent.up_to;
  removed_.push_back(sent.last_first_id);  // the value that it has replaced
  if (own_.contains(sent.last_id)) unreadable_.insert(sent.last_id);
}

void entry_sender::retry_later(tick longest, tick now) noexcept {
  is_healthy_ = false;
  backoff_ = std::clamp(2 * backoff_, first_backoff_ms, longest);
  next_at_ = backoff_ == idle_interval_ms ? next_idle_time(now) : now + backoff_;
}

}  // namespace coppice::detail
