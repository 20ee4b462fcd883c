// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <deque>
#include <mutex>
#include <stop_token>
#include <utility>

namespace coppice::store {

/// Real servers, each through the engine that its URL names.
class engine_servers final : public shard_servers {
 public:
  /// All connections use `common`, except for its URL. `engines` must outlive this object.
  explicit engine_servers(server_options common, detail::engine_list engines = {});

  /// Applies to later calls.
  void stop(std::stop_token token) { common_.stop = std::move(token); }

  result<server_contents> inspect(const std::string& url) override;
  result<void> relabel(const std::string& url, const std::string& id,
                       const std::string& next) override;
  /// Only one result may exist at a time.
  result<std::unique_ptr<database>> open(const std::string& url, const std::string& id) override;
  result<std::unique_ptr<snapshot_reader>> read(const std::string& url,
                                                const std::string& id) override;
  result<std::unique_ptr<snapshot_hold>> prepare_hold(const std::string& url,
                                                      const std::string& id) override;
  result<std::unique_ptr<snapshot_writer>> write(const std::string& url, const std::string& id,
                                                 const std::string& next) override;
  bool writes_atomically(const std::string& url) override;
  void run_together(std::size_t first, std::size_t end,
                    const std::function<void(std::size_t)>& task) override;
  void pause(std::chrono::milliseconds duration) override;

 private:
  result<const detail::engine*> engine_of(const std::string& url) const;
  server_options options_for(const std::string& url, const std::string& id) const;

  server_options common_;
  const detail::engine_list engines_;
  server_options opened_;  ///< carries an engine's state over to its next connection
  std::deque<server_options> of_snapshots_;
  std::mutex warning_mutex_;
};

}  // namespace coppice::store
