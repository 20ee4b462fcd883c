// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <coppice/actors/detail/trace_context.hpp>

namespace coppice::detail {

/// The values are OpenTelemetry's.
enum class span_kind : std::uint8_t { internal = 1, server = 2, client = 3, consumer = 5 };

struct span_attribute {
  std::string_view key;  ///< a literal
  std::variant<std::string, std::int64_t> value;
};

/// A finished span: one message, from when it was sent until it was answered or handled.
struct span_record {
  trace_id trace{};
  std::uint64_t id = 0;
  std::uint64_t parent = 0;  ///< 0: it is the root
  span_kind kind = span_kind::internal;
  std::string name{};  ///< of the event, or an HTTP method
  std::string actor{};  ///< its path
  std::string_view actor_class{};  ///< empty: no handler has run
  std::chrono::system_clock::time_point start{};
  std::chrono::nanoseconds duration{0};
  std::chrono::nanoseconds wait{0};  ///< the first part of `duration`: until the handler began
  std::chrono::nanoseconds commit{0};  ///< the last part: after a durable actor's handler ended
  std::string_view outcome = "ok";  ///< or the name of an error, or "retried"
  std::string cause{};  ///< of an error
  std::vector<span_attribute> attributes{};

  bool has_failed() const noexcept { return outcome != "ok"; }
};

/// Receives the spans of sampled traces. Called from any thread, one at a time; must not block.
class span_sink {
 public:
  virtual ~span_sink() = default;
  virtual void add(span_record finished) noexcept = 0;
};

}  // namespace coppice::detail
