// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/class_warnings.hpp>

#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>

namespace coppice::detail {

namespace {

/// The warnings that each running system has logged. They are counted per system, so that the log
/// of a simulation does not depend on what the process has run before.
class logged_class_warnings {
 public:
  /// False if `home` has logged this warning already.
  bool add(core& home, class_warning what, std::string_view type) {
    std::unique_lock lock{mutex_};
    const auto [entry, is_first] = by_system_.try_emplace(&home);
    type_names& names = entry->second[what];
    if (names.contains(type)) return false;
    names.emplace(type);
    lock.unlock();
    if (is_first) forget_when_destroyed(home);
    return true;
  }

 private:
  using type_names = std::set<std::string, std::less<>>;

  /// Another system may get the same address. The actions of `at_stop` do not run in virtual time,
  /// but they are always destroyed with their system.
  void forget_when_destroyed(core& home) {
    const auto forget = [this](const core* ended) {
      const std::lock_guard lock{mutex_};
      by_system_.erase(ended);
    };
    home.at_stop.add(this, [registration = std::shared_ptr<const core>{&home, forget}] {});
  }

  std::mutex mutex_;
  std::map<const core*, std::map<class_warning, type_names>> by_system_;
};

std::string_view class_warning_text(class_warning what) noexcept {
  switch (what) {
    case class_warning::ignored_started:
      return "the member `started` is never called as a hook; declare a public `void started()` or "
             "`task<> started()`, or rename the member if it is not a hook";
    case class_warning::ignored_stopping:
      return "the member `stopping` is never called as a hook; declare a public `stopping(const "
             "coppice::exit_reason&)`, or rename the member if it is not a hook";
    case class_warning::view_in_event:
      return "an event holds a std::string_view or std::span, so the receiver reads memory that "
             "the sender may have changed or freed; use std::string or std::vector, unless the "
             "data is constant and outlives the message";
  }
  return {};
}

}  // namespace

void warn_once(const cell& here, class_warning what, std::string_view type) {
  if (!listens(here, log_level::warning)) return;
  // Never destroyed, because a system in a static variable may stop later.
  static auto* const logged = new logged_class_warnings;
  if (!logged->add(here.home(), what, type)) return;
  const log_field subject{what == class_warning::view_in_event ? "event" : "class", type};
  log(here, log_level::warning, class_warning_text(what), {&subject, 1});
}

}  // namespace coppice::detail
