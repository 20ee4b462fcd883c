// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/session_private.hpp>

#include <coppice/runtime/engines/etcd/maintenance_private.hpp>
#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <algorithm>
#include <thread>
#include <utility>

namespace coppice::store {

namespace {

/// A server that loses its leader during a request takes 7 s to report it, whereas a repeated
/// request finds the new leader much sooner. The timeout doubles for a server that is merely slow.
constexpr std::chrono::milliseconds first_etcd_timeout{1'000}, longest_etcd_timeout{8'000};

constexpr std::size_t min_bytes_between_compactions = std::size_t{4} << 20;

}  // namespace

result<void> etcd_session::open() {
  options_.timeout = std::max(options_.timeout, first_etcd_timeout);
  // Not a transaction: a server that is over its quota may refuse even one that only reads.
  const std::string read_mark = etcd_range{keys_.mark()}.text();
  auto found = post("KV/Range", read_mark, true);
  if (found && first_entry(*found).revision == 0 && options_.id.empty()) {
    if (options_.has_replicas) {  // the founding member alone would keep the only copy
      const auto joined = post("Cluster/MemberList", {}, true);
      if (!joined) return joined.error();
      namespace field = etcd_field::member_list;
      const std::vector<etcd_message> members = joined->parts(field::members);
      for (const etcd_message& member : members)
        if (const std::string name{member.text(field::name)};
            !name.empty() && !name.starts_with(options_.cluster + '/'))
          return error{errc::unreachable,
                       "the store member '" + name + "' belongs to another cluster than '" +
                           options_.cluster + "'; stop that cluster, or set `port` in [store]"};
      const auto has_started = [](const auto& member) {
        return !member.text(field::name).empty() && !member.flag(field::is_learner);
      };
      if (std::ranges::count_if(members, has_started) < std::ssize(servers_in(options_.url).all))
        return error{errc::unreachable, "the new store waits until all its members have joined"};
    }
    transaction create;
    create.compare(keys_.mark(), 0);
    create.put(keys_.mark(), encode_etcd_mark(new_etcd_mark()));
    if (auto created = post("KV/Txn", create.text(), true); !created) return created.error();
    found = post("KV/Range", read_mark, true);
  }
  if (!found) return found.error();
  std::string stored = first_entry(*found).value;
  const auto mark = check_etcd_mark(stored, options_);
  if (!mark) return mark.error();
  options_.id = mark->id;
  is_shard_ = mark->written_as == store_mark::shard_format;
  const std::string servers = cluster_id_in(*found);
  // Servers that were restored from a copy of their directories keep their id.
  if ((!options_.servers_id.empty() && options_.servers_id != servers) ||
      revision_in(*found) < options_.revision)
    ++options_.restored;
  options_.revision = revision_in(*found);
  options_.servers_id = servers;
  mark_ = std::move(stored);
  line_.keep_connection();
  return {};
}

result<etcd_message> etcd_session::post(const char* path, std::string_view body, bool repeatable) {
  line_.stop = stop_;
  const bool is_open = !mark_.empty();
  const auto timeout = is_open ? options_.timeout : first_etcd_timeout;
  auto response = line_.post(path, body, timeout);
  if (!response && response.error().code() == errc::limit && make_room_in_etcd(line_, options_) &&
      repeatable)
    response = line_.post(path, body, timeout);
  if (response && is_open) options_.revision = std::max(options_.revision, revision_in(*response));
  if (response) return response;
  if (mentions(response.error(), "lease not found")) lease_until_ = {};
  if (is_open && response.error().code() == errc::unreachable)
    options_.timeout = std::min(2 * options_.timeout, longest_etcd_timeout);
  return response;
}

result<etcd_message> etcd_session::run_guarded(transaction& t, bool repeatable) {
  // The guard's read also makes the transaction linearizable. etcd answers one that has only
  // comparisons from the local state of a server, which may be cut off from the majority.
  t.guard(keys_.mark(), mark_);
  if (is_shard_) t.guard_absent(keys_.hold());
  auto response = post("KV/Txn", t.text(), repeatable);
  const auto deadline = std::chrono::steady_clock::now() + snapshot_hold::max_duration;
  while (is_shard_ && response && !has_succeeded(*response) &&
         first_entry(range_in(*response, 1)).revision != 0) {
    if (auto ended = await_end_of_hold(deadline); !ended) return ended.error();
    response = post("KV/Txn", t.text(), repeatable);
  }
  if (!response || has_succeeded(*response) || first_entry(range_in(*response)).value == mark_)
    return response;
  if (is_shard_)
    if (auto mark = check_etcd_mark(first_entry(range_in(*response)).value, options_); !mark)
      return mark.error();
  return error{errc::unreachable, "etcd, prefix " + keys_.prefix() +
                                      ": the store was deleted or restored while this node was "
                                      "running; stop all nodes, then start them"};
}

/// The writer ends a hold that lasts too long, which fails the backup's attempt. A lease would not
/// bound the wait, because etcd renews all leases when it elects a leader.
result<void> etcd_session::await_end_of_hold(std::chrono::steady_clock::time_point deadline) {
  constexpr std::chrono::milliseconds poll_interval{10};
  while (std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(poll_interval);
    const auto found = post("KV/Range", etcd_range{keys_.hold()}.text(), true);
    if (!found) return found.error();
    if (first_entry(*found).revision == 0) return {};
  }
  transaction end;
  end.drop(keys_.hold());
  if (auto ended = post("KV/Txn", end.text(), true); !ended) return ended.error();
  return {};
}

result<etcd_message> etcd_session::get(const etcd_range& range) {
  transaction read;
  read.get(range);
  const auto response = run_repeatable(std::move(read));
  if (!response) return response.error();
  return range_in(*response);
}

result<void> etcd_session::put_record(transaction& to, const std::string& key,
                                      const std::string& value) {
  const bool expires = is_tombstone(key, value);
  if (expires && std::chrono::steady_clock::now() >= lease_until_) {
    const auto granted = post("Lease/LeaseGrant", tombstone_lease_request(), true);
    if (!granted) return granted.error();
    lease_ = granted->number(etcd_field::lease_grant::granted_id);
    lease_until_ = std::chrono::steady_clock::now() + tombstone_lease_reuse;
  }
  if (value.empty()) to.drop(keys_.record(key));
  else to.put(keys_.record(key), value, expires ? lease_ : 0);
  return {};
}

void etcd_session::reset_timeout() { options_.timeout = first_etcd_timeout; }

void etcd_session::compact_if_due() {
  const std::size_t share = server_options::compacted_after / options_.nodes;
  if (options_.written > std::max(share, min_bytes_between_compactions))
    compact_etcd(line_, options_);
}

}  // namespace coppice::store
