// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <functional>
#include <string>
#include <vector>

/// Keeps CLI11 from interpreting the values on a program's command line. It takes `--name=` and
/// `--name={}` for `--name`, and strips the brackets from anything like `[...]` in a list. Such
/// arguments therefore get a final NUL, which no real argument contains.
namespace coppice::detail {

/// Whether CLI11 may interpret an argument. `next` is the one after it, or null.
using argument_filter = std::function<bool(const std::string& argument, const char* next)>;

/// In reverse order, as CLI11 expects them.
std::vector<std::string> escaped_arguments(int argc, const char* const* argv,
                                           const argument_filter& is_exempt);
/// Restores a value from such an argument.
std::string unescaped_value(std::string value);

/// Splits the escaped values of a list at commas. Brackets around a whole value are dropped, but an
/// IPv6 address such as `[::1]` keeps them.
std::vector<std::string> list_entries(const std::vector<std::string>& values, bool are_strings);

}  // namespace coppice::detail
