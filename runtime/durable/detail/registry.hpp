// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <functional>
#include <map>
#include <mutex>
#include <string>

namespace coppice::detail {

struct schema;

/// The durable groups of one actor system, and their way to the store.
class durable_registry {
 public:
  static durable_registry& of(core& home);

  /// Opens the store at the first call, and may throw `bad_result`. The node sets it before it
  /// starts its tree. Null: this system has no store.
  std::function<store::address()> open_store;

  // These are thread-safe.
  /// Fails if a group at another path has this id. `state`: null if operators cannot inspect it.
  result<void> add(const std::string& id, const std::string& path, const schema* state);
  /// The error lists the groups that can be inspected.
  result<const schema*> state_schema_of(const std::string& id) const;

 private:
  struct entry {
    std::string path;
    const schema* state;
  };

  mutable std::mutex mutex_;
  std::map<std::string, entry> groups_;  ///< by id
};

}  // namespace coppice::detail
