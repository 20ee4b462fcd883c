// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <openssl/types.h>

#include <string>
#include <vector>

/// The system's certificate authorities: a bundle, and directories of hashed names. Many systems
/// have only one of the two. `SSL_CERT_FILE` and `SSL_CERT_DIR` replace OpenSSL's default paths.
namespace coppice::wire {

/// An unusable bundle only adds to `remarks`, because the directories may suffice. Fails if another
/// attempt could read the same bundle, so that no context without it is cached.
result<void> trust_system(SSL_CTX* context, std::vector<std::string>& remarks);

/// The files that a context may read after `trust_system`.
std::vector<std::string> system_trust_files();

}  // namespace coppice::wire
