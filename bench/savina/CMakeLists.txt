# SPDX-License-Identifier: BSD-3-Clause
# Only `./dev bench savina` builds these programs; see README.md.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
include_directories(..)

add_executable(savina_coppice EXCLUDE_FROM_ALL coppice_main.cpp messaging_rows.cpp creation_rows.cpp
                                               owned_rows.cpp)
target_link_libraries(savina_coppice PRIVATE coppice_runtime_core)

add_executable(savina_caf EXCLUDE_FROM_ALL caf_rows.cpp)
target_link_libraries(savina_caf PRIVATE CAF::core)

add_executable(savina_bench EXCLUDE_FROM_ALL driver.cpp)
target_compile_definitions(savina_bench PRIVATE
  "SAVINA_BUILD=\"${CMAKE_CURRENT_BINARY_DIR}\""
  "SAVINA_SOURCES=\"${CMAKE_CURRENT_SOURCE_DIR}\"")
add_dependencies(savina_bench savina_coppice savina_caf)
