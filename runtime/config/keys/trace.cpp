// SPDX-License-Identifier: BSD-3-Clause
// The section [trace] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

constexpr key trace_keys[] = {
    {.name = "url",
     .field = bind<&cluster_config::trace, &trace_config::url>(),
     .what = "The full endpoint that receives spans, as OTLP over HTTP with JSON.",
     .why = "Without it, each node keeps its recent spans for the dashboard only.",
     .range = text_length,
     .looks = &collector_url,
     .example = "\"http://127.0.0.1:4318/v1/traces\""},
    {.name = "sample",
     .field = bind<&cluster_config::trace, &trace_config::sample>(),
     .what = "The fraction of requests that are traced. In addition, each node traces up to 100 "
             "requests per second whose `traceparent` header asks for it.",
     .why = "By default, only callers start traces.",
     .range = {0, 1}},
};

}  // namespace

constexpr section trace_section = {
    .name = "trace", .what = "Tracing on each node.", .keys = trace_keys};

}  // namespace coppice::detail::key_tables
