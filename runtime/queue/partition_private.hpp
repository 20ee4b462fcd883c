// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/queue/detail/partition.hpp>

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// What the parts of a queue's lane share.
namespace coppice::detail {

template <class T>
T hex_in(std::string_view text) {
  T x{};
  std::from_chars(text.data(), text.data() + text.size(), x, 16);
  return x;
}

template <class T>
bool read_value(std::string_view value, T& into) {
  reader from{std::as_bytes(std::span{value}), value.size() * 64 + 65'536};
  return decode(from, into);
}

template <class T>
std::string row_value(const T& what) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  encode(to, what);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

inline std::int64_t ms_of(std::uint32_t seconds) { return std::int64_t{seconds} * 1'000; }
inline std::uint32_t seconds_of(std::int64_t ms) { return static_cast<std::uint32_t>(ms / 1'000); }

/// An event in hand: it is read, or with the consumer.
struct queue_desk::parcel : waiting {
  parcel(queue_desk& of, std::uint64_t n, bool is_probe) noexcept
      : home(of), number(n), probe(is_probe) {
    resume = [](waiting& w) {
      auto& self = static_cast<parcel&>(w);
      self.home.answered(self);
    };
    discard = [](waiting& w) noexcept { delete static_cast<parcel*>(&w); };
  }
  ~parcel() { drop_answer(*this); }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  queue_desk& home;
  const std::uint64_t number;
  const bool probe;
  queue_engine::taken what;
  trouble past;
  attempt_timer timer;
  std::size_t slot = 0;  ///< in `in_flight_`
};

template <class F>
void queue_desk::in_turn(F f) {
  if (record_.in_turn()) return f();
  record_.begin(false);
  f();
  record_.end(nullptr);
}

template <class T>
void queue_desk::write(std::string key, const T& what) {
  record_.add({std::move(key), row_value(what)});
}

}  // namespace coppice::detail
