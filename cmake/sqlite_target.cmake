# SPDX-License-Identifier: BSD-3-Clause
# Current CMake deprecates the target SQLite::SQLite3, and older versions lack its new name.
if(TARGET SQLite::SQLite3 AND NOT TARGET SQLite3::SQLite3)
  add_library(SQLite3::SQLite3 INTERFACE IMPORTED)
  target_link_libraries(SQLite3::SQLite3 INTERFACE SQLite::SQLite3)
endif()
