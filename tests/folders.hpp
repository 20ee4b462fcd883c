// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>

// A test finds its folders at run time. An absolute path in an object file would keep other
// checkouts from reusing that object. Both functions abort if the program is not in a build folder.

/// The absolute path of a file of the checkout, such as "docs/commands.md".
std::string source_path(const std::string& relative);

/// The absolute path of a file in the build folder that contains this program.
std::string build_path(const std::string& relative);
