// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

/// The numbers of the fields that Coppice uses in the messages of etcd's API, `etcdserverpb` and
/// `mvccpb`. They are the same in all releases from 3.4 on.
namespace coppice::store::etcd_field {

using id = std::uint32_t;

/// Of each response.
inline constexpr id header = 1;
namespace in_header {
inline constexpr id cluster_id = 1, member_id = 2, revision = 3;
}
namespace key_value {
inline constexpr id key = 1, mod_revision = 3, version = 4, value = 5;
}
/// A request to delete has the first two as well.
namespace range_request {
inline constexpr id key = 1, range_end = 2, limit = 3, revision = 4, keys_only = 8, count_only = 9;
}
namespace range_response {
inline constexpr id kvs = 2, more = 3, count = 4;
}
namespace put_request {
inline constexpr id key = 1, value = 2, lease = 3;
}
namespace compare {
inline constexpr id target = 2, key = 3, mod_revision = 6, value = 7, range_end = 64;
inline constexpr std::uint64_t target_mod = 2, target_value = 3;
}  // namespace compare
/// In requests and responses.
namespace operation {
inline constexpr id range = 1, put = 2, delete_range = 3, txn = 4;
}
namespace txn_request {
inline constexpr id compare = 1, success = 2, failure = 3;
}
namespace txn_response {
inline constexpr id succeeded = 2, responses = 3;
}
namespace compaction_request {
inline constexpr id revision = 1, physical = 2;
}
namespace lease_grant {
inline constexpr id requested_ttl = 1, granted_id = 2;
}
namespace login {
inline constexpr id name = 1, password = 2, granted_token = 2;
}
namespace watch_request {
inline constexpr id create = 1, key = 1, range_end = 2, fragment = 8;
}
namespace watch_response {
inline constexpr id canceled = 4, compact_revision = 5, cancel_reason = 6, fragment = 7,
                    events = 11;
}
namespace event {
inline constexpr id is_deletion = 1, kv = 2;
}
namespace status_response {
inline constexpr id version = 2, db_size = 3, leader = 4, raft_index = 5, raft_applied_index = 7,
                    db_size_in_use = 9, is_learner = 10;
}
namespace alarm_request {
inline constexpr id action = 1, member_id = 2, alarm = 3;
inline constexpr std::uint64_t deactivate = 2, no_space = 1;
}  // namespace alarm_request
namespace alarm_response {
inline constexpr id alarms = 2, member_id = 1;
}
namespace member_list {
inline constexpr id members = 2, name = 2, is_learner = 5;
}
namespace member_request {
inline constexpr id member_id = 1, peer_urls = 1, is_learner = 2;
}

}  // namespace coppice::store::etcd_field
