// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/fingerprint_private.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>

namespace coppice::detail {

namespace {

std::span<const std::byte> next_encoded_value(reader& from) {
  const std::span<const std::byte> rest = from.rest();
  from.skip();
  return rest.first(rest.size() - from.left());
}

/// Walks a shape and MessagePack bytes together, and writes the bytes in their canonical form.
class canonical_encoder {
 public:
  /// The structs around a value in the shape, innermost first.
  struct scope {
    const schema_node* of;
    const scope* outer;
  };

  explicit canonical_encoder(std::span<const std::byte> bytes) : from_(bytes, 0) {}

  void value(const schema_node& of, const scope* around, writer& to) {
    if (version_in_mark(of) != 0 && from_.skip()) return to.nil();  // its hash depends on the order
    switch (of.text.front()) {
      case '^': return enclosing_struct(of, around, to);
      case '{': return fields(of, around, to);
      case '(':
      case '<': return sorted(of, around, to);
      case '[':
        for (std::size_t n = array(to); n > 0; --n) value(of.parts.front(), around, to);
        return;
      case '?':
        if (from_.next_is_nil()) return scalar(to);
        if (of.parts.front().text.front() == '?') array(to);
        return value(of.parts.front(), around, to);
      case '|': return variant(of, around, to);
      default: return scalar(to);
    }
  }

 private:
  std::size_t array(writer& to) {
    std::size_t count = 0;
    from_.array(count);
    to.array(count);
    return count;
  }

  void enclosing_struct(const schema_node& reference, const scope* around, writer& to) {
    std::size_t up = 0;
    std::from_chars(reference.text.data() + 1, reference.text.data() + reference.text.size(), up);
    for (; up > 0 && around; --up) around = around->outer;
    if (around) fields(*around->of, around->outer, to);
  }

  void fields(const schema_node& of, const scope* around, writer& to) {
    const scope inside{&of, around};
    const std::size_t count = std::min(array(to), of.parts.size());
    for (std::size_t i = 0; i < count; ++i) value(of.parts[i], &inside, to);
  }

  void variant(const schema_node& of, const scope* around, writer& to) {
    std::uint64_t index = 0;
    array(to);
    from_.unsigned_integer(index);
    to.unsigned_integer(index);
    if (index < of.parts.size()) value(of.parts[index], around, to);
    else scalar(to);
  }

  void sorted(const schema_node& of, const scope* around, writer& to) {
    std::size_t count = 0;
    if (of.text.front() == '(') count = array(to);
    else if (from_.map(count)) to.map(count);
    std::vector<std::vector<std::byte>> entries(count);
    for (std::vector<std::byte>& entry : entries) {
      writer into{entry};
      for (const schema_node& part : of.parts) value(part, around, into);
    }
    std::sort(entries.begin(), entries.end());
    for (const std::vector<std::byte>& entry : entries) to.raw(entry);
  }

  void scalar(writer& to) {
    const std::span<const std::byte> bytes = next_encoded_value(from_);
    double x = 0;
    if (!reader{bytes, 0}.real(x)) return to.raw(bytes);
    to.real(std::isnan(x) ? std::numeric_limits<double>::quiet_NaN() : x == 0 ? 0.0 : x);
  }

  reader from_;
};

}  // namespace

std::vector<std::uint64_t> encoded_fingerprint(std::string_view name,
                                               std::span<const std::byte> fields) {
  std::vector<std::uint64_t> hashes{route_hash(name)};
  reader from{fields, 0};
  std::size_t count = 0;
  for (from.array(count); count > 0; --count) {
    const std::span<const std::byte> field = next_encoded_value(from);
    hashes.push_back(route_hash({reinterpret_cast<const char*>(field.data()), field.size()}));
  }
  return hashes;
}

std::vector<std::uint64_t> canonical_fingerprint(std::string_view name,
                                                 std::span<const std::byte> fields,
                                                 std::string_view shape) {
  if (shape.find_first_of("(:f") == std::string_view::npos)  // no set, map or real number
    return encoded_fingerprint(name, fields);
  std::vector<std::byte> canonical;
  writer to{canonical};
  canonical_encoder{fields}.value(parse_shape(shape), nullptr, to);
  return encoded_fingerprint(name, canonical);
}

bool have_equal_fields(const fingerprint_view& a, const fingerprint_view& b) {
  schema_node shape_a, shape_b;
  if (!a.shape.empty() && !b.shape.empty() && a.shape != b.shape) {
    shape_a = parse_shape(a.shape);
    shape_b = parse_shape(b.shape);
  }
  // A conversion may lose information, so the same request can have other hashes in two versions.
  if (a.shape.empty() || b.shape.empty()
          ? has_versions(a.shape) || has_versions(b.shape)
          : a.shape != b.shape && (has_marks(shape_a) || has_marks(shape_b)))
    return true;
  const std::size_t in_both_shapes = std::min(shape_a.parts.size(), shape_b.parts.size());
  const std::size_t hashes =
      std::min({a.encoded.size(), a.canonical.size(), b.encoded.size(), b.canonical.size()});
  for (std::size_t i = 1; i < hashes; ++i) {
    if (i <= in_both_shapes && shape_a.parts[i - 1].text != shape_b.parts[i - 1].text) continue;
    if (a.encoded[i] != b.encoded[i] && a.canonical[i] != b.canonical[i]) return false;
  }
  return true;
}

}  // namespace coppice::detail
