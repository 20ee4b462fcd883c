// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/process_list_private.hpp>

#include <coppice/actors/detail/processors.hpp>

#include <sstream>
#include <system_error>
#include <utility>

namespace coppice::detail {

listed_process read_process(const std::filesystem::path& directory) {
  // "<id> (<name>) <state> <parent> ...", where the name may contain any character.
  const std::string text = read_kernel_file(directory / "stat");
  const std::size_t open = text.find('('), close = text.rfind(')');
  if (close == std::string::npos || open > close) return {};
  listed_process process{.name = text.substr(open + 1, close - open - 1)};
  std::istringstream{text.substr(0, open) + text.substr(close + 1)} >> process.id >>
      process.state >> process.parent;
  return process;
}

std::vector<listed_process> list_processes(const std::filesystem::path& proc) {
  std::vector<listed_process> all;
  std::error_code failed;
  for (std::filesystem::directory_iterator each{proc, failed}, end; !failed && each != end;
       each.increment(failed)) {
    if (each->path().filename().string().find_first_not_of("0123456789") != std::string::npos)
      continue;
    if (listed_process process = read_process(each->path()); process.id != 0)
      all.push_back(std::move(process));
  }
  return all;
}

}  // namespace coppice::detail
