// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/admin_events_private.hpp>

#include <initializer_list>

namespace coppice::wire {

bool needs_admin_role(std::string_view path, std::string_view event) noexcept {
  if (path == "/coppice.groups") return event != "coppice.hosting";
  if (path == "/coppice.modes") return event != "coppice.modes";
  if (path == "/coppice.dashboard")
    return event != "coppice.dashboard.summary" && event != "coppice.dashboard.read";
  if (path.starts_with("/coppice.")) return true;
  for (const std::string_view unprivileged :
       {"coppice.adopt", "coppice.appended", "coppice.watch", "coppice.link", "coppice.deliver",
        "coppice.queue", "coppice.stray", "coppice.stream", "coppice.placement",
        "coppice.transfer"})
    if (event == unprivileged) return false;
  return event.starts_with("coppice.");
}

}  // namespace coppice::wire
