# SPDX-License-Identifier: BSD-3-Clause
# Finds the core of the C++ Actor Framework. Debian's libcaf-dev ships no package file of its own.
# Defines CAF::core, CAF_VERSION, CAF_INCLUDE_DIR and CAF_CORE_LIBRARY, or else CAF_NOT_FOUND_MESSAGE.
#
# Without a version, it accepts the minor versions that Coppice is tested with. With a version, it
# accepts only that minor version, because CAF does not keep its ABI between them.
#
# It uses the installation of an existing CAF::core, or else the one in CAF_ROOT. Without either, it
# searches CMake's usual places, and COPPICE_CAF_HINT before the system's.

# Sets OUTPUT to the version of the headers in CAF_INCLUDE_DIR.
function(_caf_read_version output)
  set(lines "")
  foreach(header IN ITEMS config.hpp detail/build_config.hpp)
    if(EXISTS "${CAF_INCLUDE_DIR}/caf/${header}")
      file(STRINGS "${CAF_INCLUDE_DIR}/caf/${header}" found REGEX "#define CAF_VERSION")
      list(APPEND lines ${found})
    endif()
  endforeach()
  # The string comes first, because the number of CAF 1.1.0 lacks the major version.
  if(lines MATCHES "CAF_VERSION_STR \"([0-9.]+)")
    set(${output} ${CMAKE_MATCH_1} PARENT_SCOPE)
  elseif(lines MATCHES "CAF_VERSION ([0-9]+)")
    math(EXPR major "${CMAKE_MATCH_1} / 10000")
    math(EXPR minor "${CMAKE_MATCH_1} / 100 % 100")
    math(EXPR patch "${CMAKE_MATCH_1} % 100")
    set(${output} ${major}.${minor}.${patch} PARENT_SCOPE)
  else()
    set(${output} "" PARENT_SCOPE)
  endif()
endfunction()

# Looks for one of the minor versions in the list ACCEPTED. If it finds something else, it describes
# that in OUTPUT.
function(_caf_search accepted output)
  set(root "")
  if(TARGET CAF::core)
    get_target_property(root CAF::core INTERFACE_INCLUDE_DIRECTORIES)
    string(REGEX REPLACE "[$]<BUILD_INTERFACE:([^>]*)>" "\\1" root "${root}")
    string(GENEX_STRIP "${root}" root)
  elseif(CAF_ROOT)
    set(root "${CAF_ROOT}")
  elseif(NOT CAF_INCLUDE_DIR)  # the environment does not change a configured build
    set(root "$ENV{CAF_ROOT}")
  endif()
  if(root)
    unset(CAF_INCLUDE_DIR CACHE)
    unset(CAF_CORE_LIBRARY CACHE)
    find_path(CAF_INCLUDE_DIR caf/actor_system.hpp PATHS ${root} PATH_SUFFIXES include NO_DEFAULT_PATH)
    set(place " in ${root}")
  else()
    find_path(CAF_INCLUDE_DIR caf/actor_system.hpp HINTS ${COPPICE_CAF_HINT})
    set(place "")
  endif()
  if(NOT CAF_INCLUDE_DIR)
    set(${output} "no CAF${place}" PARENT_SCOPE)
    return()
  endif()

  _caf_read_version(version)
  set(CAF_VERSION "${version}" PARENT_SCOPE)
  string(REGEX MATCH "^[0-9]+[.][0-9]+" minor_version "${version}")
  if(NOT minor_version IN_LIST accepted)
    set(${output} "CAF ${version} in ${CAF_INCLUDE_DIR}" PARENT_SCOPE)
    return()
  endif()

  # The development branch has the number of the last release, but lacks the custom deleters with
  # which Coppice allocates actors.
  file(STRINGS "${CAF_INCLUDE_DIR}/caf/actor_control_block.hpp" deleters REGEX block_dtor)
  if(NOT deleters)
    set(${output} "a development version of CAF in ${CAF_INCLUDE_DIR}" PARENT_SCOPE)
    return()
  endif()

  # A library elsewhere could belong to another version, so only CAF_CORE_LIBRARY can name one.
  get_filename_component(prefix "${CAF_INCLUDE_DIR}" DIRECTORY)
  find_library(CAF_CORE_LIBRARY caf_core PATHS "${prefix}" NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH
               PATH_SUFFIXES lib/${CMAKE_LIBRARY_ARCHITECTURE} lib64 lib)
  if(NOT CAF_CORE_LIBRARY)
    set(${output} "CAF's headers, but no library caf_core, in ${prefix}" PARENT_SCOPE)
  endif()
endfunction()

set(_caf_accepted 0.17 1.1)
if(CAF_FIND_VERSION)
  set(_caf_accepted ${CAF_FIND_VERSION_MAJOR}.${CAF_FIND_VERSION_MINOR})
endif()
set(_caf_found_instead "")
set(CAF_NOT_FOUND_MESSAGE "")
_caf_search("${_caf_accepted}" _caf_found_instead)
if(_caf_found_instead)
  list(JOIN _caf_accepted " or " _caf_needed)
  set(CAF_NOT_FOUND_MESSAGE "Coppice needs CAF ${_caf_needed} and found ${_caf_found_instead}.\
 Install the C++ Actor Framework ${_caf_needed}, or set CAF_ROOT to its installation prefix.\
 Debian's libcaf-dev is CAF 0.17.")
  unset(CAF_INCLUDE_DIR CACHE)  # so that the next run searches again
  unset(CAF_CORE_LIBRARY CACHE)
  unset(CAF_CORE_LIBRARY)
else()
  mark_as_advanced(CAF_INCLUDE_DIR CAF_CORE_LIBRARY)
endif()

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(CAF
  REQUIRED_VARS CAF_CORE_LIBRARY CAF_INCLUDE_DIR
  HANDLE_VERSION_RANGE
  REASON_FAILURE_MESSAGE "${CAF_NOT_FOUND_MESSAGE}")

if(CAF_FOUND AND NOT TARGET CAF::core)
  find_package(Threads REQUIRED)
  add_library(CAF::core UNKNOWN IMPORTED)
  set_target_properties(CAF::core PROPERTIES
    IMPORTED_LOCATION "${CAF_CORE_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${CAF_INCLUDE_DIR}"
    INTERFACE_LINK_LIBRARIES Threads::Threads)
endif()
