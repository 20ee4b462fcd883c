// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/version_marks.hpp>

#include <algorithm>
#include <array>
#include <cstdio>
#include <exception>
#include <memory>
#include <new>
#include <optional>

namespace coppice::detail {

namespace {

/// A mark is a MessagePack extension value, which no field can be.
constexpr std::byte extension_tag{0xc7}, mark_type{'v'};
constexpr std::size_t mark_head_bytes = 3, mark_version_bytes = 4, mark_hash_bytes = 8;

struct version_mark {
  std::uint32_t version = 0;
  std::optional<std::uint64_t> hash{};
};

std::uint64_t big_endian_in(std::span<const std::byte> bytes) noexcept {
  std::uint64_t x = 0;
  for (const std::byte b : bytes) x = x << 8 | std::to_integer<unsigned>(b);
  return x;
}

std::optional<version_mark> mark_at(const reader& from) noexcept {
  std::span<const std::byte> rest = from.rest();
  if (rest.size() < mark_head_bytes || rest[0] != extension_tag || rest[2] != mark_type)
    return std::nullopt;
  const auto size = std::to_integer<std::size_t>(rest[1]);
  rest = rest.subspan(mark_head_bytes);
  if (size < mark_version_bytes || size > rest.size()) return std::nullopt;
  version_mark mark{static_cast<std::uint32_t>(big_endian_in(rest.first(mark_version_bytes)))};
  if (size >= mark_version_bytes + mark_hash_bytes)
    mark.hash = big_endian_in(rest.subspan(mark_version_bytes, mark_hash_bytes));
  return mark;
}

struct container_head {
  std::size_t values = 0;
  bool is_map = false;
};
/// Reads the head of an array or a map, and any other value whole.
container_head read_head(reader& from, unsigned level) noexcept {
  const bool may_enter = from.left() > 0 && level < max_levels;
  const unsigned tag = may_enter ? std::to_integer<unsigned>(from.rest().front()) : 0;
  std::size_t count = 0;
  if (tag >> 4 == 0x9 || tag == 0xdc || tag == 0xdd) return {from.array(count) ? count : 0};
  if (tag >> 4 == 0x8 || tag == 0xde || tag == 0xdf) return {from.map(count) ? 2 * count : 0, true};
  from.skip();
  return {};
}

/// FNV-1a. The entries of a map are added up, because an unordered one changes its order when it is
/// decoded and encoded. Stored, so it must never change.
std::uint64_t hash_of_values(reader& from, std::size_t count, unsigned level) noexcept {
  constexpr std::uint64_t basis = 0xcbf29ce484222325, prime = 0x100000001b3;
  std::uint64_t hash = basis;
  for (; count > 0 && from.ok(); --count) {
    const std::span<const std::byte> start = from.rest();
    const container_head head = read_head(from, level);
    for (const std::byte b : start.first(start.size() - from.left()))
      hash = (hash ^ std::to_integer<unsigned>(b)) * prime;
    const std::size_t stride = head.is_map ? 2 : head.values;
    for (std::size_t i = 0; i < head.values && from.ok(); i += stride)
      hash += hash_of_values(from, stride, level + 1);
  }
  for (int round = 0; round < 2; ++round) hash = (hash ^ hash >> 32) * 0xd6e8feb86659fd93;
  return hash ^ hash >> 32;
}

bool finds_outdated_form(reader& from, unsigned level) noexcept {
  const std::size_t count = read_head(from, level).values;
  const reader start = from;
  for (std::size_t i = 0; i < count && from.ok(); ++i) {
    if (const auto mark = mark_at(from); mark && mark->hash)
      if (reader fields = start; *mark->hash != hash_of_values(fields, i, 0)) return true;
    if (finds_outdated_form(from, level + 1)) return true;
  }
  return false;
}

std::size_t size_of_largest_form(reader& from, unsigned level) noexcept {
  const std::size_t before = from.left(), count = read_head(from, level).values;
  std::size_t current = before - from.left(), largest = 0;
  for (std::size_t i = 0; i < count && from.ok(); ++i) {
    if (!mark_at(from)) {
      current += size_of_largest_form(from, level + 1);
      continue;
    }
    largest = std::max(largest, current);
    current = 0;
    from.skip();
  }
  return std::max(largest, current);
}

}  // namespace

std::byte* put_version_mark(writer& w, std::byte* at, std::uint32_t version, std::size_t start,
                            std::size_t fields) {
  std::array<std::byte, mark_head_bytes + mark_version_bytes + mark_hash_bytes> mark{
      extension_tag, {}, mark_type};
  std::size_t size = mark_head_bytes;
  const auto append = [&](std::uint64_t x, std::size_t bytes) {
    while (bytes-- > 0) mark[size++] = static_cast<std::byte>(x >> 8 * bytes);
  };
  append(version, mark_version_bytes);
  if (fields > 0) {
    // The head counts elements that are not written yet, so a reader would refuse it.
    const std::span<const std::byte> array = w.written(at).subspan(start);
    reader from{array.subspan(array.front() == std::byte{0xdc} ? 3 : 1), 0};
    append(hash_of_values(from, fields, 0), mark_hash_bytes);
  }
  mark[1] = static_cast<std::byte>(size - mark_head_bytes);
  w.close(at);
  w.raw(std::span{mark}.first(size));
  return w.open();
}

std::size_t form_layout::index_of(std::uint32_t version) const noexcept {
  for (std::size_t i = 0; i < later_versions.size(); ++i)
    if (later_versions[i] == version) return first_fields + 2 * i + 1;
  return 0;
}

form_layout layout_of(reader from) {
  form_layout layout;
  std::size_t count = 0;
  if (!from.array(count)) return layout;
  reader fields = from;
  while (layout.first_fields < count && !mark_at(from) && from.skip()) ++layout.first_fields;
  for (std::size_t i = layout.first_fields; i + 1 < count; i += 2) {
    const auto mark = mark_at(from);
    if (!mark || !from.skip() || (i + 3 < count && !from.skip())) break;
    if (mark->hash && layout.later_versions.empty())
      layout.is_outdated = *mark->hash != hash_of_values(fields, layout.first_fields, 0);
    layout.later_versions.push_back(mark->version);
  }
  return layout;
}

bool has_outdated_forms(std::span<const std::byte> value) {
  reader from{value, 0};
  return finds_outdated_form(from, 0);
}

std::size_t largest_form_size(std::span<const std::byte> value) {
  reader from{value, 0};
  const std::size_t size = size_of_largest_form(from, 0);
  return from.at_end() ? size : value.size();
}

const char* conversion_failure(const char* function, std::uint32_t version) noexcept {
  // On the heap, because thread-local data is scarce: see cmake/static_tls.cpp.
  using buffer = std::array<char, 256>;
  thread_local const std::unique_ptr<buffer> text{new (std::nothrow) buffer{}};
  if (!text) return "a conversion between versions has thrown";
  const auto describe = [&](const char* what) {
    std::snprintf(text->data(), text->size(), "`%s` of version %u has thrown: %s", function,
                  version, what);
    return text->data();
  };
  try {
    throw;
  } catch (const std::exception& e) {
    return describe(e.what());
  } catch (...) {
    return describe("an unknown exception");
  }
}

}  // namespace coppice::detail
