// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/move_private.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>
#include <coppice/runtime/store/rewind_detector_private.hpp>
#include <coppice/runtime/store/shards/shard_list_private.hpp>
#include <coppice/runtime/store/tombstone_sweeper_private.hpp>

#include <utility>
#include <vector>

namespace coppice::store {

namespace {

class shard_mover {
 public:
  shard_mover(shard_servers& servers, std::span<const std::string> configured,
              const shard_list& list, const move_request& request)
      : servers_(servers),
        request_(request),
        home_url_(configured.front()),
        home_id_(list.shards.front().id),
        source_(list.url_of(request.shard, configured)),
        entry_(list.shards[request.shard]) {}

  result<move_outcome> run() {
    const std::string& target = request_.target;
    const bool stays = target.empty() || target == source_;
    if (stays && entry_.target.empty()) return move_outcome{source_, source_, false};
    if (auto done = stays ? cancel() : move(); !done) return done.error();
    return move_outcome{source_, stays ? source_ : target, true};
  }

 private:
  result<void> move() {
    const auto leftover = check_target();
    if (!leftover) return of_target(leftover.error());
    if (request_.copies)
      if (const auto source = identity_at(source_); !source) return of_source(source.error());
    if (auto begun = begin_attempt(request_.target); !begun) return begun;
    const auto id = request_.copies ? copy(*leftover) : change_address();
    const auto done = id ? publish(*id, request_.target) : id.error();
    if (done) return {};
    const bool is_cancelled = cancel().has_value();
    return error{errc::failed,
                 done.error().why()->what +
                     (is_cancelled ? ". The move is cancelled, and the shard stays where it was"
                                   : ". The shard may be unavailable until the move is finished: "
                                     "unless another `coppice store move` is doing that, run the "
                                     "command again, or with --cancel")};
  }

  result<void> cancel() {
    if (auto begun = begin_attempt(entry_.target); !begun) return begun;
    const auto id = relabel(source_, shard_label::phase::serving);
    if (!id) return of_source(error{errc::failed, id.error().why()});
    return publish(*id, entry_.url);
  }

  /// Returns the target's identity. Only a former or unfinished copy of this shard is overwritten.
  result<std::string> check_target() {
    if (!request_.copies) {
      if (const auto found = servers_.inspect(request_.target); found && found->id.empty())
        return error{errc::invalid, "it is empty; omit --no-copy to copy the shard there"};
      return identity_at(request_.target);
    }
    if (!entry_.target.empty() && entry_.target != request_.target)
      return error{errc::invalid, "the shard is already being moved to " +
                                      detail::redacted(entry_.target) +
                                      "; finish that move, or end it with --cancel"};
    const auto found = servers_.inspect(request_.target);
    if (!found) return found.error();
    if (found->id.empty()) return found->id;
    const auto label = shard_label::in(found->id);
    if (!label || label->store != entry_.label().store)
      return error{errc::invalid,
                   "it already holds another store with this cluster's name, such as one from "
                   "before a restore; choose an empty database or etcd cluster"};
    if (!label->is_same_shard(entry_.label()))
      return error{errc::invalid, "it already holds shard " + std::to_string(label->index) +
                                      " of this store; choose an empty database or etcd cluster"};
    if (label->copy == entry_.label().copy)
      return error{errc::invalid,
                   "it is the shard's own database, or a clone of it; if only the address has "
                   "changed, add --no-copy"};
    if (label->generation > entry_.generation) return changed_concurrently();
    return found->id;
  }

  /// The current identity of the copy in use, which an earlier attempt may have changed.
  result<std::string> identity_at(const std::string& url) {
    const auto found = servers_.inspect(url);
    if (!found) return found.error();
    const auto label = shard_label::in(found->id);
    const shard_label listed = entry_.label();
    if (!label || label->copy != listed.copy || label->generation < listed.generation)
      return error{errc::invalid, describe_mismatch(found->id, listed)};
    if (label->generation > entry_.generation) return changed_concurrently();
    return found->id;
  }

  shard_label next_label() const {
    shard_label next = entry_.label();
    next.generation = entry_.generation;
    return next;
  }

  result<std::string> relabel(const std::string& url, shard_label::phase state) {
    const auto current = identity_at(url);
    if (!current) return current.error();
    std::string next = next_label().with(state).id();
    if (auto done = servers_.relabel(url, *current, next); !done) return done.error();
    return next;
  }

  /// The writer is opened before the fence, so that an unusable target causes no outage.
  result<std::string> copy(const std::string& leftover) {
    shard_label label = next_label();
    label.copy = random_process_id();
    const auto to = servers_.write(request_.target, leftover, label.id());
    if (!to) return of_target(to.error());
    const auto fenced = relabel(source_, shard_label::phase::fenced);
    if (!fenced) return of_source(fenced.error());
    const auto from = servers_.read(source_, *fenced);
    if (!from) return of_source(from.error());
    for (std::uint64_t copied = 0;;) {
      auto rows = (*from)->next();
      if (!rows) return of_source(rows.error());
      if (rows->empty()) break;
      // The ages of tombstones are expressed in the source's versions.
      std::erase_if(*rows, [](const piece& row) { return row.key == tombstone_sweeper::key; });
      if (auto added = (*to)->add(*rows); !added) return of_target(added.error());
      if (request_.progress) request_.progress(copied += rows->size());
    }
    if (auto done = (*to)->commit((*from)->last_number()); !done) return of_target(done.error());
    return label.id();
  }

  /// A clone has the same label as the shard, but relabelling it does not change the shard's.
  result<std::string> change_address() {
    auto id = relabel(request_.target, shard_label::phase::serving);
    if (!id) return of_target(id.error());
    if (const auto old = identity_at(source_); old && *old != *id)
      return of_target({errc::failed, "it is a clone, and the shard is still at its old address"});
    return id;
  }

  result<void> begin_attempt(const std::string& target) {
    return replace_entry({entry_.id, entry_.url, entry_.generation + 1, target});
  }
  result<void> publish(const std::string& id, const std::string& url) {
    return replace_entry({id, url, entry_.generation, {}});
  }

  /// Fails unless the list still has `entry_`. Moves of other shards change the same record.
  result<void> replace_entry(const shard_entry& next) {
    const auto home = servers_.open(home_url_, home_id_);
    if (!home) return at_shard(0, home_url_, home.error());
    for (std::size_t round = 0; round < 2 * max_shards; ++round) {
      const auto found = (*home)->read({shard_list_key});
      if (!found) return at_shard(0, home_url_, found.error());
      auto list = shard_list::in(found->value);
      if (!list || list->shards.at(request_.shard) != entry_) break;
      list->shards[request_.shard] = next;
      const change update{shard_list_key, found->version, list->value()};
      const auto done = (*home)->write({&update, 1});
      if (!done) return at_shard(0, home_url_, done.error());
      if (done->front().version == 0) continue;
      entry_ = next;
      return {};
    }
    return of_source({errc::failed, "another `coppice store move` has taken over"});
  }

  error of_source(const error& why) const { return at_shard(request_.shard, source_, why); }
  error of_target(const error& why) const {
    return {why.code(),
            "the target " + detail::redacted(request_.target) + ": " + to_string(why.why())};
  }

  shard_servers& servers_;
  const move_request& request_;
  const std::string home_url_, home_id_, source_;
  shard_entry entry_;  ///< as this command has last read or written it
};

}  // namespace

result<move_outcome> move_shard(shard_servers& servers, std::span<const std::string> configured,
                                const move_request& request) {
  if (request.shard == 0)
    return error{errc::invalid,
                 "shard 0 is the home, which this command cannot move; see 'Moving the home' in "
                 "docs/operating/shards.md"};
  if (request.shard >= configured.size())
    return error{errc::invalid, "there is no shard " + std::to_string(request.shard) +
                                    "; the shards are numbered from 0 to " +
                                    std::to_string(configured.size() - 1)};
  const auto list = read_shard_list(servers, configured);
  if (!list) return list.error();
  return shard_mover{servers, configured, *list, request}.run();
}

}  // namespace coppice::store
