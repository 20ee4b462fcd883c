// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/cluster.hpp>

#include <coppice/actors/outside_gate_private.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/local_cluster_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

namespace coppice {

namespace {

constexpr std::chrono::milliseconds look_again{20};

}  // namespace

cluster::cluster(std::unique_ptr<implementation> impl) noexcept : impl_(std::move(impl)) {}
cluster::~cluster() = default;

std::unique_ptr<cluster> cluster_shell_access::make(system& home, cluster_options options,
                                                    std::unique_ptr<wire::carrier> carrier) {
  std::unique_ptr<cluster> made{new cluster{
      std::make_unique<cluster::implementation>(home, std::move(options), std::move(carrier))}};
  detail::context_of(detail::core_of(home)).cluster =
      std::make_shared<detail::local_cluster>(*made);
  return made;
}
cluster_shell& cluster_shell_access::of(cluster& c) noexcept { return c.impl_->shell; }

const std::string& cluster::self() const noexcept { return impl_->shell.options().node; }
const std::vector<std::string>& cluster::roles() const noexcept { return impl_->shell.own().roles; }
bool cluster::has_role(std::string_view role) const noexcept {
  return std::find(roles().begin(), roles().end(), role) != roles().end();
}

std::vector<std::string> cluster::nodes_with(std::string_view role) const {
  std::vector<std::string> found;
  for (const auto& n : impl_->shell.options().nodes)
    if (std::find(n.roles.begin(), n.roles.end(), role) != n.roles.end()) found.push_back(n.name);
  return found;
}

result<detail::cell_ptr> cluster::address(std::string_view place) {
  return impl_->shell.actors().address(place);
}

result<detail::cell_ptr> cluster::group_address(std::string_view path,
                                                const std::vector<detail::group_event>& events) {
  if (!path.starts_with('/') || path.ends_with('/') || path.rfind('/') == 0)
    return error{errc::invalid, "'" + std::string{path} +
                                    "' is not the path of a group: write it without a node, as in "
                                    "/shop/carts"};
  cluster_shell& shell = impl_->shell;
  if (shell.options().nodes.size() == 1) return address(self() + ':' + std::string{path});
  return impl_->clients.get(shell.home(), std::string{path}, events);
}

result<detail::cell_ptr> cluster::reach(std::string_view place,
                                        const std::vector<const event_type*>& events,
                                        std::chrono::milliseconds deadline) {
  auto x = address(place);
  if (!x) return x;
  using question = detail::request_node<wire::detail_wire::reach>;
  const auto until = std::chrono::steady_clock::now() + deadline;
  const auto left = [&] {
    return std::chrono::duration_cast<std::chrono::milliseconds>(until -
                                                                 std::chrono::steady_clock::now());
  };
  std::optional<error> told;  // by an earlier look: says more than that the last came too late
  for (;;) {
    const auto answered = detail::outside_gate::of((*x)->home())
                              ->ask({x->get(), new question({events})},
                                    std::max(left(), std::chrono::milliseconds{1}));
    if (!answered && answered.error().code() == errc::timeout)
      return told.value_or(error{
          errc::timeout, "the member list did not arrive within the deadline", std::string{place}});
    const auto outcome = detail::take_reply<wire::detail_wire::reach>(answered);
    if (outcome) return x;
    // A node or an actor that starts just now is there in a moment.
    const errc code = outcome.error().code();
    if (told && (code == errc::expired || code == errc::timeout)) return *told;
    if ((code != errc::unreachable && code != errc::stopped) || left() <= look_again)
      return outcome.error();
    told = outcome.error();
    std::this_thread::sleep_for(look_again);
  }
}

std::vector<member> cluster::members() const { return impl_->shell.members(); }
traffic cluster::traffic() const { return impl_->shell.traffic(); }
void cluster::follow(const ref<member_changed>& who) { impl_->shell.follow(who); }

}  // namespace coppice
