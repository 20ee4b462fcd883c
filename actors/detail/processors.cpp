// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/processors.hpp>

#include <sched.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <fstream>
#include <optional>
#include <sstream>
#include <thread>

namespace coppice::detail {

namespace {

std::optional<std::int64_t> number_at(std::string_view text) noexcept {
  std::int64_t value = 0;
  const auto r = std::from_chars(text.data(), text.data() + text.size(), value);
  if (r.ec != std::errc{}) return std::nullopt;
  return value;
}

/// Whether the comma-separated `list` contains `name`.
bool names(std::string_view list, std::string_view name) noexcept {
  while (!list.empty()) {
    const std::size_t end = std::min(list.find(','), list.size());
    if (list.substr(0, end) == name) return true;
    list.remove_prefix(std::min(end + 1, list.size()));
  }
  return false;
}

unsigned allowed_processors() {
  // The kernel refuses a set that is smaller than its own.
  for (std::size_t count = 1'024; count <= std::size_t{1} << 20; count *= 4) {
    std::vector<cpu_set_t> set(count / CPU_SETSIZE);
    const std::size_t bytes = set.size() * sizeof(cpu_set_t);
    if (::sched_getaffinity(0, bytes, set.data()) == 0)
      return static_cast<unsigned>(CPU_COUNT_S(bytes, set.data()));
  }
  return std::thread::hardware_concurrency();
}

}  // namespace

unsigned processors(unsigned allowed, std::span<const std::string> quotas) noexcept {
  std::int64_t most = std::max(allowed, 1u);
  for (const std::string_view quota : quotas) {
    const auto time = number_at(quota);
    const std::size_t gap = quota.find(' ');
    if (!time || *time <= 0 || gap == std::string_view::npos) continue;
    const auto period = number_at(quota.substr(gap + 1));
    if (!period || *period <= 0) continue;
    most = std::min(most, (*time - 1) / *period + 1);
  }
  return static_cast<unsigned>(most);
}

std::vector<std::string> quota_folders(std::string_view control_groups,
                                       std::string_view controller) {
  std::vector<std::string> folders;
  while (!control_groups.empty()) {
    // "<hierarchy>:<controllers>:<folder>"; version 2 is the one without controllers.
    const std::size_t end = std::min(control_groups.find('\n'), control_groups.size());
    const std::string_view line = control_groups.substr(0, end);
    control_groups.remove_prefix(std::min(end + 1, control_groups.size()));
    const std::size_t first = line.find(':');
    const std::size_t second = line.find(':', first + 1);
    if (second == std::string_view::npos) continue;
    const std::string_view controllers = line.substr(first + 1, second - first - 1);
    if (!controllers.empty() && !names(controllers, controller)) continue;
    const std::string mount{controllers.empty() ? "" : controller};
    std::string_view folder = line.substr(second + 1);
    while (folder.size() > 1) {
      folders.push_back(mount + std::string{folder});
      const std::size_t above = folder.rfind('/');
      folder = folder.substr(0, above == std::string_view::npos ? 0 : above);
    }
    folders.push_back(mount);
  }
  return folders;
}

std::string read_kernel_file(const std::filesystem::path& file) {
  std::ifstream in{file};
  std::ostringstream text;
  text << in.rdbuf();  // an iterator would throw what the buffer throws
  return text.str();
}

unsigned usable_processors(const std::filesystem::path& root) {
  std::vector<std::string> quotas;
  for (const std::string& folder : quota_folders(read_kernel_file(root / "proc/self/cgroup"))) {
    const std::filesystem::path at{(root / "sys/fs/cgroup").string() + "/" + folder};
    quotas.push_back(read_kernel_file(at / "cpu.max"));
    quotas.push_back(read_kernel_file(at / "cpu.cfs_quota_us") + ' ' +
                     read_kernel_file(at / "cpu.cfs_period_us"));
  }
  return processors(allowed_processors(), quotas);
}

}  // namespace coppice::detail
