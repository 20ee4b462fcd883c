// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <algorithm>
#include <functional>
#include <map>
#include <string>

namespace coppice::store {

/// The store's semantics in memory: the engine for tests, and the reference for other engines.
class table {
 public:
  written write(const change& c) {
    const auto before = records_.find(c.key);
    if ((before == records_.end() ? 0 : before->second.version) != c.seen) return {};
    if (c.confirms) return {1};
    if (before_write) before_write(c);
    ++last_;
    if (!c.value.empty()) records_[c.key] = {last_, c.value};
    else if (before != records_.end()) records_.erase(before);
    for (const piece& p : c.pieces) {
      if (p.value.empty()) records_.erase(p.key);
      else records_[p.key] = {last_, p.value};
    }
    return {last_};
  }
  record read(const look& l) const {
    const auto found = records_.find(l.key);
    record r = found == records_.end() ? record{} : found->second;
    std::size_t bytes = 0;
    for (auto at = records_.lower_bound(l.from);
         r.rows.size() < l.most && at != records_.end() && at->first < l.to; ++at) {
      bytes += at->first.size() + (l.keys_only ? 0 : at->second.value.size());
      if (bytes > max_row_bytes && !r.rows.empty()) break;
      r.rows.push_back({at->first, l.keys_only ? std::string{} : at->second.value});
    }
    return r;
  }
  const std::map<std::string, record>& all() const noexcept { return records_; }
  std::uint64_t last_version() const noexcept { return last_; }
  /// Simulates opening a file: no version that `other` has issued is issued again.
  void opened_after(const table& other) noexcept { last_ = std::max(last_, other.last_ + 1'000); }

  /// Sees each change that is about to be applied. May be null.
  std::function<void(const change&)> before_write;

 private:
  std::map<std::string, record> records_;
  std::uint64_t last_ = 0;
};

/// An actor that wraps a `table`. Its data is lost when it stops.
class memory_engine : public actor<change, look> {
 public:
  written on(const change& c) { return all_.write(c); }
  record on(const look& l) { return all_.read(l); }

 private:
  table all_;
};

}  // namespace coppice::store
