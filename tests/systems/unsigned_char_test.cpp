// SPDX-License-Identifier: BSD-3-Clause
// Compiled with -funsigned-char, which is the default on arm64. The expectations are x86-64's.
#include <coppice/actors/enum_names.hpp>
#include <coppice/runtime/durable/detail/idempotency.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/http/detail/json_type.hpp>
#include <coppice/runtime/http/detail/route_check.hpp>
#include <coppice/runtime/http/json.hpp>

#include <doctest/doctest.h>

using namespace coppice;

namespace {

static_assert(std::is_unsigned_v<char>);

enum class letter : char { accented = '\xC3' };
enum class grade : char { top = '\xC3' };
constexpr auto enumerator_names(grade) { return enum_names<grade>({{grade::top, "top"}}); }

}  // namespace

TEST_CASE_TEMPLATE("a character is signed in keys and in JSON", Character, char, wchar_t) {
  const auto x = static_cast<Character>(-61);
  CHECK(detail::key_part_text(x) == "-61");
  CHECK(detail::idempotency_key_text(x) == "-61");
  CHECK(detail::ordered_integer(x) == detail::ordered_integer(-61));
  CHECK(http::to_json(x) == "-61");
  CHECK(detail::json_type_of<Character, true>().min < 0);
  CHECK((http::from_json<Character>("-61").value() == x));
}

TEST_CASE("an enum that is based on char is signed in indexes, in callers and in JSON") {
  CHECK(detail::index_access::bytes_of(letter::accented) == detail::ordered_integer(-61));
  CHECK(detail::text_of_caller_field(letter::accented) == "-61");
  CHECK(http::to_json(letter::accented) == "-61");
  CHECK(http::to_json(grade{'\xC4'}) == "-60");
  CHECK_FALSE(http::from_json<grade>("195"));
  CHECK(http::from_json<grade>("-61").value() == grade::top);
}

TEST_CASE("the codec writes a char as its byte, and a wchar_t as a signed integer") {
  CHECK(detail::row_value('\xC3') == detail::row_value(195));
  CHECK(detail::row_value(static_cast<wchar_t>(-61)) == detail::row_value(-61));
}
