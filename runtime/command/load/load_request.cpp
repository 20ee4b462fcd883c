// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_request.hpp>
#include <coppice/runtime/http/message_private.hpp>

#include <algorithm>

namespace coppice::command::load {

std::string with_number(std::string_view text, std::uint64_t number) {
  constexpr std::string_view placeholder = "{n}";
  std::string expanded;
  for (auto at = text.find(placeholder); at != std::string_view::npos;
       at = text.find(placeholder)) {
    expanded.append(text.substr(0, at)).append(std::to_string(number));
    text.remove_prefix(at + placeholder.size());
  }
  return expanded.append(text);
}

result<void> check_header(const std::string& header) {
  const auto colon = header.find(':');
  if (colon != std::string::npos && http::is_token(with_number(header.substr(0, colon), 1)) &&
      !http::breaks_line(header))
    return {};
  return error{errc::invalid,
               "--header: '" + header + "' is not a header; write 'Name: value' on one line"};
}

numbered_request request_template::expand(std::uint64_t number, unsigned attempt) const {
  const auto target_in = [](std::string_view url) {
    return url.substr(std::min(url.find_first_of("/?", url.find("//") + 2), url.size()));
  };
  std::size_t at = (number - 1) % urls.size();
  for (const std::string_view target = target_in(urls[at]); attempt > 0;) {
    at = (at + 1) % urls.size();
    if (target_in(urls[at]) == target) --attempt;
  }
  numbered_request made{number, with_number(urls[at], number)};
  if (body) made.body = with_number(*body, number);
  for (const std::string& header : headers) made.headers.push_back(with_number(header, number));
  return made;
}

}  // namespace coppice::command::load
