// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/node/node_private.hpp>
#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/inspection/message_listing_private.hpp>
#include <coppice/runtime/queue/topic/topic_admin_private.hpp>

namespace coppice {

/// A node as its HTTP API sees it.
class api_view final : public http::node_view {
 public:
  /// Counting the actors for `status` takes a snapshot of the whole tree.
  enum class actor_count : std::uint8_t { include, skip };

  explicit api_view(node::implementation& of, actor_count actors = actor_count::include)
      : of_(of), actor_count_(actors) {}

  http::health_report health() override;
  /// Only the `reasons` of `health`, without those from memory and liveness.
  http::health_report readiness() const;
  http::node_status status() override;
  std::vector<http::member> members() override;
  std::vector<http::metric> metrics() override;
  result<tree_node> tree(const std::string& path) override;
  result<tree_feed> follow() override;
  result<void> kill(const std::string& path) override;
  result<std::shared_ptr<detail::actor_tail>> open_tail(const std::string& path) override;
  void kill_node() override;
  result<void> stop() override;
  http::group_report groups() override;
  result<void> drain() override;
  result<void> undrain() override;
  result<void> restart() override;
  std::vector<http::queue_row> queues() override;
  result<std::vector<http::letter_row>> letters(const std::string& queue,
                                                std::uint64_t number) override;
  result<http::queue_change> apply_to_queue(const std::string& queue, const std::string& action,
                                            std::uint64_t number) override;
  result<std::string> waiting_json(const http::waiting_selection& chosen) override;
  result<http::queue_change> retry_waiting(const http::waiting_selection& chosen) override;
  result<std::string> pending_json(const std::string& group, const std::string& key) override;
  result<http::state_keys_page> index_keys(const std::string& index,
                                           const std::vector<std::string>& equal,
                                           const std::string& prefix, const std::string& after,
                                           std::uint32_t limit) override;
  std::vector<std::string> queue_warnings() override { return of_.audit.findings().sentences(); }
  result<std::vector<http::topic_row>> topics() override;
  result<http::removal_step> unsubscribe(const std::string& topic,
                                         const std::string& subscription) override;
  result<http::state_keys_page> state_keys(const std::string& group, const std::string& prefix,
                                           const std::string& after, std::uint32_t limit) override;
  result<std::string> state_json(const std::string& group, const std::string& key) override;
  result<std::string> rows_json(const std::string& id, const std::string& key,
                                const std::string& after) override;
  http::mode_report modes() override;
  result<http::override_outcome> set_mode(const http::override_row& wanted) override;
  result<void> cut(const std::string& from, std::chrono::milliseconds time) override;

  http::crash_listing crashes() override;
  result<std::uint64_t> release_quarantine(const std::string& report) override;

  result<std::string> catalog(bool with_store) override;
  result<void> accept_unreadable() override;
  result<http::migration_step> migrate_state(const std::string& group,
                                             const std::string& after) override;
  result<bool> refresh_catalog(const std::string& id, bool is_first_step,
                               bool is_broker_drained) override;
  result<void> erase_state(const std::string& group, const std::string& key,
                           bool only_reloads) override;

 private:
  // The one list behind `coppice status`, the dashboard and `coppice_problem`: problem_view.cpp.
  using problem_list = std::vector<http::problem_row>;
  /// Those that make the node `degraded`. Does not wait.
  problem_list outages() const;
  void add_problems(http::node_status& to) const;
  void add_problems(std::vector<http::metric>& to) const;
  problem_list failing_messages() const;
  void add_dependencies(problem_list& to) const;
  void add_crashes(problem_list& to) const;
  void add_build(problem_list& to) const;

  // The account of failed work: failure_view.cpp.
  void add_failures(http::node_status& to) const;
  void add_failures(std::vector<http::metric>& to) const;
  problem_list start_problems() const;

  void add_build(http::node_status& to) const;
  template <class E>
  result<typename E::reply> ask_editor(E request, std::uint32_t shards = all_shards);
  detail::crash_registry& crash_registry() const;
  void add_crashes(http::node_status& to) const;
  void add_crashes(std::vector<http::metric>& to) const;
  // What concerns the store and the brokers.
  void add_dependencies(http::health_report& to) const;
  void add_dependencies(http::node_status& to) const;
  void add_dependencies(std::vector<http::metric>& to) const;
  result<void> check_store_answers() const;

  // Requests to the store: store_request_view.cpp. `shards` has one bit for each shard.
  static constexpr std::uint32_t all_shards = UINT32_MAX;
  std::size_t shard_count() const;
  std::size_t shard_of_actor(const std::string& group, const std::string& key) const;
  std::uint32_t silent_shards() const;
  /// Fails if one of them, or a store without shards, is known to be down.
  result<void> check_shards_answer(std::uint32_t shards) const;
  result<store::record> read_store(store::look question);
  result<store::record> read_shard(std::size_t shard, store::look question);

  detail::topic_admin::access topic_access();
  result<void> check_tree_is_up() const;
  result<detail::cell_ptr> find_actor(const std::string& path);

  result<void> end(bool to_begin_anew);
  result<detail::queue_report> ask_queue(const std::string& queue, detail::queue_call::verb what,
                                         std::uint64_t number = 0);
  /// Succeeds even if some partitions do not answer.
  result<detail::queue_report> ask_partitions(queue_question question);
  /// For one request, whose time begins now.
  detail::inspection_access inspection();

  node::implementation& of_;
  const actor_count actor_count_;
  detail::topic_admin topic_admin_{topic_access()};
};

}  // namespace coppice
