// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/wire/openssl_private.hpp>
#include <coppice/runtime/wire/revocation_list_private.hpp>
#include <coppice/runtime/wire/sockets.hpp>

#include <chrono>
#include <cstdint>
#include <ctime>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::wire {

/// How often open connections are checked against the current files.
inline constexpr std::chrono::seconds credential_check_interval{1};

/// By its extended key usage.
bool for_both_sides(const X509* certificate) noexcept;

/// The end of a certificate's validity, in Unix time. 0 if the date is malformed.
std::time_t expiry_of(const X509* certificate) noexcept;

/// The node that a certificate names within `cluster`. Fails with what is wrong with it, said of
/// someone else: "its certificate ...". The chain to the authority is not looked at here.
result<std::string> node_named_by(const X509* certificate, std::string_view cluster);

enum class tls_authentication : std::uint8_t {
  mutual,  ///< both sides are nodes of the cluster
  server_only,  ///< any client is accepted; only the certificate and key files are read
  client_certificates,  ///< a client needs a certificate from the authorities, with any name
  as_client  ///< the server needs a certificate for its host; all files are optional
};

enum class tls_versions : std::uint8_t { only_1_3, from_1_2 };

/// A text that changes when one of the files does: their sizes, times and inodes.
std::string stamp_of(const std::vector<std::string>& paths);

/// What a connection needs of the files, immutable and shared by the connections that use it.
class tls_context {
 public:
  /// Reads the files. On failure the sentence says which file and why. `remarks` gets what an
  /// operator should know although the files can be used. With `authorities`, the context shares
  /// their trusted certificates instead of reading any.
  static result<std::shared_ptr<const tls_context>> load(
      const socket_options& options, std::vector<std::string>& remarks,
      tls_authentication authentication = tls_authentication::mutual,
      tls_versions versions = tls_versions::only_1_3, const tls_context* authorities = nullptr);

  SSL_CTX* get() const noexcept { return context_.get(); }
  tls_authentication authentication() const noexcept { return authentication_; }
  const std::string& cluster() const noexcept { return cluster_; }
  /// The earliest expiry in the certificate file, which may include intermediate authorities.
  std::time_t certificate_expiry() const noexcept { return certificate_expiry_; }
  /// The expiry of the trusted authority that issued the certificate. If none did, the earliest
  /// expiry in the CA file.
  std::time_t ca_expiry() const noexcept { return ca_expiry_; }
  bool is_revoked(X509* certificate) const { return revoked_.contains(certificate); }
  bool is_own_revoked() const { return is_revoked(SSL_CTX_get0_certificate(get())); }

 private:
  ssl_context_ptr context_;
  tls_authentication authentication_ = tls_authentication::mutual;
  revocation_list revoked_;
  std::string cluster_;
  std::time_t certificate_expiry_ = 0, ca_expiry_ = 0;
};

/// The context that goes with the files as they are now. Not thread-safe.
class tls_files {
 public:
  explicit tls_files(const socket_options& options,
                     tls_authentication authentication = tls_authentication::mutual,
                     tls_versions versions = tls_versions::only_1_3)
      : options_(options), authentication_(authentication), versions_(versions) {}

  /// To be called first. Fails if the files cannot be used.
  result<void> open(std::vector<std::string>& reports);
  /// Looks whether a file has changed (size, times, inode) and takes the new ones into use if they
  /// are good. What there is to say of a change is said once.
  std::shared_ptr<const tls_context> current(std::vector<std::string>& reports);

 private:
  void update_metrics() const;

  const socket_options& options_;
  const tls_authentication authentication_;
  const tls_versions versions_;
  std::shared_ptr<const tls_context> context_;
  std::string in_use_, reported_;  // how the files looked
};

}  // namespace coppice::wire
