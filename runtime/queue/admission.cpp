// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/admission_private.hpp>

#include <string>

namespace coppice::detail {

result<void> check_size(std::size_t bytes, const char* encoding_failure) {
  constexpr std::size_t max_event_bytes = std::size_t{512} << 10;
  if (encoding_failure)
    return error_access::declined(
        error{errc::invalid, std::string{"the event cannot be encoded: "} + encoding_failure});
  if (bytes <= max_event_bytes) return {};
  return error_access::declined(error{
      errc::limit, "the event has " + std::to_string(bytes) +
                       " bytes, but the limit for a queue is " + std::to_string(max_event_bytes) +
                       ": store large data elsewhere and send a reference to it"});
}

std::string_view names_of(const original_message& message) noexcept {
  return message.names.empty() ? std::string_view{"?"} : message.names;
}

}  // namespace coppice::detail
