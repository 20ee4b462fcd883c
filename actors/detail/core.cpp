// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/loaded_binary_private.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/runtime_copies_private.hpp>

#include <unistd.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice {

std::string_view name(dead_letter_reason why) noexcept {
  switch (why) {
    case dead_letter_reason::overflow: return "overflow";
    case dead_letter_reason::evicted: return "evicted";
    case dead_letter_reason::restarting: return "restarting";
    case dead_letter_reason::stopped: return "stopped";
    case dead_letter_reason::gone: return "gone";
    case dead_letter_reason::crashed: return "crashed";
    case dead_letter_reason::unknown_event: return "unknown_event";
    case dead_letter_reason::unreachable: return "unreachable";
    case dead_letter_reason::unconfirmed: return "unconfirmed";
    case dead_letter_reason::denied: return "denied";
    case dead_letter_reason::malformed: return "malformed";
    case dead_letter_reason::parked: return "parked";
  }
  return "unknown";
}

namespace detail {

auto clockwork::make_shards() -> std::array<std::unique_ptr<shard_type>, max_shards> {
  std::array<std::unique_ptr<shard_type>, max_shards> all;
  for (auto& s : all) s = std::make_unique<shard_type>();
  return all;
}

// An entry may hold the last reference to a cell, so none is destroyed under a shard's mutex.

void clockwork::arm(wake_handle& handle, std::uint32_t shard, tick at, cell* who) {
  const auto index = static_cast<std::uint8_t>(shard % max_shards);
  if (handle.shard_ != index) cancel(handle);
  shard_type& s = *shards_[index];
  entry earlier;
  {
    std::lock_guard lock{s.guard};
    earlier = take_entry(s, handle);
    s.wheel.catch_up(std::min(now(), at - 1));
    cell_ptr kept = earlier.who.get() == who ? std::move(earlier.who) : cell_ptr{who};
    const tick look = s.wheel.add(at, {std::move(kept), &handle});
    handle.shard_ = index;
    handle.has_entry_.store(true, std::memory_order_relaxed);
    if (look < s.next.load(std::memory_order_relaxed))
      s.next.store(look, std::memory_order_seq_cst);
  }
  if (!ticking_.load(std::memory_order_seq_cst) && rouse) rouse();
}

void clockwork::remove_entry(wake_handle& handle) noexcept {
  shard_type& s = *shards_[handle.shard_];
  entry removed;
  std::lock_guard lock{s.guard};
  removed = take_entry(s, handle);
  if (s.wheel.size() == 0) s.next.store(never, std::memory_order_relaxed);
}

auto clockwork::take_entry(shard_type& from, wake_handle& handle) noexcept -> entry {
  if (!handle.has_entry_.load(std::memory_order_relaxed)) return {};
  handle.has_entry_.store(false, std::memory_order_relaxed);
  return from.wheel.remove({handle.slot_, handle.index_});
}

/// From then on, a handle's owner may use it in another shard, or destroy it.
void clockwork::detach_handles(std::span<const entry> removed) noexcept {
  for (const entry& each : removed) each.handle->has_entry_.store(false, std::memory_order_release);
}

void clockwork::fire(tick now) {
  for (auto& each : shards_) {
    shard_type& s = *each;
    if (s.next.load(std::memory_order_relaxed) > now) continue;
    std::lock_guard lock{s.guard};
    const std::size_t before = due_.size();
    s.wheel.advance(now, due_);
    detach_handles(std::span{due_}.subspan(before));
    s.next.store(s.wheel.next().value_or(never), std::memory_order_relaxed);
  }
  for (const entry& each : due_) {
    if (!each.who) continue;
    if (node* const wake = timed_wake::make(now); !each.who->push_system(wake)) destroy(wake);
  }
  due_.clear();
}

std::size_t clockwork::entries() {
  std::size_t all = 0;
  for (auto& each : shards_) {
    std::lock_guard lock{each->guard};
    all += each->wheel.size();
  }
  return all;
}

std::optional<tick> clockwork::next() {
  tick first = never;
  for (auto& s : shards_) first = std::min(first, s->next.load(std::memory_order_seq_cst));
  if (first == never) return std::nullopt;
  return first;
}

void clockwork::clear() {
  for (auto& s : shards_) {
    std::vector<entry> removed;
    std::lock_guard lock{s->guard};
    s->wheel.take_all(removed);
    detach_handles(removed);
    s->next.store(never, std::memory_order_relaxed);
  }
}

void dead_letter_office::note(dead_letter_reason why, const event_type* event, const cell* to,
                              tick now, observer* watch, std::string_view advice) noexcept {
  counts_[static_cast<std::size_t>(why)].fetch_add(1, std::memory_order_relaxed);
  if (!watch) return;
  std::uint64_t left_out = 0;
  {
    std::lock_guard lock{guard_};
    if (now - window_ >= 1'000) {
      window_ = now;
      in_window_ = 0;
    }
    if (in_window_ == records_per_second) {
      ++left_out_;
      return;
    }
    ++in_window_;
    left_out = std::exchange(left_out_, 0);
  }
  const bool cannot_leave =
      why == dead_letter_reason::unknown_event && event && !event->wire && to && to->type().proxy;
  watch->on_dead_letter(dead_letter{why, event ? std::string{event->type_name} : std::string{},
                                    to ? to->path() : std::string{}, left_out,
                                    cannot_leave ? unnamed(*event) : std::string{advice}});
}

dead_letter_counts dead_letter_office::counts() const noexcept {
  dead_letter_counts all{};
  for (std::size_t i = 0; i < all.size(); ++i) all[i] = counts_[i].load(std::memory_order_relaxed);
  return all;
}

void end_of_slice() noexcept {
  while (after_slice* x = this_worker.after) {
    this_worker.after = std::exchange(x->next_after, nullptr);
    x->slice_ended();
  }
}

void overdue_work::add(const void* of, action what) {
  std::lock_guard lock{guard_};
  all_.emplace_back(of, std::move(what));
}

void overdue_work::remove(const void* of) noexcept {
  std::lock_guard lock{guard_};
  std::erase_if(all_, [of](const auto& each) { return each.first == of; });
}

void overdue_work::run() {
  std::lock_guard lock{guard_};
  for (const auto& [of, what] : all_) what();
}

core::core(tick (*reader)() noexcept, std::uint64_t bytes, std::uint32_t asks) noexcept
    : clock(reader),
      failures(std::make_unique<failure_account>()),
      reserve(std::make_unique<mailbox_reserve>(*this)),
      mailbox_bytes(bytes),
      pending_asks(asks),
      process(::getpid()),
      shared_binaries(users_of_shared_coppice().size()),
      has_other_copies(!explain_copies().empty()) {
  note_new_system();
}

core::~core() { delete upper_layers.load(); }

bool core::forked() const noexcept { return ::getpid() != process; }

dead_letter_reason as_dead_letter(lane::outcome refused) noexcept {
  switch (refused) {
    case lane::outcome::stopped: return dead_letter_reason::stopped;
    case lane::outcome::restarting: return dead_letter_reason::restarting;
    case lane::outcome::gone: return dead_letter_reason::gone;
    case lane::outcome::parked: return dead_letter_reason::parked;
    default: return dead_letter_reason::overflow;
  }
}

errc as_error(dead_letter_reason why) noexcept {
  switch (why) {
    case dead_letter_reason::overflow:
    case dead_letter_reason::evicted: return errc::overloaded;
    case dead_letter_reason::restarting: return errc::restarting;
    case dead_letter_reason::stopped: return errc::stopped;
    case dead_letter_reason::gone: return errc::gone;
    case dead_letter_reason::crashed: return errc::crashed;
    case dead_letter_reason::unknown_event: return errc::unknown_event;
    case dead_letter_reason::unreachable: return errc::unreachable;
    case dead_letter_reason::unconfirmed: return errc::disconnected;
    case dead_letter_reason::denied: return errc::denied;
    case dead_letter_reason::malformed: return errc::invalid;
    case dead_letter_reason::parked: return errc::parked;
  }
  return errc::failed;
}

}  // namespace detail
}  // namespace coppice
