// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/type_spelling_private.hpp>

#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <array>
#include <cctype>
#include <string>

namespace coppice::detail {

namespace {

struct type_phrase {
  std::string_view gcc, clang;
};

/// A phrase precedes the shorter ones with which it begins.
constexpr auto type_phrases = std::to_array<type_phrase>({
    {"{anonymous}", "(anonymous namespace)"},
    {"std::__cxx11::basic_string", "std::basic_string"},
    {"long long unsigned int", "unsigned long long"},
    {"long long int", "long long"},
    {"long unsigned int", "unsigned long"},
    {"long int", "long"},
    {"short unsigned int", "unsigned short"},
    {"short int", "short"},
});

bool continues_identifier(char x) {
  return x == '_' || std::isalnum(static_cast<unsigned char>(x)) != 0;
}

bool has_phrase_at(std::string_view name, std::size_t at, std::string_view phrase) {
  const std::size_t end = at + phrase.size();
  return name.substr(at).starts_with(phrase) && (at == 0 || !continues_identifier(name[at - 1])) &&
         (end == name.size() || !continues_identifier(name[end]));
}

/// Translates from clang's spelling, or to it.
std::string respelled(std::string_view name, bool to_gcc) {
  const auto from = to_gcc ? &type_phrase::clang : &type_phrase::gcc;
  std::string text;
  for (std::size_t at = 0; at < name.size();) {
    const auto* const phrase = std::ranges::find_if(
        type_phrases, [&](std::string_view x) { return has_phrase_at(name, at, x); }, from);
    if (phrase != type_phrases.end()) {
      text += to_gcc ? phrase->gcc : phrase->clang;
      at += (phrase->*from).size();
      continue;
    }
    if (name[at] == '>' && text.ends_with("> ")) text.pop_back();
    if (name[at] == '>' && text.ends_with('>') && to_gcc) text += ' ';
    text += name[at++];
  }
  return text;
}

std::string clang_spelling(std::string_view name) { return respelled(name, false); }
std::string gcc_spelling(std::string_view name) { return respelled(clang_spelling(name), true); }

}  // namespace

bool is_same_event_name(std::string_view a, std::string_view b) {
  return a == b || clang_spelling(a) == clang_spelling(b);
}

bool is_hash_of_event_name(std::uint64_t hash, std::string_view name) {
  return hash == route_hash(name) || hash == route_hash(clang_spelling(name)) ||
         hash == route_hash(gcc_spelling(name));
}

}  // namespace coppice::detail
