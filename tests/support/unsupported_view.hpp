// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>

namespace coppice::testing {

/// The base of a fake node. It lists nothing, and refuses the operations that a test does not need.
class unsupported_view : public http::node_view {
 public:
  http::group_report groups() override { return {}; }
  result<void> drain() override { return unsupported(); }
  result<void> undrain() override { return unsupported(); }
  result<void> restart() override { return unsupported(); }
  std::vector<http::queue_row> queues() override { return {}; }
  result<std::vector<http::letter_row>> letters(const std::string&, std::uint64_t) override {
    return unsupported();
  }
  std::vector<std::string> queue_warnings() override { return {}; }
  result<http::state_keys_page> state_keys(const std::string&, const std::string&,
                                           const std::string&, std::uint32_t) override {
    return unsupported();
  }
  result<std::string> state_json(const std::string&, const std::string&) override {
    return unsupported();
  }
  result<std::string> rows_json(const std::string&, const std::string&,
                                const std::string&) override {
    return unsupported();
  }
  http::mode_report modes() override { return {}; }
  result<http::override_outcome> set_mode(const http::override_row&) override {
    return unsupported();
  }
  result<std::vector<http::topic_row>> topics() override { return std::vector<http::topic_row>{}; }
  result<http::removal_step> unsubscribe(const std::string&, const std::string&) override {
    return unsupported();
  }
  result<void> cut(const std::string&, std::chrono::milliseconds) override { return unsupported(); }
  http::crash_listing crashes() override { return {}; }
  result<std::uint64_t> release_quarantine(const std::string&) override { return unsupported(); }
  result<std::string> catalog(bool) override { return unsupported(); }
  result<void> accept_unreadable() override { return unsupported(); }
  result<http::migration_step> migrate_state(const std::string&, const std::string&) override {
    return unsupported();
  }
  result<bool> refresh_catalog(const std::string&, bool, bool) override { return unsupported(); }
  result<void> erase_state(const std::string&, const std::string&, bool) override {
    return unsupported();
  }
  result<http::queue_change> apply_to_queue(const std::string&, const std::string&,
                                            std::uint64_t) override {
    return unsupported();
  }
  result<std::string> waiting_json(const http::waiting_selection&) override {
    return unsupported();
  }
  result<http::queue_change> retry_waiting(const http::waiting_selection&) override {
    return unsupported();
  }
  result<std::string> pending_json(const std::string&, const std::string&) override {
    return unsupported();
  }
  result<http::state_keys_page> index_keys(const std::string&, const std::vector<std::string>&,
                                           const std::string&, const std::string&,
                                           std::uint32_t) override {
    return unsupported();
  }
  result<std::shared_ptr<detail::actor_tail>> open_tail(const std::string&) override {
    return unsupported();
  }

 private:
  static error unsupported() { return {errc::invalid, "this node does not support the operation"}; }
};

}  // namespace coppice::testing
