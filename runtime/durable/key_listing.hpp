// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace coppice {

/// One page of the keys of a durable group: the reply to `list_keys` and `find_keys`.
struct key_page {
  std::vector<std::string> keys;  ///< may be fewer than asked for, or none, before the last page
  std::string next;  ///< `after` for the next page; empty after the last page
};

/// A request to a `key_listing` for one page of keys. Fails with `invalid` if `limit` is out of
/// range, and with `timeout` while the store is unreachable.
struct list_keys {
  static constexpr std::string_view name = "keys.list";
  static constexpr bool idempotent = true;
  static constexpr std::uint32_t max_limit = 10'000;
  static constexpr std::uint32_t runtime_max_limit = max_limit;  ///< for OpenAPI
  std::string prefix{};
  std::string after{};
  std::uint32_t limit = 1'000;  ///< 1 to `max_limit`
  using reply = key_page;
};

extern template struct detail::wire_record<list_keys>;

/// An actor that pages through the keys of a group of durable actors, without starting any of
/// them.
///
///     top.keyed<account>("accounts");
///     coppice::ref<coppice::list_keys> keys = top.add<coppice::key_listing>("keys", "accounts");
///
/// A key is listed if it has committed state that is not erased. Pages are not one snapshot: a key
/// that exists throughout is listed exactly once, one that is created or erased meanwhile at most
/// once.
class key_listing : public actor<interleaved<list_keys>> {
 public:
  /// `group` is the id of a durable group that this node has added; otherwise the start fails.
  explicit key_listing(std::string group);

  task<result<key_page>> on(const list_keys& request);

 private:
  const std::string group_;
  store::address store_;
};

}  // namespace coppice
