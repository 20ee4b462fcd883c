// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>

#include <memory>

namespace coppice::detail {

template <class T>
void encode_erased(const void* value, writer& to) {
  detail::encode(to, *static_cast<const T*>(value));
}

/// Refers to a value that the library can encode without knowing its type.
struct erased_value {
  template <class T>
  explicit erased_value(const T& x) noexcept
      : value(std::addressof(x)), encoder(&encode_erased<T>) {}

  void encode(writer& to) const { encoder(value, to); }

  const void* value;
  void (*encoder)(const void* value, writer& to);
};

}  // namespace coppice::detail
