// SPDX-License-Identifier: BSD-3-Clause
// A program for throw_stacks.sh. It prints what has seen an exception from inside libstdc++.
#include <coppice/actors/detail/throw_stack_private.hpp>

#include <cstdio>
#include <exception>
#include <stdexcept>
#include <vector>

int main(int argc, char**) {
  try {
    return std::vector<int>{}.at(argc);
  } catch (const std::out_of_range& thrown) {
    std::puts(coppice::detail::stack_of(thrown).empty() ? "no stack" : "stack");
  }
  return coppice::detail::stack_of(std::make_exception_ptr(argc)).empty() ? 0 : 1;
}
