// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/wire/sockets.hpp>

#include <ctime>
#include <string>

/// The gauge `coppice_certificate_expiry_timestamp_seconds`. The functions are thread-safe.
namespace coppice::wire {

class tls_context;

void set_expiry(detail::metric_registry& to, detail::metric_label_list labels, std::time_t at);

/// Publishes the expiry of the node's certificate and of its CA.
void publish_expiry(detail::metric_registry& to, const tls_context& context);

/// Reads the node's TLS files. If they are usable, the node's next connection will use them, so
/// their expiry is published. Otherwise the gauges keep their values.
void refresh_node_expiry(detail::metric_registry& to, const socket_options& options);

/// Publishes the expiry of a client certificate. If the file is unreadable, the gauge keeps its
/// value.
void refresh_client_expiry(detail::metric_registry& to, detail::metric_label_list labels,
                           const std::string& path);

}  // namespace coppice::wire
