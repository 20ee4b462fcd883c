// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/orphan_reaper_private.hpp>

#include <coppice/runtime/node/periodic_thread_private.hpp>
#include <coppice/runtime/node/process_list_private.hpp>

#include <sys/wait.h>
#include <unistd.h>

#include <utility>

namespace coppice::detail {

namespace {

/// Leaves the exit status in place.
bool has_zombie(idtype_t selection, int id) {
  siginfo_t info{};
  return ::waitid(selection, static_cast<id_t>(id), &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
         info.si_pid != 0;
}

}  // namespace

std::jthread orphan_reaper::start() {
  if (::getpid() != 1) return {};
  return periodic_thread("coppice-orphans", [reaper = orphan_reaper{}]() mutable {
    reaper.collect(std::chrono::steady_clock::now());
    return std::chrono::milliseconds{500};
  });
}

void orphan_reaper::collect(time_point now) {
  const std::map<int, time_point> known = std::exchange(zombies_, {});
  if (!has_zombie(P_ALL, 0)) return;
  for (const listed_process& each : list_processes("/proc")) {
    if (!has_zombie(P_PID, each.id)) continue;
    const int session = ::getsid(each.id);
    const bool is_orphan = session >= 0 && session != ::getsid(0) && session != each.id;
    const time_point since = known.contains(each.id) ? known.at(each.id) : now;
    if (is_orphan || now - since >= grace) ::waitpid(each.id, nullptr, WNOHANG);
    else zombies_.emplace(each.id, since);
  }
}

}  // namespace coppice::detail
