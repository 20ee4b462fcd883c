// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/shell_private.hpp>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

#include <caf/actor_config.hpp>
#include <caf/actor_system.hpp>

#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/detail/debugger_layout_private.hpp>
#include <coppice/actors/detail/runtime_copies_private.hpp>
#include <coppice/actors/detail/slab.hpp>

namespace coppice::detail {

namespace {

constexpr std::size_t block_size = CAF_CACHE_LINE_SIZE;
/// As many of others' events as a proxy passes on in its sender's time.
constexpr std::uint32_t events_within = 16;

constexpr std::size_t up(std::size_t n, std::size_t align) noexcept {
  return (n + align - 1) / align * align;
}

std::byte* base_of(const cell& x) noexcept {
  return reinterpret_cast<std::byte*>(&shell::of(x)) - block_size;
}

void destroy_cell(caf::abstract_actor* x) { static_cast<shell*>(x)->~shell(); }

void free_cell(caf::actor_control_block* block) {
  block->~actor_control_block();
  std::free(block);
}

void free_small_cell(caf::actor_control_block* block) {
  block->~actor_control_block();
  free_in_slab(block);
}

}  // namespace

std::size_t cell_layout::factory_at(const factory_type& f) noexcept {
  return up(block_size + sizeof(shell), f.align);
}
std::size_t cell_layout::object_at(const factory_type& f, const actor_type& t) noexcept {
  return up(factory_at(f) + f.size, t.align);
}
std::size_t cell_layout::id_at(const factory_type& f, const actor_type& t) noexcept {
  return object_at(f, t) + t.size;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Winvalid-offsetof"  // valid for members outside virtual bases
struct cell_layout::for_debugger {
  static constexpr auto entries = std::to_array<layout_entry>({
      {"cell.type", offsetof(cell, type_)},
      {"cell.factory", offsetof(cell, factory_)},
      {"cell.parent", offsetof(cell, parent_)},
      {"cell.incarnation", offsetof(cell, incarnation_)},
      {"cell.id_size", offsetof(cell, id_size_)},
      {"cell.state", offsetof(cell, state_)},
      {"cell.end", sizeof(shell) - (offsetof(shell, id_size_) - offsetof(cell, id_size_))},
      {"type.size", offsetof(actor_type, size)},
      {"type.align", offsetof(actor_type, align)},
      {"type.proxy", offsetof(actor_type, proxy)},
      {"type.redirect", offsetof(actor_type, redirect)},
      {"factory.size", offsetof(factory_type, size)},
      {"factory.align", offsetof(factory_type, align)},
      {},
  });
};
#pragma GCC diagnostic pop

extern "C" constexpr auto coppice_gdb_cell_layout
    [[gnu::used, gnu::retain, gnu::visibility("default")]] = cell_layout::for_debugger::entries;

cell_ptr cell_layout::make(core& home, caf::actor_system& caf_system, const actor_type& type,
                           factory_ref made_by, std::string_view id, const cell_options& options,
                           cell* parent, std::uint32_t index) {
  require_one_copy(home, type);
  const factory_type& f = *made_by.type;
  const std::size_t align = std::max({f.align, type.align, alignof(std::max_align_t)});
  const std::size_t size = id_at(f, type) + id.size();
  const bool small = align == alignof(std::max_align_t) && size <= largest_slab_block;
  auto* base = static_cast<std::byte*>(small ? allocate_in_slab(size)
                                             : std::aligned_alloc(align, up(size, align)));
  if (!base) throw std::bad_alloc{};
  caf::node_id node = caf_system.node();
  ::new (base) caf::actor_control_block(caf_system.next_actor_id(), node, &caf_system,
                                        &destroy_cell, small ? &free_small_cell : &free_cell);
  caf::actor_config config;
  auto* x = ::new (base + block_size) shell(config, home, type, f, options, parent, index);
  f.move(made_by.object, base + factory_at(f));
  std::memcpy(base + id_at(f, type), id.data(), id.size());
  x->id_size_ = static_cast<std::uint8_t>(std::min(id.find('\0'), id.size()));
  return cell_ptr{x};
}

void cell_layout::replace_factory(cell& x, void* factory) noexcept {
  std::byte* place = base_of(x) + factory_at(*x.factory_);
  x.factory_->destroy(place);
  x.factory_->move(factory, place);
}

shell::shell(caf::actor_config& config, core& home, const actor_type& type,
             const factory_type& made_by, const cell_options& options, cell* parent,
             std::uint32_t index)
    : shell_base(config), cell(home, type, made_by, options, parent, index) {}

shell::~shell() {
  const factory_type& f = cell_layout::factory_of(*this);
  f.destroy(base_of(*this) + cell_layout::factory_at(f));
}

[[gnu::flatten]] caf::resumable::resume_result shell::resume(job_context*, std::size_t) {
  return run_slice(events_per_slice);
}

inline bool shell::run_and_count(std::uint32_t events, slice_work work) {
  const bool counts = is_of_application();  // the cell may be gone afterwards
  const bool again = run(events, work);
  this_worker.handled = work.steps;
  if (counts && this_worker.mark)
    this_worker.mark->uncounted_messages += work.steps - work.system_passes;
  return again;
}

caf::resumable::resume_result shell::run_slice(std::uint32_t events) {
  this_worker.job_owns_itself = true;
  this_worker.cell_ended = false;
  if (claim().has_entry()) {
    this_worker.handled = 0;
    if (!claim().dequeue()) return awaiting_message;
    if (state() == cell_state::ended) [[unlikely]] {  // while it was borrowed
      release(this);
      return awaiting_message;
    }
  }
  return run_and_count(events, {}) ? resume_later : awaiting_message;
}

bool shell::run_borrowed(std::uint32_t events) {
  return state() != cell_state::ended && run_and_count(events, {.is_borrowed = true});
}

void shell::clean_up(caf::error why) { cleanup(std::move(why), this_worker.unit); }

void shell::receive_from_caf(caf::mailbox_element_ptr message) {
  caf_bridge::of(home()).deliver(*this, std::move(message));
}

// ---- what a cell needs of CAF ---------------------------------------------------------------

/// Something has come into the user lane. What an actor on this thread sends to one elsewhere is
/// passed on by this very thread, whose caches it is in, and nobody need be woken. It leaves with
/// the sender's slice, hence not so for one with a thread to itself, which may stay in a handler.
[[gnu::flatten]] void cell::schedule_for_event() noexcept {
  const cell* sender = this_worker.running;
  if (!type_->proxy || !sender || sender->type_->proxy || sender->own_thread_ ||
      this_worker.home != home_ || !this_worker.unit)
    return schedule();
  run_in_sender();
}

[[gnu::flatten]] void cell::schedule_with(node* held) noexcept {
  held->next = nullptr;
  if (held_first_ || extras_) append(held);
  else held_first_ = held_last_ = held;
  const thread_context& here = this_worker;
  if (held->type->kind == node_kind::event && here.home == home_ && here.unit && !own_thread_ &&
      !type_->proxy)
    here.unit->exec_in_turn(&shell::of(*this));
  else schedule_for_event();
}

[[gnu::noinline]] void cell::run_in_sender() noexcept {
  const cell_ptr alive{this};
  slice_mark* const marks = std::exchange(this_worker.mark, nullptr);  // a stall is the sender's
  const bool ended = this_worker.cell_ended;
  const cell* const yields_to = std::exchange(this_worker.yields_to, nullptr);
  const trace_scope not_the_senders{nullptr};
  slice_work work;
  const bool again = run(events_within, work);
  this_worker.mark = marks;
  this_worker.cell_ended = ended;
  if (yields_to) this_worker.yields_to = yields_to;
  if (again) this_worker.unit->exec_later(&shell::of(*this));
  else if (this_worker.after && !this_worker.is_guest && home_->clock.asleep())
    home_->clock.rouse();  // to see if the slice does not end
}

void cell::schedule() noexcept {
  shell& self = shell::of(*this);
  if (own_thread_) home_->run_on_own_thread(*this);
  else if (this_worker.unit && this_worker.home == home_) [[likely]]
    this_worker.unit->exec_later(&self);
  else home_->scheduler->enqueue(&self);
}

/// Called before the push, after which the sender may hold no reference to this cell.
void cell::report_backlog() noexcept {
  if (this_worker.running == this) return;
  if (this_worker.unit && this_worker.home == home_) this_worker.unit->on_backlog(*this);
  else if (claim_.can_borrow()) home_->scheduler->on_backlog(*this);
}

void report_earlier_work(tick from, tick to) noexcept {
  using std::chrono::milliseconds;
  if (this_worker.unit)
    this_worker.unit->on_earlier_work(milliseconds{to - from},
                                      milliseconds{this_worker.home->clock.now() - from});
}

void cell::cleanup_foreign(const exit_reason& why) noexcept {
  shell::of(*this).clean_up(to_caf(why));
}

/// Whichever of both comes second tells CAF, so that the end is told once, and with its reason if
/// CAF has had a handle before.
void cell::show_to_caf() noexcept {
  if (caf_marks_.fetch_or(caf_shown, std::memory_order_acq_rel) != caf_ended) return;
  shell::of(*this).clean_up(caf::exit_reason::unknown);
}

std::string_view cell::id() const noexcept {
  const auto* text =
      reinterpret_cast<const char*>(base_of(*this) + cell_layout::id_at(*factory_, *type_));
  return {text, id_size_};
}

std::uint64_t cell::number() const noexcept {
  return caf::actor_control_block::from(&shell::of(*this))->id();
}

const void* cell::factory() const noexcept {
  return base_of(*this) + cell_layout::factory_at(*factory_);
}

void* cell::object_place() const noexcept {
  return base_of(*this) + cell_layout::object_at(*factory_, *type_);
}

void release_last(cell* x) noexcept {
  if (inspection::under_way.load(std::memory_order_seq_cst)) {
    std::lock_guard wait_for_it{inspection::guard};
  }
  caf::intrusive_ptr_release(caf::actor_control_block::from(&shell::of(*x)));
}

}  // namespace coppice::detail
