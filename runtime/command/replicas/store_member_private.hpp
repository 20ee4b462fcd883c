// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/replicas/etcd_release_private.hpp>
#include <coppice/runtime/store/member_api_private.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace coppice::command {

/// One member of a store with `replicas`: its files, and how its etcd is started.
class store_member {
 public:
  /// Empty for any other store. `config` must outlive the members.
  static std::vector<store_member> all_of(const cluster_config& config);

  std::size_t number() const noexcept { return number_; }
  const std::string& address() const noexcept { return address_; }
  /// In the output of `coppice up`, and in the paths of its certificate and key.
  std::string name() const { return "store-" + std::to_string(number_); }
  bool is_local() const;
  /// With its own certificate.
  store::server_options credentials() const;

  std::string data_directory() const;
  bool has_data() const;

  /// Files beside the data directory, whose existence is their meaning.
  enum class marker : std::uint8_t {
    joining,  ///< see `join_facts::has_asked_to_join`
    learner,  ///< it has asked to join, and has not served since
    recover  ///< an operator wants it to continue as the only member
  };
  bool has(marker which) const;
  result<void> set(marker which) const;
  void clear(marker which) const;

  /// Its supervisor and its etcd hold this lock. Fails with `running` while they do.
  result<unique_fd> lock() const;
  bool is_running() const;
  static void publish_process(const unique_fd& lock, const process_id& etcd);
  /// Its etcd, if that is running.
  std::optional<process_id> process() const;

  /// Checks etcd, the certificates, the ports and the files. `invalid`: a retry would not help.
  result<void> check_can_start(const std::string& config_path) const;
  /// What the operator should know about a member that can start.
  std::vector<std::string> warnings() const;
  /// etcd reads a revocation list at each connection, and from 3.6 on only in DER form. This writes
  /// etcd's copy of `ca.crl`, if that exists and the copy differs.
  result<void> copy_revocation_list() const;
  /// `initial_cluster`: pairs of a name and a peer address, which matter only without data.
  result<std::vector<std::string>> etcd_command(
      const etcd_release& release,
      const std::vector<std::pair<std::string, std::string>>& initial_cluster) const;

 private:
  store_member(const cluster_config& config, std::size_t number, std::string address)
      : config_(&config), number_(number), address_(std::move(address)) {}
  std::string path_of(marker which) const;
  std::string revocation_list_copy() const { return data_directory() + ".crl"; }
  result<void> check_certificates() const;
  result<void> check_files(const std::string& config_path) const;

  const cluster_config* config_;
  std::size_t number_;
  std::string address_;
};

/// Fails unless the store has `replicas` and that member.
result<store_member> member_numbered(const cluster_config& config, std::size_t number);
/// Throws `bad_result` if this build lacks the etcd engine.
const store::member_api& member_api_of(const cluster_config& config);
/// Asks the etcd in PATH. Throws `bad_result` if there is none.
etcd_release installed_etcd();
/// This process's environment, without the variables that would configure etcd.
std::vector<std::string> etcd_environment();

}  // namespace coppice::command
