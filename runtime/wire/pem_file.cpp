// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/pem_file_private.hpp>

#include <boost/algorithm/string/classification.hpp>
#include <boost/algorithm/string/trim.hpp>

#include <sstream>

namespace coppice::wire {

result<pem_blocks> pem_blocks_in(const std::string& text, std::string_view kind,
                                 const std::filesystem::path& file) {
  constexpr std::string_view dashes = "-----", begin = "-----BEGIN ";
  pem_blocks found;
  std::string last_line;  // of the open block
  bool is_wanted = false;
  std::size_t number = 0;
  const auto damaged = [&] {
    return error{errc::failed, file.string() + " is damaged in line " + std::to_string(number) +
                                   ": each PEM block needs its own -----BEGIN and -----END lines; "
                                   "copy it again"};
  };
  std::istringstream lines{text};
  for (std::string line; std::getline(lines, line);) {
    ++number;
    boost::trim_if(line, boost::is_any_of(" \t\r\xef\xbb\xbf"));  // and a byte order mark
    if (last_line.empty() && line.starts_with(begin) && line.ends_with(dashes)) {
      last_line = "-----END " + line.substr(begin.size());
      is_wanted = line.ends_with(std::string{kind}.append(dashes));
      found.count += is_wanted ? 1 : 0;
    } else if (line == last_line) {
      last_line.clear();
    } else if (line.contains("-BEGIN ") || line.contains("-END ")) {
      return damaged();
    }
    if (is_wanted && !line.empty()) found.text += line + '\n';
    is_wanted = is_wanted && !last_line.empty();
  }
  if (!last_line.empty()) return damaged();
  return found;
}

}  // namespace coppice::wire
