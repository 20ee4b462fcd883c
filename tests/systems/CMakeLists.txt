# SPDX-License-Identifier: BSD-3-Clause
# What differs between the systems that Coppice is built on. debian.sh runs a command on another one.
add_test(NAME systems.packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages_test.sh)
set_tests_properties(systems.packages PROPERTIES LABELS layout)
