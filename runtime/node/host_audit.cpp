// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/host_audit_private.hpp>

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <set>
#include <utility>

namespace coppice::detail {

struct host_audit_due {};

class host_audit::monitor final : public actor<host_audit_due> {
 public:
  monitor(host_audit* audit, sources from) : audit_(*audit), of_(std::move(from)) {}

  void started() { send_after("audit", starting_poll, host_audit_due{}); }

  void on(const host_audit_due&) {
    if (of_.is_stopping()) return publish({}, poll);
    const group_hosts& hosts = cluster_shell_access::of(*of_.nodes).hosts();
    const bool is_up = of_.is_tree_up();
    const bool is_alone = of_.config->nodes.size() == 1;
    const bool has_handed_over = !is_alone && hosts.draining();
    auto elsewhere = declared_groups_of(cell_->home());
    std::erase_if(elsewhere, [&](const auto& each) {
      return !needs_host(each.second) ||
             (!has_handed_over && context_of(*cell_).has_role(each.second.role));
    });
    log_unknown_roles(elsewhere);
    if (elsewhere.empty() || is_alone) {  // a single node has no views of its keyed groups
      std::vector<host_rules::group> groups;
      groups.reserve(elsewhere.size());
      for (const auto& [path, group] : elsewhere) groups.push_back({group});
      return publish(std::move(groups), is_up ? poll : starting_poll);
    }
    using look_at_all = group_hosts::look_at_all;
    ask(detail_ref::make<ref<look_at_all>>(detail_ref::get(hosts.follower())), look_at_all{},
        look_timeout)
        .then([this, declared = std::move(elsewhere)](const result<look_at_all::answer>& all) {
          if (!all) {
            send_after("audit", poll, host_audit_due{});
            return;
          }
          std::vector<host_rules::group> groups;
          for (const group_view& view : all->groups)
            if (const auto found = declared.find(view.path); found != declared.end())
              groups.push_back({found->second, view.elsewhere});
          publish(std::move(groups), poll);
        });
  }

 private:
  static constexpr std::chrono::milliseconds starting_poll{100}, poll{1'000}, look_timeout{5'000};

  /// A node of a rolling restart may have a newer file than its peers, so this is only a warning.
  void log_unknown_roles(const std::map<std::string, declared_group>& groups) {
    for (const auto& [path, group] : groups) {
      if (!checked_.insert(path).second) continue;
      const std::string text = unknown_role_text(group, of_.nodes->members());
      if (!text.empty()) of_.warn(text);
    }
    std::erase_if(checked_, [&groups](const std::string& path) { return !groups.contains(path); });
  }

  void publish(std::vector<host_rules::group> groups, std::chrono::milliseconds next_check) {
    host_rules::observation now{std::chrono::milliseconds{cell_->now() - started_at_},
                                std::move(groups)};
    if (!now.groups.empty()) {
      now.members = of_.nodes->members();
      for (const node_config& node : of_.config->nodes)
        if (node.is_optional()) now.optional_nodes.insert(node.name);
    }
    std::vector<missing_host> found = rules_.observe(now);
    send_after("audit", next_check, host_audit_due{});
    const std::lock_guard lock{audit_.mutex_};
    audit_.findings_ = std::move(found);
  }

  host_audit& audit_;
  const sources of_;
  const tick started_at_ = cell_->now();
  host_rules rules_;
  std::set<std::string> checked_;  ///< the groups whose roles have been looked up in the file
};

void host_audit::start(coppice::system& home, sources from) {
  home.spawn<monitor>({.id = "coppice.host-audit"}, this, std::move(from));
}

std::vector<missing_host> host_audit::findings() const {
  const std::lock_guard lock{mutex_};
  return findings_;
}

}  // namespace coppice::detail
