// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/process_metrics_private.hpp>

#include <sys/resource.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>
#include <fstream>
#include <limits>
#include <optional>
#include <sstream>
#include <string>
#include <system_error>
#include <utility>

namespace coppice {

namespace {

double cpu_seconds() {
  std::timespec used{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

std::optional<double> resident_bytes() {
  std::ifstream file{"/proc/self/statm"};
  double all = 0, resident = 0;
  if (!(file >> all >> resident)) return std::nullopt;
  return resident * static_cast<double>(::sysconf(_SC_PAGESIZE));
}

std::optional<double> open_files(double most) {
  std::error_code why;
  double count = -1;  // excludes the iterator's own descriptor
  for (std::filesystem::directory_iterator each{"/proc/self/fd", why}, end; !why && each != end;
       each.increment(why))
    ++count;
  // Listing needs a free descriptor, and exhaustion is when this metric matters most.
  if (why == std::errc::too_many_files_open) return most;
  return why ? std::nullopt : std::optional{count};
}

/// Unix time. Computed from the boot time and the process's start offset, so it is stable.
std::optional<double> start_seconds() {
  std::ifstream machine{"/proc/stat"};
  std::string word;
  double booted = 0;
  while (machine >> word && word != "btime") machine.ignore(std::numeric_limits<long>::max(), '\n');
  if (!(machine >> booted)) return std::nullopt;
  std::ifstream file{"/proc/self/stat"};
  std::string text;
  std::getline(file, text, '\0');
  const auto name_end = text.rfind(')');  // the command name may contain any character
  if (name_end == std::string::npos) return std::nullopt;
  std::istringstream fields{text.substr(name_end + 1)};
  for (int field = 3; field < 22; ++field) fields >> word;
  double ticks = 0;
  if (!(fields >> ticks)) return std::nullopt;
  return booted + ticks / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

}  // namespace

std::vector<http::metric> process_metrics() {
  std::vector<http::metric> all;
  const auto add = [&](const char* name, const char* help, std::optional<double> value,
                       http::metric_type type = http::metric_type::gauge) {
    if (value) all.push_back(http::metric::of(name, help, type, *value));
  };
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  const auto most = static_cast<double>(files.rlim_cur);
  add("process_cpu_seconds_total", "CPU time that the process has used.", cpu_seconds(),
      http::metric_type::counter);
  add("process_resident_memory_bytes", "Resident memory of the process, in bytes.",
      resident_bytes());
  add("process_open_fds", "Open file descriptors.", open_files(most));
  add("process_max_fds", "Maximum number of open file descriptors.", most);
  add("process_start_time_seconds", "Start time of the process, in seconds since the Unix epoch.",
      start_seconds());
  return all;
}

}  // namespace coppice
