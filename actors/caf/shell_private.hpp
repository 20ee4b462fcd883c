// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <typeinfo>

#include <coppice/actors/caf/adapter_private.hpp>
#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

/// A cell as CAF sees it: an actor that its schedulers resume, its handles refer to, and its
/// monitors and links observe. All our refs together hold one of CAF's references.
class shell final : public shell_base, public cell {
 public:
  shell(caf::actor_config& config, core& home, const actor_type& type, const factory_type& made_by,
        const cell_options& options, cell* parent, std::uint32_t index);
  ~shell() override;

  subtype_t subtype() const noexcept override { return scheduled_actor; }
  resume_result resume(job_context* unit, std::size_t budget) override;
  /// Events handled before a cell gives its worker back; a pair that plays ping-pong and their
  /// mailboxes together stay under the scheduler's fairness limit of 256.
  static constexpr std::uint32_t events_per_slice = 64;
  static_assert(events_per_slice <= min_system_messages, "an interrupted pass ends its slice");
  /// Handles so many events at most.
  resume_result run_slice(std::uint32_t events);
  /// The same for a borrower; see `queue_claim`. Returns whether work is left.
  bool run_borrowed(std::uint32_t events);
  void receive_from_caf(caf::mailbox_element_ptr message) override;
  const char* name() const override { return "coppice.cell"; }

  /// Tells CAF's monitors and links.
  void clean_up(caf::error why);
  static shell& of(const cell& x) noexcept {
    return const_cast<shell&>(static_cast<const shell&>(x));
  }
  /// Null: the job is an actor of CAF.
  static shell* from(caf::resumable& job) noexcept {
    return typeid(job) == typeid(shell) ? static_cast<shell*>(&job) : nullptr;
  }
  /// Call before a job goes into a run queue. A worker's slot needs no mark, which saves time.
  static void mark_queued(caf::resumable& job) noexcept {
    if (shell* const actor = from(job)) actor->claim().enqueue();
  }

 private:
  [[gnu::always_inline]] inline bool run_and_count(std::uint32_t events, slice_work work);
};

/// One allocation: control block, shell, factory, incarnation, id.
struct cell_layout {
  static const factory_type& factory_of(const cell& x) noexcept { return *x.factory_; }
  static std::size_t factory_at(const factory_type& f) noexcept;
  static std::size_t object_at(const factory_type& f, const actor_type& t) noexcept;
  static std::size_t id_at(const factory_type& f, const actor_type& t) noexcept;

  /// A NUL ends the id. The cell keeps the rest too, right behind the id: a keyed actor's long key.
  static cell_ptr make(core& home, caf::actor_system& caf_system, const actor_type& type,
                       factory_ref made_by, std::string_view id, const cell_options& options,
                       cell* parent, std::uint32_t index);
  /// Puts other constructor arguments in the place of the old ones; the cell must be down and
  /// of the same factory type.
  static void replace_factory(cell& x, void* factory) noexcept;

  /// Describes the private members of a cell to the gdb printers.
  struct for_debugger;
};

}  // namespace coppice::detail
