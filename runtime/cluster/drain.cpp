// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/drain.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/notify_private.hpp>
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <utility>

namespace coppice::detail {

namespace {

class drain_follower final : public attachment {
 public:
  explicit drain_follower(cell& actor)
      : following_(drain_board::of(actor.home()).follow([&actor](bool is_drained) {
          if (is_drained) notify(actor, draining{});
          else notify(actor, undrained{});
        })) {}

 private:
  const drain_board::registration following_;
};

}  // namespace

drain_board& drain_board::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.drains);
}

void drain_board::set_draining(bool on) {
  const std::lock_guard lock{mutex_};
  if (is_draining_.exchange(on) == on) return;
  for (const auto& on_change : followers_) on_change(on);
}

drain_board::registration drain_board::follow(std::function<void(bool)> on_change) {
  const std::lock_guard lock{mutex_};
  if (is_draining_) on_change(true);
  const auto entry = followers_.insert(followers_.end(), std::move(on_change));
  return {this, [entry](drain_board* board) {
            const std::lock_guard erasing{board->mutex_};
            board->followers_.erase(entry);
          }};
}

bool drain_board::has_followers() {
  const std::lock_guard lock{mutex_};
  return !followers_.empty();
}

void add_drain_follower(const actor_base& follower) {
  cell& actor = cell_of::get(follower);
  attachment::of<drain_follower>(actor, actor);
}

}  // namespace coppice::detail

bool coppice::is_draining(const actor_base& self) {
  return detail::drain_board::of(detail::cell_of::get(self).home()).is_draining();
}
