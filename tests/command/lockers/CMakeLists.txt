# SPDX-License-Identifier: BSD-3-Clause
add_executable(lockers lockers.cpp)
target_link_libraries(lockers PRIVATE coppice_runtime)
coppice_instrument(lockers)
if(NOT COPPICE_TESTS)
  set_target_properties(lockers PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
