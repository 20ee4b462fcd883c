// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>

/// Structured bindings for aggregates of 13 to 100 fields; see `with_fields`. C++23 needs a list of
/// names for each count. Boost.PFR has such lists, but its public functions count the fields in
/// time that depends on the aggregate's size, and a program's macros configure it.
namespace coppice::detail {

inline constexpr std::size_t max_fields = 100;

template <std::size_t Count>
struct many_fields;

#define COPPICE_NAMES_4(p) p##1, p##2, p##3, p##4
#define COPPICE_NAMES_8(p) COPPICE_NAMES_4(p##1), COPPICE_NAMES_4(p##2)
#define COPPICE_NAMES_16(p) COPPICE_NAMES_8(p##1), COPPICE_NAMES_8(p##2)
#define COPPICE_NAMES_32(p) COPPICE_NAMES_16(p##1), COPPICE_NAMES_16(p##2)

// COPPICE_BIND_k takes `n` names, and defines the k specialisations that begin with `n`.
#define COPPICE_BIND_1(n, ...)                          \
  template <>                                           \
  struct many_fields<(n)> {                             \
    template <class T, class F>                         \
    static constexpr decltype(auto) apply(T& x, F& f) { \
      auto& [__VA_ARGS__] = x;                          \
      return f(__VA_ARGS__);                            \
    }                                                   \
  };
#define COPPICE_BIND_2(n, ...) \
  COPPICE_BIND_1(n, __VA_ARGS__) COPPICE_BIND_1((n) + 1, __VA_ARGS__, a)
#define COPPICE_BIND_4(n, ...) \
  COPPICE_BIND_2(n, __VA_ARGS__) COPPICE_BIND_2((n) + 2, __VA_ARGS__, b, c)
#define COPPICE_BIND_8(n, ...) \
  COPPICE_BIND_4(n, __VA_ARGS__) COPPICE_BIND_4((n) + 4, __VA_ARGS__, COPPICE_NAMES_4(d))
#define COPPICE_BIND_16(n, ...) \
  COPPICE_BIND_8(n, __VA_ARGS__) COPPICE_BIND_8((n) + 8, __VA_ARGS__, COPPICE_NAMES_8(e))
#define COPPICE_BIND_32(n, ...) \
  COPPICE_BIND_16(n, __VA_ARGS__) COPPICE_BIND_16((n) + 16, __VA_ARGS__, COPPICE_NAMES_16(g))

COPPICE_BIND_4(13, first, COPPICE_NAMES_8(h), COPPICE_NAMES_4(k))
COPPICE_BIND_16(17, first, COPPICE_NAMES_16(h))
COPPICE_BIND_32(33, first, COPPICE_NAMES_32(h))
COPPICE_BIND_32(65, first, COPPICE_NAMES_32(h), COPPICE_NAMES_32(k))
COPPICE_BIND_4(97, first, COPPICE_NAMES_32(h), COPPICE_NAMES_32(k), COPPICE_NAMES_32(m))

#undef COPPICE_NAMES_4
#undef COPPICE_NAMES_8
#undef COPPICE_NAMES_16
#undef COPPICE_NAMES_32
#undef COPPICE_BIND_1
#undef COPPICE_BIND_2
#undef COPPICE_BIND_4
#undef COPPICE_BIND_8
#undef COPPICE_BIND_16
#undef COPPICE_BIND_32

}  // namespace coppice::detail
