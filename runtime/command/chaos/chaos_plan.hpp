// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The schedule of `coppice chaos`. Pure: equal options give an equal schedule on every machine.
namespace coppice::command::chaos {

enum class fault_kind : std::uint8_t { kill, pause, cut, restart, actor, store, segv };

std::string_view name_of(fault_kind kind) noexcept;
std::optional<fault_kind> fault_named(std::string_view name) noexcept;

struct plan_options {
  std::uint64_t seed = 0;
  std::vector<fault_kind> kinds{};  ///< not empty; `cut` needs two `nodes`
  std::vector<std::string> victims{};  ///< not empty
  std::vector<std::string> nodes{};  ///< all of them, which a cut may separate from a victim
  std::chrono::milliseconds duration{0};
  std::chrono::milliseconds every{0};  ///< between the starts of two steps
  std::size_t at_once = 1;  ///< faults in a step, each on another victim
  std::vector<std::size_t> members{};  ///< the numbers of the store's members on this machine
};

struct fault {
  fault_kind kind = fault_kind::kill;
  std::string node{};  ///< empty for the store
  std::chrono::milliseconds lasts{0};  ///< of a pause or a cut
  std::vector<std::string> peers{};  ///< of a cut: those that do not hear `node`
  bool both_ways = false;  ///< of a cut: `node` does not hear them either
  std::uint64_t choice = 0;  ///< of an actor: selects it from the node's tree
  std::size_t member = 0;  ///< of the store; 0: it has none. It is paused if the fault `lasts`

  bool operator==(const fault&) const = default;
};

/// For example `pause beta for 1.5 s`.
std::string describe(const fault& what);

struct plan_step {
  std::chrono::milliseconds at{0};  ///< it starts later if the cluster has not recovered by then
  std::vector<fault> faults{};

  bool operator==(const plan_step&) const = default;
};

/// Each kind occurs once before any occurs again, and so does each victim. A longer duration
/// extends the same schedule.
std::vector<plan_step> make_plan(const plan_options& options);

}  // namespace coppice::command::chaos
