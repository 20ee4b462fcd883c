// SPDX-License-Identifier: BSD-3-Clause
// The section [http] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

constexpr key http_keys[] = {
    {.name = "connections",
     .field = bind<&cluster_config::http, &http_config::connections>(),
     .what = "The maximum number of concurrent HTTP connections. At the limit, a new connection "
             "replaces the longest-idle one, or else the oldest unfinished request.",
     .why = "The default is sized for scrapers, probes and a few operators.",
     .unit = "connections",
     .range = {1, 10'000}},
    {.name = "body_bytes",
     .field = bind<&cluster_config::http, &http_config::body_bytes>(),
     .what = "The maximum size of a request body.",
     .why = "Every supported request is smaller than 1 KiB.",
     .unit = "bytes",
     .range = {KiB, 16 * MiB}},
    {.name = "request_deadline_ms",
     .field = bind<&cluster_config::http, &http_config::request_deadline>(),
     .what = "The timeout for receiving a request, from its first byte to its last.",
     .why = "The default tolerates slow networks but disconnects clients that trickle data.",
     .range = {100, 10 * minute}},
    {.name = "idle_ms",
     .field = bind<&cluster_config::http, &http_config::idle>(),
     .what = "How long a connection may be idle between two requests.",
     .why = "The default exceeds common scrape intervals, so scrapers need not reconnect.",
     .range = {100, hour}},
};

}  // namespace

constexpr section http_section = {
    .name = "http",
    .what = "Limits of each node's HTTP server. Its address is set by node.http.",
    .keys = http_keys};

}  // namespace coppice::detail::key_tables
