// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <memory>
#include <optional>
#include <utility>

namespace coppice::detail {

/// State that a higher layer ties to one incarnation of an actor, such as its sockets. It is
/// destroyed on the actor's thread, right after the actor's object and before others learn of the
/// exit. That includes a kill and a constructor that throws.
class attachment {
 public:
  attachment() = default;
  attachment(const attachment&) = delete;
  attachment& operator=(const attachment&) = delete;
  virtual ~attachment() = default;

  /// The first attachment is asked before each wait completes. If it refuses, the wait stays
  /// pending for good, so the attachment must have the actor killed.
  virtual bool may_resume() noexcept { return true; }
  /// The first attachment is asked before a running actor stops. If it returns true, the actor goes
  /// on, and the attachment must repeat the stop later. `due`: the end of the stop's time, or zero.
  virtual bool defers_stop(const exit_reason&, tick /*due*/) noexcept { return false; }
  /// Whether the actor would lose something if it were passivated.
  virtual bool is_in_use() const noexcept { return false; }
  bool is_any_in_use() const noexcept { return is_in_use() || (next_ && next_->is_any_in_use()); }
  /// The first attachment is asked before its actor moves. If it answers, only that and the open
  /// turns count.
  virtual std::optional<bool> has_work() noexcept { return std::nullopt; }
  /// Whether it does nothing for its actor outside the actor's handlers.
  virtual bool is_passive() const noexcept { return false; }
  bool are_later_ones_passive() const noexcept {
    return !next_ || (next_->is_passive() && next_->are_later_ones_passive());
  }
  /// Calls `on_exit` of this attachment and the following ones.
  void report_exit(const exit_reason& why) noexcept {
    for (attachment* x = this; x; x = x->next_.get()) x->on_exit(why);
  }

  /// The current incarnation's attachment of the class `T`, which is constructed at the first call.
  /// Only on the thread that runs the actor.
  template <class T, class... Arguments>
  static T& of(cell& owner, Arguments&&... arguments) {
    std::unique_ptr<attachment>* place = &owner.attachments();
    for (; *place; place = &(*place)->next_)
      if (auto* const found = dynamic_cast<T*>(place->get())) return *found;
    *place = std::make_unique<T>(std::forward<Arguments>(arguments)...);
    return static_cast<T&>(**place);
  }

 private:
  /// The actor's object is destroyed, and the attachments are about to be.
  virtual void on_exit(const exit_reason&) noexcept {}

  std::unique_ptr<attachment> next_;
};

}  // namespace coppice::detail
