# SPDX-License-Identifier: BSD-3-Clause
# Finds libbacktrace and defines Libbacktrace::backtrace. Looks in Libbacktrace_ROOT first.
#
# Debian ships it with its own g++, which need not be the compiler in use. Its header then lies among
# that compiler's own, which no other compiler must see.
# The target therefore has no include directory, and COPPICE_BACKTRACE_HEADER is the header's path.

file(GLOB _backtrace_of_debian /usr/lib/gcc/${CMAKE_SYSTEM_PROCESSOR}-linux-gnu/*)
find_library(COPPICE_BACKTRACE_LIBRARY backtrace
             HINTS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} PATHS ${_backtrace_of_debian})
get_filename_component(_backtrace_folder "${COPPICE_BACKTRACE_LIBRARY}" DIRECTORY)
find_file(COPPICE_BACKTRACE_HEADER backtrace.h HINTS "${_backtrace_folder}/include")
mark_as_advanced(COPPICE_BACKTRACE_LIBRARY COPPICE_BACKTRACE_HEADER)

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(Libbacktrace
  REQUIRED_VARS COPPICE_BACKTRACE_LIBRARY COPPICE_BACKTRACE_HEADER
  REASON_FAILURE_MESSAGE "Install libbacktrace (Debian: part of g++), or set Libbacktrace_ROOT.")

if(Libbacktrace_FOUND AND NOT TARGET Libbacktrace::backtrace)
  add_library(Libbacktrace::backtrace UNKNOWN IMPORTED)
  set_target_properties(Libbacktrace::backtrace PROPERTIES
    IMPORTED_LOCATION "${COPPICE_BACKTRACE_LIBRARY}")
endif()
