// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/registry/entry_list_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/notify_private.hpp>
#include <coppice/actors/detail/payload_hash.hpp>
#include <coppice/runtime/cluster/detail/entry_calls.hpp>
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>

#include <limits>
#include <utility>

namespace coppice::detail {

namespace {

std::uint64_t hash_of_notices(const std::string& path, const std::string& key) {
  payload_hasher to;
  hash_fields<true>{to}(path, key);
  return to.result();
}

}  // namespace

entry_follower::entry_follower(std::shared_ptr<entry_list> of, cell& who,
                               const std::string& followed)
    : list(std::move(of)),
      actor(&who),
      incarnation(who.incarnation()),
      hash(hash_of_notices(list->path, followed)) {}

/// It is lazy, so that it has all changes up to the start of its handler.
struct entry_list::waiting_notice final : notice, pool_allocated {
  explicit waiting_notice(entry_follower& of) : follower(of.shared_from_this()) {
    type = &of.list->notice_record_;
    incarnation = of.incarnation;
  }

  static void drop(node* x) noexcept {
    const std::unique_ptr<waiting_notice> self{static_cast<waiting_notice*>(x)};
    if (self->is_open) return;
    const std::lock_guard lock{self->follower->list->mutex_};
    self->follower->waiting = nullptr;
  }
  static std::uint64_t hash_of(const node* x) {
    return static_cast<const waiting_notice*>(x)->follower->hash;
  }
  static node* open(node* x) {
    auto& self = *static_cast<waiting_notice*>(x);
    entry_follower& to = *self.follower;
    entry_list& list = *to.list;
    std::unique_lock lock{list.mutex_};
    if (to.is_evicted)
      throw bad_result{
          error{errc::limit,
                "this actor has fallen too far behind the registry " + list.path +
                    ", and the node's memory limit has no room for its waiting changes: make its "
                    "handlers faster, or raise limits.memory_bytes",
                to.actor->path()}};
    self.is_open = true;
    to.waiting = nullptr;
    entry_changes changes = list.table_.take(to);
    const std::string key = to.key();
    lock.unlock();
    entry_table::sort(changes.added);
    entry_table::sort(changes.removed);
    return list.type.make_notice(&self, list.path, key, changes);
  }

  const std::shared_ptr<entry_follower> follower;
  bool is_open = false;
};

entry_list::access::~access() {
  entry_table::effects todo = table.take_effects();
  list_.size_gauge_.value.store(static_cast<double>(table.size()), std::memory_order_relaxed);
  const tick now = list_.home_.clock.now();
  std::vector<std::unique_ptr<waiting_notice>> notices;
  notices.reserve(todo.woken.size());
  for (entry_table::follow* const each : todo.woken) {
    auto& follower = static_cast<entry_follower&>(*each);
    follower.waiting = notices.emplace_back(std::make_unique<waiting_notice>(follower)).get();
    follower.waits_since = now;
  }
  cell_ptr messenger;
  if (list_.messenger_ && !list_.is_work_announced_ && list_.has_new_work(now)) {
    list_.is_work_announced_ = true;
    messenger = list_.messenger_;
  }
  lock_.unlock();
  for (auto& each : notices) {
    const cell_ptr to = each->follower->actor;
    push_notice(*to, each.release());
  }
  if (messenger) notify(*messenger, entry_work_due{list_.shared_from_this()});
}

void entry_list::access::on_work_taken(cell& messenger) const noexcept {
  if (!list_.messenger_) list_.messenger_ = cell_ptr{&messenger};
  list_.is_work_announced_ = false;
  list_.is_meeting_announced_ = sync.has_met_peers();
  list_.announced_due_ = sync.due_at();
}

/// Requires the lock.
bool entry_list::has_new_work(tick now) const noexcept {
  if (!is_meeting_announced_ && sync_.has_met_peers()) return true;
  const std::optional<tick> due = sync_.due_at();
  return due && (*due <= now || !announced_due_ || *due < *announced_due_);
}

entry_list::entry_list(core& home, entry_lists& among, std::string at, const entry_type& of,
                       entry_sync::setup nodes)
    : all(among),
      path(std::move(at)),
      type(of),
      has_refs(of.value.wire->shape().find('r') != std::string::npos),
      home_(home),
      memory_(among.memory().sum()),
      notice_record_{{.destroy = &waiting_notice::drop,
                      .event = &of.changed,
                      .kind = node_kind::notice,
                      .hash = &waiting_notice::hash_of,
                      .fingerprint = lazy_node_type::mark},
                     &waiting_notice::open},
      size_gauge_(home.metrics.own(metric_kind::gauge, "coppice_registry_entries",
                                   "Entries of all nodes in this node's copy of a registry.",
                                   {{"registry", path}})),
      sync_(table_, std::move(nodes)) {}

void entry_list::count(listed_value& value, std::size_t further_bytes) const noexcept {
  value.bytes += static_cast<std::uint32_t>(further_bytes);
  value.counted_in = memory_.get();
  memory_->fetch_add(value.bytes, std::memory_order_relaxed);
}

std::size_t entry_list::size() const {
  const std::lock_guard lock{mutex_};
  return table_.size();
}

std::vector<listed_ptr> entry_list::find(const std::string& key) const {
  std::unique_lock lock{mutex_};
  std::vector<listed_ptr> found = table_.find(key);
  lock.unlock();
  entry_table::sort(found);
  return found;
}

void entry_list::unfollow(entry_follower& ended) {
  const access locked{*this};
  if (!ended.is_evicted) table_.remove_follower(ended);
  if (ended.waiting) ended.waiting->incarnation = 0;  // the cell discards it
}

void entry_list::add_holders(tick before, std::vector<holder>& to) const {
  const std::lock_guard lock{mutex_};
  for (const auto& [number, each] : table_.holders())
    if (auto& follower = static_cast<entry_follower&>(*each); follower.waits_since <= before)
      to.push_back({follower.shared_from_this(), follower.held_bytes()});
}

void entry_list::evict(entry_follower& slow) {
  const access locked{*this};
  if (slow.held_bytes() == 0) return;  // it has caught up, or has ended
  slow.is_evicted = true;
  table_.remove_follower(slow);
}

void entry_list::set_receiver(cell& actor) {
  cell_ptr old{&actor};
  const std::lock_guard lock{mutex_};
  std::swap(receiver_, old);
}

cell_ptr entry_list::receiver() const {
  const std::lock_guard lock{mutex_};
  return receiver_;
}

void entry_list::close() {
  std::unique_lock lock{mutex_};
  for (std::size_t peer = 0; peer < sync_.peers().size(); ++peer) {
    std::uint64_t from = 0;
    table_.sweep(peer + 1, std::numeric_limits<std::uint64_t>::max(), from, table_.size());
  }
  const entry_table::effects ended = table_.take_effects();
  const cell_ptr receiver = std::move(receiver_), messenger = std::move(messenger_);
  lock.unlock();
}

std::vector<listed_ptr> find_values(const entry_list& in, const std::string& key) {
  return in.find(key);
}

}  // namespace coppice::detail
