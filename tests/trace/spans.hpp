// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

/// Collects the spans of one or more actor systems.
namespace traced {

using coppice::detail::span_record;
using lines = std::vector<std::string>;

inline constexpr const char* sampled_header =
    "00-0123456789abcdef00000000000000aa-00000000000000bb-01";
inline constexpr const char* unsampled_header =
    "00-0123456789abcdef00000000000000aa-00000000000000bb-00";
inline constexpr const char* header_trace_id = "0123456789abcdef00000000000000aa";

class spans final : public coppice::detail::span_sink {
 public:
  void add(span_record finished) noexcept override { all.push_back(std::move(finished)); }

  /// The only span with this name, without its namespaces.
  const span_record& only(const std::string& name) const {
    const auto has_name = [&name](const span_record& x) { return short_name(x) == name; };
    REQUIRE_MESSAGE(std::count_if(all.begin(), all.end(), has_name) == 1, name);
    return *std::find_if(all.begin(), all.end(), has_name);
  }
  /// One sorted line for each span: its ancestors' names, its own, its actor and any failure.
  lines outline() const {
    lines found;
    for (const span_record& x : all)
      found.push_back(lineage(x) + ' ' + x.actor +
                      (x.has_failed() ? ' ' + std::string{x.outcome} : ""));
    std::sort(found.begin(), found.end());
    return found;
  }

  std::vector<span_record> all;

 private:
  static std::string short_name(const span_record& x) {
    return x.name.substr(x.name.find_last_of(":.") + 1);
  }
  std::string lineage(const span_record& x) const {
    if (x.parent == 0) return short_name(x);
    const auto parent = std::find_if(all.begin(), all.end(), [&x](const span_record& p) {
      return p.id == x.parent && p.trace == x.trace;
    });
    return (parent == all.end() ? "?" : lineage(*parent)) + '>' + short_name(x);
  }
};

inline coppice::detail::tracer& tracer_of(coppice::system& home) {
  return *coppice::detail::core_of(home).traces;
}

inline std::shared_ptr<spans> record(coppice::system& home, double sample = 1) {
  auto sink = std::make_shared<spans>();
  tracer_of(home).configure(sample, 1, sink);
  return sink;
}

/// Within it, messages are sent on behalf of a caller with this header.
inline coppice::detail::trace_scope caller(coppice::system& home, const char* traceparent) {
  using namespace coppice::detail;
  return trace_scope{tracer_of(home).enter(parse_traceparent(traceparent), span_kind::server)};
}

inline std::string joined(const lines& all) {
  std::string text;
  for (const std::string& line : all) text += line + '\n';
  return text;
}

}  // namespace traced
