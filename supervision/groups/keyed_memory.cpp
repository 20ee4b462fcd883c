// SPDX-License-Identifier: BSD-3-Clause
// What a keyed group does for `in_memory` actors beyond its `memory_states`.
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/supervision/groups/key_router_private.hpp>
#include <coppice/supervision/groups/memory_states_private.hpp>
#include <coppice/supervision/options.hpp>

#include <utility>

namespace coppice::detail {

class keyed_group::state_host final : public memory_host {
 public:
  explicit state_host(keyed_group& of) : group_(of) {}

  bool has_actor(const std::string& key) const override {
    return group_.all_.contains(key) || (group_.router_ && group_.router_->is_moving(key));
  }
  bool is_vacant(const std::string& key) override {
    return group_.cell_->state() == cell_state::running && !has_actor(key) &&
           group_.is_valid_key(key) && (!group_.router_ || group_.router_->may_recover(key));
  }
  void start(const std::string& key) override { group_.find_or_make(std::string{key}, true); }
  std::uint32_t reach() const override {
    return group_.router_
               ? static_cast<std::uint32_t>(group_.router_->placed().rules().members().size())
               : 1;
  }
  bool reaches(const std::string& node) const override {
    return !group_.router_ || group_.router_->is_member(node);
  }

 private:
  keyed_group& group_;
};

void declare_in_memory(cell& group, const group_options& spec, const memory_class& of,
                       bool is_singleton) {
  const node_context& context = context_of(group);
  if (context.declare_in_memory) return context.declare_in_memory(group, spec, of, is_singleton);
  if (spec.checkpoint.count() != 0) throw bad_result{no_store_for_checkpoints(group)};
}

error no_store_for_checkpoints(const cell& group) {
  return {errc::invalid,
          "group \"" + std::string{group.id()} +
              "\" has a `checkpoint`, but this actor system has no store: run it in a node, see "
              "coppice::run and coppice::node",
          group.path()};
}

std::unique_ptr<memory_states> keyed_group::open_states(const memory_class* of,
                                                        const keyed_setup& from) {
  if (!of || !limits_.runs_here) return nullptr;
  const shutdown given = from.place.dynamic->child.shutdown;
  const shutdown how = given == brutal_kill ? child_options{}.shutdown : given;
  memory_setup setup{*cell_,
                     *of,
                     std::make_unique<state_host>(*this),
                     limits_.checkpoint.count(),
                     how == infinity ? longest_wait.count() : how.deadline().count(),
                     limits_.alone};
  const auto open = context_of(*cell_).open_memory_states;
  return open ? open(std::move(setup)) : std::make_unique<memory_states>(std::move(setup));
}

std::shared_ptr<state_place> keyed_group::place_for(const std::string& key) {
  return memory_->place_for_actor(key);
}

bool keyed_group::holds_state(const std::string& key) const {
  return memory_ && memory_->holds(key);
}

task<> keyed_group::stopping(const exit_reason& why) {
  auto stopped = supervisor::stopping(why);
  co_await stopped;
  if (!memory_ || why.what() == exit_reason::kind::killed) co_return;
  auto flushed = memory_->flush();
  co_await flushed;
}

/// The base call comes last, because it may destroy this object.
void keyed_group::killed() {
  if (memory_) incarnation_ref{*cell_}.post([this] { memory_->cancel_flush(); });
  supervisor::killed();
}

}  // namespace coppice::detail
