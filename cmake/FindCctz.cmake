# SPDX-License-Identifier: BSD-3-Clause
# Finds cctz and defines Cctz::cctz. Debian 12's libcctz-dev has no CMake package. Looks in Cctz_ROOT
# first.

find_path(COPPICE_CCTZ_INCLUDE_DIR cctz/time_zone.h)
find_library(COPPICE_CCTZ_LIBRARY cctz)
mark_as_advanced(COPPICE_CCTZ_INCLUDE_DIR COPPICE_CCTZ_LIBRARY)

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(Cctz
  REQUIRED_VARS COPPICE_CCTZ_LIBRARY COPPICE_CCTZ_INCLUDE_DIR
  REASON_FAILURE_MESSAGE "Install cctz (Debian: libcctz-dev), or set Cctz_ROOT.")

if(Cctz_FOUND AND NOT TARGET Cctz::cctz)
  add_library(Cctz::cctz UNKNOWN IMPORTED)
  set_target_properties(Cctz::cctz PROPERTIES
    IMPORTED_LOCATION "${COPPICE_CCTZ_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${COPPICE_CCTZ_INCLUDE_DIR}")
endif()
