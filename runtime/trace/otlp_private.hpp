// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/span_record.hpp>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

/// The JSON encoding of OpenTelemetry's protocol, version 1.
namespace coppice::detail {

/// What a trace viewer shows as the source of a span.
struct span_source {
  std::string service{}, cluster{}, node{};
};

/// An `ExportTraceServiceRequest`.
std::string to_otlp(std::span<const span_record> spans, const span_source& source);

/// How many spans an `ExportTraceServiceResponse` rejects; 0 for any other text.
std::uint64_t rejected_spans(std::string_view response);

}  // namespace coppice::detail
