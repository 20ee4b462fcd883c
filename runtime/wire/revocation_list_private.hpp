// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/wire/openssl_private.hpp>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

namespace coppice::wire {

/// A PEM file of X.509 revocation lists (RFC 5280, 5). The file is trusted like that of the
/// authorities, so signatures are not checked. Nor are dates: an outdated list must not lock out
/// the whole cluster.
class revocation_list {
 public:
  static result<revocation_list> read(const std::filesystem::path& file);

  bool contains(X509* certificate) const;
  /// Adds the certificates to the list of their authority, and returns the text of all lists.
  result<std::string> revoke(const std::vector<certificate_ptr>& certificates, X509* authority,
                             EVP_PKEY* key);
  /// All revoked serial numbers as one list in DER form, for a reader that checks no signature.
  /// The object must have been `read`.
  result<std::string> merged_der() const;

 private:
  using list_ptr = std::unique_ptr<X509_CRL, freed_by<X509_CRL_free>>;
  std::vector<list_ptr> lists_;
};

}  // namespace coppice::wire
