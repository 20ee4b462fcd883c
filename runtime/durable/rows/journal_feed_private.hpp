// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/persister.hpp>

#include <functional>
#include <map>
#include <mutex>

namespace coppice {
class children;
}

namespace coppice::detail {

/// Tells the nodes with observers which keys of a journal have new entries, by their `route_hash`.
/// These are hints, which a failure can lose. Thread-safe.
class journal_feed : public std::enable_shared_from_this<journal_feed> {
 public:
  /// No keys: hints may have been lost.
  using observer = std::function<void(const std::vector<std::uint64_t>& keys)>;

  /// Adds the actor that carries the hints. Without one, there are none.
  void add_actor(children& to, const std::string& id);
  /// Announces the actor's key when its turn is committed.
  void announce(persister& actor);
  /// Null removes the owner's observer.
  void observe(const void* owner, observer call);

 private:
  class announcer;
  class deferred_hint;
  /// Needs the mutex. False: there is no announcer.
  bool wake();

  std::mutex mutex_;
  std::atomic<bool> is_observed_{false};  ///< on any node
  cell* announcer_ = nullptr;
  std::uint32_t incarnation_ = 0;
  std::vector<std::uint64_t> pending_;
  std::map<const void*, observer> observers_;
};

}  // namespace coppice::detail
