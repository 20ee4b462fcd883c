// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::store::pg {

using ip_list = std::vector<std::string>;

/// Blocks. Errors: `not_found`, the name seems not to exist; `unreachable`, there is no answer.
result<ip_list> look_up_host(const std::string& name);

/// Resolves host names without blocking, and remembers their addresses for an outage of DNS.
/// Thread-safe.
///
/// A lookup cannot be cancelled, so it has its own thread, which may outlive the resolver. Each
/// name has at most one.
class host_resolver {
 public:
  using lookup = std::function<result<ip_list>(const std::string&)>;
  using logger = std::function<void(const std::string&)>;

  explicit host_resolver(lookup ask = &look_up_host) : ask_(std::move(ask)) {}

  /// Begins a lookup, unless one is running.
  void refresh(const std::string& name);
  /// Follows `refresh`. Returns nothing while the lookup is worth waiting for. If it gets no
  /// answer, returns the last known addresses, and tells `warn` once per outage. A missing name
  /// counts as an outage unless another name resolves.
  std::optional<result<ip_list>> addresses(const std::string& name, const logger& warn);

 private:
  using clock = std::chrono::steady_clock;

  struct entry {
    /// Takes the outcome of a lookup that has ended.
    void collect();

    std::future<result<ip_list>> running;
    clock::time_point began;
    ip_list known;
    std::string problem;  ///< of the last lookup
    bool has_warned = false;
    bool is_missing = false;  ///< the last lookup has failed with `not_found`
  };

  /// Returns nothing while a lookup is worth waiting for. The caller holds `mutex_`.
  std::optional<bool> resolves_any_name();

  const lookup ask_;
  std::mutex mutex_;
  std::map<std::string, entry> names_;
};

}  // namespace coppice::store::pg
