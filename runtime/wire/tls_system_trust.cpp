// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/tls_system_trust_private.hpp>

#include <coppice/runtime/wire/openssl_private.hpp>

#include <openssl/err.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <system_error>

namespace coppice::wire {

namespace {

std::string variable_or(const char* name, const char* otherwise) {
  const char* const value = ::secure_getenv(name);
  return value ? value : otherwise;
}

std::string bundle_path() {
  return variable_or(X509_get_default_cert_file_env(), X509_get_default_cert_file());
}

}  // namespace

// `SSL_CTX_set_default_verify_paths` would hide each failure to read the bundle.
result<void> trust_system(SSL_CTX* context, std::vector<std::string>& remarks) {
  SSL_CTX_set_default_verify_dir(context);
  const std::string bundle = bundle_path();
  ERR_clear_error();
  if (bundle.empty() || SSL_CTX_load_verify_file(context, bundle.c_str()) == 1) return {};
  const unsigned long first = ERR_peek_error();
  const int code = ERR_GET_LIB(first) == ERR_LIB_SYS ? ERR_GET_REASON(first) : 0;
  ERR_clear_error();
  if (code == ENOENT && bundle == X509_get_default_cert_file()) return {};
  const std::string what =
      "Cannot read the system's certificate authorities from " + bundle + ": " +
      (code == 0 ? "it is empty or damaged" : std::generic_category().message(code));
  if (code == EMFILE || code == ENFILE || code == ENOMEM || code == EIO)
    return error{errc::failed, what};
  remarks.push_back(what + "; repair the file, or set SSL_CERT_FILE or `tls_ca`");
  return {};
}

std::vector<std::string> system_trust_files() {
  std::vector<std::string> files{bundle_path()};
  std::istringstream directories{
      variable_or(X509_get_default_cert_dir_env(), X509_get_default_cert_dir())};
  for (std::string directory; std::getline(directories, directory, ':');) {
    std::error_code ignored;
    for (std::filesystem::directory_iterator at{directory, ignored}, end; at != end;
         at.increment(ignored)) {
      const std::string& path = at->path().native();
      if (path.back() >= '0' && path.back() <= '9') files.push_back(path);  // such as 5ad8a5d6.0
    }
  }
  return files;
}

}  // namespace coppice::wire
