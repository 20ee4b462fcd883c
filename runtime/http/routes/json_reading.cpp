// SPDX-License-Identifier: BSD-3-Clause
// The part of `http::from_json` that does not depend on the type.
#include <coppice/runtime/http/json.hpp>

#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <algorithm>
#include <string>
#include <string_view>

namespace coppice::detail {

result<void> read_json_text(std::string_view text, http::json_options options, void* into,
                            void (*read)(const json_value& from, void* into)) try {
  if (options.depth < 1 || options.depth > json_document::depth_limit)
    return error{errc::invalid, "the option `depth` of from_json must be from 1 to 100"};
  if (json_document::is_blank(text))
    return error{errc::invalid, "the text is not valid JSON: it is empty"};
  json_document document;
  document.ignores_unknown_fields = options.ignore_unknown_fields;
  if (const result<void> parsed = document.parse(text, options.depth); !parsed) {
    const std::string what =
        parsed.error().code() == errc::limit
            ? "the JSON has more than " + std::to_string(options.depth) + " levels of nesting "
            : "the text is not valid JSON: ";
    return error{errc::invalid, what + parsed.error().why()->what};
  }
  read(document.root(), into);
  return {};
} catch (const json_mistake& wrong) {
  return error{errc::invalid,
               (wrong.field.empty() ? "the JSON value " : "the JSON field '" + wrong.field + "' ") +
                   wrong.what};
}

bool read_json_members::may_omit(std::string_view name) const noexcept {
  return std::count(required.begin(), required.end(), name) == 0 &&
         (all_optional || name == one_optional);
}

}  // namespace coppice::detail
