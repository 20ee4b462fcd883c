// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#if __cplusplus < 202302L
#error "coppice: compile with -std=c++23, and with g++ 16 or clang 22"
#endif

#ifndef __cpp_exceptions
#error "coppice: a file that includes Coppice needs exceptions: remove -fno-exceptions"
#endif

/// Some flags change the layout of the types that a program shares with the library. They also
/// change the signature of the function below, which only the library defines. Each `type_id`
/// refers to it, so an actor or event that is compiled with other such flags than the library fails
/// to link, and the function's name is the message.
namespace coppice::detail {

/// Its size shows -fshort-enums, which changes the nodes of a std::map, and -fpack-struct.
struct layout_sample {
  enum plain { only };
  plain first, second, third;
  void* aligned;
};
template <std::size_t Size>
struct struct_layout {};

/// The containers' names show _GLIBCXX_USE_CXX11_ABI, _GLIBCXX_DEBUG and libc++.
void build_coppice_and_this_file_with_the_same_abi_flags(const std::string&,
                                                         const std::vector<char>&,
                                                         struct_layout<sizeof(layout_sample)>);

}  // namespace coppice::detail
