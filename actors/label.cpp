// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/label.hpp>

#include <coppice/actors/detail/cell_diagnostics_private.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>

#include <mutex>
#include <string>
#include <utility>

#include <boost/locale/utf.hpp>

namespace coppice {

namespace detail {

namespace {

bool is_allowed_in_label(boost::locale::utf::code_point c) noexcept {
  const bool is_control = c < 0x20 || (c >= 0x7f && c <= 0x9f) || c == 0x2028 || c == 0x2029;
  const bool sets_direction = c == 0x61c || c == 0x200e || c == 0x200f ||
                              (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
  return !is_control && !sets_direction;
}

}  // namespace

std::string sanitised_label(std::string_view text) {
  namespace utf = boost::locale::utf;
  constexpr std::string_view replacement = "\xef\xbf\xbd";
  std::string label;
  while (!text.empty()) {
    const char* end = text.data();
    const utf::code_point c = utf::utf_traits<char>::decode(end, text.data() + text.size());
    const bool is_valid = utf::is_valid_codepoint(c);
    const std::size_t size = is_valid ? static_cast<std::size_t>(end - text.data()) : 1;
    const std::string_view next =
        is_valid && is_allowed_in_label(c) ? text.substr(0, size) : replacement;
    if (label.size() + next.size() > max_label_bytes) break;
    label += next;
    text.remove_prefix(size);
  }
  return label;
}

std::string label_field(std::string_view label) {
  if (label.empty()) return {};
  std::string field = " label=\"";
  for (const char c : sanitised_label(label)) {  // it may come from a peer or a file
    if (c == '"' || c == '\\') field += '\\';
    field += c;
  }
  return field += '"';
}

void store_label(cell& here, std::string_view text) {
  std::string label = sanitised_label(text);
  if (label == own_label(here)) return;
  if (here.type().redirect_label) here.type().redirect_label(here, label);
  cell_diagnostics& own = here.diagnostics();
  const std::lock_guard lock{own.label_mutex};
  own.label = std::move(label);
  own.labelled_incarnation = here.incarnation();
}

std::string label_of_incarnation(const cell& x, std::uint32_t incarnation) {
  const cell_diagnostics* const found = x.find_diagnostics();
  if (!found) return {};
  const std::lock_guard lock{found->label_mutex};
  return found->labelled_incarnation == incarnation ? found->label : std::string{};
}

std::string current_label(const cell& x) {
  const cell_state state = x.state();
  if (state == cell_state::down || state == cell_state::ended) return {};
  return label_of_incarnation(x, x.incarnation());
}

std::string_view own_label(const cell& running) noexcept {
  const cell_diagnostics* const found = running.find_diagnostics();
  if (!found || found->labelled_incarnation != running.incarnation()) return {};
  return found->label;
}

}  // namespace detail

void set_label(const actor_base& here, std::string_view text) {
  detail::cell& own = detail::cell_of::get(here);
  if (detail::this_worker.running == &own) return detail::store_label(own, text);
  detail::incarnation_ref{own}.post(
      [&own, label = detail::sanitised_label(text)] { detail::store_label(own, label); });
}

}  // namespace coppice
