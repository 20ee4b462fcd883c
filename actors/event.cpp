// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/event.hpp>

namespace coppice::detail {

std::string unnamed(const event_type& event) {
  const std::string_view type = event.type_name.substr(0, event.type_name.find('<'));
  const auto colon = type.rfind(':');
  const std::string own{colon == std::string_view::npos ? type : type.substr(colon + 1)};
  return "the event " + own +
         " has no name, which serialization requires: add a line to its struct, `static constexpr "
         "std::string_view name = \"" +
         own + "\";`";
}

}  // namespace coppice::detail
