// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/throw_stack_private.hpp>

#include <coppice/actors/detail/capture_budget_private.hpp>

#include <cxxabi.h>
#include <dlfcn.h>
#include <unwind.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstring>
#include <typeinfo>
#include <utility>

namespace coppice::detail {

namespace {

using exception_destructor = void (*)(void*);

/// Belongs to one exception from its throw to its destruction, so a later exception at the same
/// address never finds this stack. All members are atomic, because ThreadSanitizer does not see the
/// exception's reference count, which orders their uses.
struct stack_slot {
  std::atomic<const void*> exception{nullptr};  ///< null: the slot is free
  std::atomic<exception_destructor> destructor{nullptr};
  std::atomic<std::size_t> size{0};
  std::array<std::atomic<std::uintptr_t>, 24> frames{};
};
using slot_bucket = std::array<stack_slot, 8>;

/// A throw neither allocates nor locks: it may report a lack of memory, or follow a `fork`.
slot_bucket& bucket_of(const void* exception) noexcept {
  static constinit std::array<slot_bucket, 61> buckets{};
  return buckets[reinterpret_cast<std::uintptr_t>(exception) % buckets.size()];
}

stack_slot* claim_slot(const void* exception) noexcept {
  for (stack_slot& slot : bucket_of(exception))
    if (const void* none = nullptr; slot.exception.compare_exchange_strong(none, exception))
      return &slot;
  return nullptr;
}

stack_slot* find_slot(const void* exception) noexcept {
  for (stack_slot& slot : bucket_of(exception))
    if (slot.exception == exception) return &slot;
  return nullptr;
}

void release_slot_and_destroy(void* exception) {
  stack_slot* const slot = find_slot(exception);
  if (!slot) return;
  const exception_destructor destructor = slot->destructor;
  slot->exception = nullptr;
  if (destructor) destructor(exception);
}

struct throw_walk {
  stack_slot& into;
  std::uintptr_t last_skipped = 0;  ///< 0 once the walk has passed that frame
  std::uintptr_t previous = 0;
  int steps_left = 64;
};

_Unwind_Reason_Code add_frame(_Unwind_Context* context, void* state) {
  auto& walk = *static_cast<throw_walk*>(state);
  const std::uintptr_t at = _Unwind_GetIP(context);
  if (walk.last_skipped == 0 && at != 0 && std::exchange(walk.previous, at) != at)
    walk.into.frames[walk.into.size++] = at;
  if (at == walk.last_skipped) walk.last_skipped = 0;
  return walk.into.size < walk.into.frames.size() && --walk.steps_left > 0 ? _URC_NO_REASON
                                                                           : _URC_END_OF_STACK;
}

/// Only a walk of the stack finds the throw site. The type and the stack's depth approximate it.
bool is_within_budget(const std::type_info* type) noexcept {
  thread_local constinit capture_budget budget;
  const auto depth = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0));
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return budget.admit(reinterpret_cast<std::uintptr_t>(type) ^ (depth << 32),
                      std::chrono::duration_cast<std::chrono::seconds>(now));
}

/// Captures the frames outside `caller`. Returns the destructor that the exception must get.
exception_destructor capture_throw(const void* exception, const std::type_info* type,
                                   exception_destructor destructor, const void* caller) noexcept {
  // `std::make_exception_ptr` also creates an exception, but does not count it as uncaught.
  if (std::uncaught_exceptions() == 0 || !is_within_budget(type)) return destructor;
  stack_slot* const slot = claim_slot(exception);
  if (!slot) return destructor;
  slot->destructor = destructor;
  slot->size = 0;
  throw_walk walk{*slot, reinterpret_cast<std::uintptr_t>(caller)};
  _Unwind_Backtrace(&add_frame, &walk);
  return &release_slot_and_destroy;
}

throw_stack stack_of_object(const void* exception) {
  const stack_slot* const slot = exception ? find_slot(exception) : nullptr;
  if (!slot) return {};
  return {slot->frames.data(), slot->frames.data() + slot->size};
}

/// The deleter of a cause with a stack. It keeps the stack out of the public struct `cause`.
struct stack_owner {
  std::shared_ptr<const cause> why;
  throw_stack stack;

  void operator()(const cause*) noexcept { why.reset(); }
};

/// The definition in libstdc++ of the function at the end of this file.
auto original_initialiser() noexcept {
  constexpr const char* name = "__cxa_init_primary_exception";
  static constinit std::atomic<void*> found{nullptr};
  if (!found) {
    // libstdc++ can precede a shared library that contains Coppice.
    void* const next = ::dlsym(RTLD_NEXT, name);
    found = next ? next : ::dlsym(RTLD_DEFAULT, name);
  }
  return reinterpret_cast<decltype(&abi::__cxa_init_primary_exception)>(found.load());
}

}  // namespace

throw_stack stack_of(const std::exception& thrown) {
  return stack_of_object(dynamic_cast<const void*>(&thrown));
}

throw_stack stack_of(const std::exception_ptr& thrown) {
  const void* object = nullptr;
  static_assert(sizeof thrown == sizeof object, "an exception_ptr is the address of its object");
  std::memcpy(&object, static_cast<const void*>(&thrown), sizeof object);
  return stack_of_object(object);
}

std::shared_ptr<const cause> with_stack(std::shared_ptr<const cause> why, throw_stack stack) {
  if (stack.empty()) return why;
  const cause* const link = why.get();
  return {link, stack_owner{std::move(why), std::move(stack)}};
}

const throw_stack* stack_in(const std::shared_ptr<const cause>& why) noexcept {
  const auto* const owner = std::get_deleter<stack_owner>(why);
  return owner ? &owner->stack : nullptr;
}

}  // namespace coppice::detail

// NOLINTBEGIN(bugprone-reserved-identifier): the C++ runtime defines these names
namespace __cxxabiv1 {

/// `__cxa_throw` calls this function through the dynamic linker. Interposing it leaves
/// `__cxa_throw` itself to sanitizers and to programs. It is weak, so that the definition in a
/// static libstdc++ replaces it.
extern "C" [[gnu::weak]] __cxa_refcounted_exception* __cxa_init_primary_exception(
    void* object, std::type_info* type, void (*destructor)(void*)) noexcept {
  return coppice::detail::original_initialiser()(
      object, type,
      coppice::detail::capture_throw(object, type, destructor, __builtin_return_address(0)));
}

}  // namespace __cxxabiv1
// NOLINTEND(bugprone-reserved-identifier)
