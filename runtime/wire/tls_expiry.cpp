// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/files_private.hpp>
#include <coppice/runtime/wire/tls_context_private.hpp>
#include <coppice/runtime/wire/tls_expiry_private.hpp>

#include <openssl/err.h>

#include <vector>

namespace coppice::wire {

void set_expiry(detail::metric_registry& to, detail::metric_label_list labels, std::time_t at) {
  to.own(detail::metric_kind::gauge, "coppice_certificate_expiry_timestamp_seconds",
         "Unix time at which a certificate that this node uses expires.", labels)
      .value.store(static_cast<double>(at), std::memory_order_relaxed);
}

void publish_expiry(detail::metric_registry& to, const tls_context& context) {
  set_expiry(to, {{"certificate", "node"}}, context.certificate_expiry());
  set_expiry(to, {{"certificate", "ca"}}, context.ca_expiry());
}

void refresh_node_expiry(detail::metric_registry& to, const socket_options& options) {
  if (options.tls.insecure) return;
  std::vector<std::string> remarks;  // `tls_files` logs them when a connection loads the files
  if (const auto loaded = tls_context::load(options, remarks)) publish_expiry(to, **loaded);
}

void refresh_client_expiry(detail::metric_registry& to, detail::metric_label_list labels,
                           const std::string& path) {
  const auto text = read_whole(path);
  if (!text) return;
  if (const certificate_ptr own = first_certificate(*text))
    set_expiry(to, labels, expiry_of(own.get()));
  ERR_clear_error();
}

}  // namespace coppice::wire
