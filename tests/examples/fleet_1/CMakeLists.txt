# SPDX-License-Identifier: BSD-3-Clause
# fleet_1 is the build from which `../fleet.py --upgrade` starts: examples/fleet with this
# directory's twin_state.hpp. An #include "..." always prefers the file beside the including one, so
# the example's other sources are copied into the build directory.
set(example ${PROJECT_SOURCE_DIR}/examples/fleet)
file(GLOB shared_files CONFIGURE_DEPENDS RELATIVE ${example} ${example}/*.hpp ${example}/*.cpp)
list(REMOVE_ITEM shared_files twin_state.hpp fleet_test.cpp)

add_executable(fleet_1 EXCLUDE_FROM_ALL)
foreach(name IN LISTS shared_files)
  set(copy ${CMAKE_CURRENT_BINARY_DIR}/${name})
  add_custom_command(OUTPUT ${copy}
                     COMMAND ${CMAKE_COMMAND} -E copy ${example}/${name} ${copy}
                     DEPENDS ${example}/${name}
                     VERBATIM)
  target_sources(fleet_1 PRIVATE ${copy})
endforeach()
target_include_directories(fleet_1 PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(fleet_1 PRIVATE coppice_runtime)
coppice_instrument(fleet_1)
