// SPDX-License-Identifier: BSD-3-Clause
// A program's own hook for exceptions, for throw_stacks.sh.
#include <dlfcn.h>

#include <cstdio>
#include <cstdlib>

// NOLINTNEXTLINE(bugprone-reserved-identifier): the C++ runtime defines this name
extern "C" void __cxa_throw(void* object, void* type, void (*destructor)(void*)) {
  std::fputs("hook and ", stdout);
  reinterpret_cast<decltype(&__cxa_throw)>(::dlsym(RTLD_NEXT, "__cxa_throw"))(object, type,
                                                                              destructor);
  std::abort();
}
