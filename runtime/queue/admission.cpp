// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/admission_private.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/detail/trace_span.hpp>

#include <span>
#include <string>

namespace coppice::detail {

constexpr std::size_t max_event_bytes = std::size_t{512} << 10;

result<void> check_size(std::size_t bytes, const char* encoding_failure) {
  if (encoding_failure)
    return error_access::declined(
        error{errc::invalid, std::string{"the event cannot be encoded: "} + encoding_failure});
  if (bytes <= max_event_bytes) return {};
  return exceeded(lasting_limit::request,
                  "the event has " + std::to_string(bytes) +
                      " bytes, but the limit for a queue is " + std::to_string(max_event_bytes) +
                      ": store large data elsewhere and send a reference to it");
}

std::size_t counted_size(std::string_view fields) {
  return fields.size() > max_event_bytes ? largest_form_size(std::as_bytes(std::span{fields}))
                                         : fields.size();
}

result<void> check_storable(const event_type& event, const schema& own, std::string_view fields,
                            const char* encoding_failure) {
  if (auto fits = check_size(counted_size(fields), encoding_failure); !fits) return fits;
  // Only containers can take much more memory than their encoding, or have colliding keys.
  if (own.shape.find_first_of("[(<") == std::string::npos) return {};
  reader from = bounded_reader(fields);
  const trace_scope never_sent{nullptr};
  if (node* const copy = event.wire->decode_event(from)) {
    destroy(copy);
    return {};
  }
  return exceeded(lasting_limit::service,
                  "the event '" + std::string{event.wire_name} +
                      "' could not be read again after it is stored: " +
                      (from.failure() ? from.failure() : "it is damaged") +
                      "; if it has a mostly empty container, use a map instead");
}

std::string_view names_of(const original_message& message) noexcept {
  return message.names.empty() ? std::string_view{"?"} : message.names;
}

}  // namespace coppice::detail
