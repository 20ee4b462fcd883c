// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/client_private.hpp>

#include <coppice/runtime/engines/etcd/layout_private.hpp>
#include <coppice/runtime/engines/etcd/maintenance_private.hpp>

#include <algorithm>
#include <thread>

namespace coppice::store {

namespace {

constexpr std::chrono::seconds first_contact_timeout{5}, bulk_request_timeout{30};
/// Enough to outlast the election of a leader.
constexpr std::size_t bulk_retries = 10;
constexpr std::chrono::milliseconds bulk_retry_pause{500};
constexpr std::size_t wanted_page_bytes = std::size_t{2} << 20;
constexpr std::size_t max_page_response_bytes = std::size_t{16} << 20;

}  // namespace

result<etcd_message> etcd_client::post(const char* path, std::string_view body) {
  for (std::size_t attempt = 1;; ++attempt) {
    auto response = post_once(path, body);
    if (response || response.error().code() != errc::unreachable) return response;
    line_.reset();
    ++options_.next_server;
    const std::size_t servers = servers_in(options_.url).all.size();
    const std::size_t attempts = servers + (servers_id_.empty() ? 0 : bulk_retries);
    if (attempt >= attempts || options_.stop.stop_requested()) return response;
    if (attempt >= servers) std::this_thread::sleep_for(bulk_retry_pause);
  }
}

result<etcd_message> etcd_client::post_once(const char* path, std::string_view body) {
  if (!line_) {
    const auto server = next_etcd_server(options_);
    if (!server) return server.error();
    line_ = std::make_unique<etcd_connection>(options_, *server);
    line_->max_response_bytes = max_page_response_bytes;
  }
  const auto timeout = servers_id_.empty() ? first_contact_timeout : bulk_request_timeout;
  auto response = line_->post(path, body, timeout);
  if (!response && response.error().code() == errc::limit && make_room_in_etcd(*line_, options_))
    response = line_->post(path, body, timeout);
  if (!response) return response;
  const std::string id = cluster_id_in(*response);
  if (servers_id_.empty()) servers_id_ = id;
  if (servers_id_ == id) return response;
  return error{errc::failed,
               "etcd's cluster ID has changed; check that all servers in `url` of [store] belong "
               "to one etcd cluster, and run the command again"};
}

result<etcd_entry> etcd_client::get(const std::string& key) {
  const auto found = post("KV/Range", etcd_range{key}.text());
  if (!found) return found.error();
  return first_entry(*found);
}

result<etcd_client::key_count> etcd_client::count(const std::string& prefix) {
  const etcd_range all{.key = prefix, .end = etcd_keys::end_of(prefix), .count_only = true};
  const auto found = post("KV/Range", all.text());
  if (!found) return found.error();
  return key_count{found->number(etcd_field::range_response::count), revision_in(*found)};
}

result<std::vector<etcd_entry>> etcd_client::next_page(etcd_pager& pager, bool keys_only) {
  const auto request = [&] {
    return post("KV/Range", etcd_range{pager.from(), pager.end(), page_keys_, keys_only}.text());
  };
  auto found = request();
  if (!found && found.error().code() == errc::overloaded) {
    page_keys_ = min_page_keys;
    found = request();
  }
  if (!found) return found.error();
  std::vector<etcd_entry> page = take_page(*found, pager);
  std::size_t bytes = 0;
  for (const etcd_entry& entry : page) bytes += entry.key.size() + entry.value.size();
  if (bytes > 0)
    page_keys_ = std::clamp(wanted_page_bytes * page.size() / bytes, min_page_keys,
                            std::min(2 * page_keys_, max_page_keys));
  return page;
}

void etcd_client::compact() {
  if (line_) compact_etcd(*line_, options_);
}

}  // namespace coppice::store
