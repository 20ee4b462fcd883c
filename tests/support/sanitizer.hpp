// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>

// A test asks at run time which sanitizer its program has, because the preset `asan` links plain
// test objects with an instrumented library. These two functions are null without a sanitizer.
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" [[gnu::weak]] void __asan_init();
extern "C" [[gnu::weak]] std::size_t __sanitizer_get_current_allocated_bytes();
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

inline bool under_address_sanitizer() { return __asan_init != nullptr; }

/// Whether AddressSanitizer or ThreadSanitizer allocates this program's memory.
inline bool has_sanitizer_allocator() { return __sanitizer_get_current_allocated_bytes != nullptr; }
