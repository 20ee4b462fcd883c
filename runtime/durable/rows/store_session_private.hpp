// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/row_scan_private.hpp>

namespace coppice::detail {

/// Awaited requests to the store, for one turn of any actor. Each throws `bad_result` if it fails.
class store_session {
 public:
  /// For a turn that a caller waits for.
  static constexpr std::chrono::seconds request_timeout{10};
  /// Gets the key of each row that has fields of a newer build.
  using newer_fields_sink = std::function<void(const std::string& key, preserved_fields)>;

  store_session(cell& here, store::address at, std::chrono::milliseconds timeout) noexcept
      : here_(here), at_(std::move(at)), timeout_(timeout) {}
  /// With the whole store.
  store_session(cell& here, std::chrono::milliseconds timeout);
  static store_session on_shard(cell& here, std::size_t shard, std::chrono::milliseconds timeout);

  task<store::record> read(store::look question) const;
  /// Reads the records concurrently, and passes each to `take` with its position.
  task<> read_each(const std::vector<std::string>& keys,
                   const std::function<void(std::size_t, const std::string&)>& take) const;
  /// The new version; 0: the record has another than the expected one.
  task<std::uint64_t> write(store::change what) const;
  // These send their requests concurrently.
  task<std::vector<store::record>> read_all(std::vector<store::look> questions) const;
  task<std::vector<store::written>> write_all(std::vector<store::change> changes) const;

  task<> complete(row_scan& scan) const;
  /// Asks each shard its question, if it has one, concurrently. Returns the answers by shard.
  task<std::vector<store::record>> read_shards(
      std::vector<std::optional<store::look>> questions) const;
  /// Completes one scan on each shard, concurrently.
  task<> complete_on_shards(std::vector<row_scan>& scans) const;
  /// Fails with `invalid` for a row that this build cannot read.
  task<> decode(const declared_collection& of, std::span<const store::piece> rows,
                const row_sink& into, newer_fields_sink keep = {}) const;

 private:
  template <class Request>
  asked<Request> send(Request what) const {
    return detail_asked::make<Request>(here_, detail_ref::get(at_), std::move(what),
                                       timeout_.count());
  }
  template <class Request>
  task<std::vector<typename Request::reply>> send_all(std::vector<Request> requests) const;
  [[noreturn]] void throw_failure(const error& of_request) const;

  cell& here_;
  const store::address at_;
  const std::chrono::milliseconds timeout_;
};

}  // namespace coppice::detail
