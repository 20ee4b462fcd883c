// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Where the members of a store with `replicas` are.
namespace coppice::store {

/// The file `membership` in the store's directory. Its existence says that the store has been
/// bootstrapped, whatever has become of the data directories.
struct membership {
  std::string servers_id;  ///< etcd's cluster id
  std::vector<std::string> addresses;  ///< for clients

  bool operator==(const membership&) const = default;
};

std::string to_text(const membership& record);
/// Empty if the text is malformed or incomplete.
std::optional<membership> parse_membership(std::string_view text);

std::string membership_file(const store_config& store);
/// `not_found`: no member has run on this machine.
result<membership> read_membership(const store_config& store);
result<void> write_membership(const store_config& store, const membership& record);

/// Fails if the store file would be created in the place of a replicated store.
result<void> check_no_members_beside(const std::string& file);

/// The members' addresses for clients. `members` in [store] takes precedence over the record, and
/// the record over the nodes' hosts.
std::vector<std::string> member_addresses(const store_config& store);
/// `config` with those addresses as its `members`, if its store has `replicas`.
cluster_config with_member_addresses(cluster_config config);
/// Where the member at this address listens for the other members.
std::string peer_address_of(const std::string& at);

}  // namespace coppice::store
