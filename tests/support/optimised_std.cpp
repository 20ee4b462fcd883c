// SPDX-License-Identifier: BSD-3-Clause
// In C++20, each object file has its own copy of std::string's functions, and the linker keeps the
// first. cmake/instrument.cmake puts these optimised copies before those of the unoptimised tests.
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

template class std::basic_string<char>;
template class std::basic_string_view<char>;
template class std::vector<std::byte>;
template class std::vector<std::string>;
template class std::map<std::string, std::string>;
template struct std::less<std::string>;

template std::string::basic_string(const char*, const std::allocator<char>&);
template std::string std::operator+(const std::string&, const std::string&);
template std::string std::operator+(const std::string&, const char*);
template std::string std::operator+(const char*, const std::string&);
template std::string std::operator+(std::string&&, const std::string&);
template std::string std::operator+(std::string&&, std::string&&);
template std::string std::operator+(std::string&&, const char*);
