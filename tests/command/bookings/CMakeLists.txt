# SPDX-License-Identifier: BSD-3-Clause
# Two builds of one service, which differ only in explain.cpp.
add_library(bookings_service OBJECT bookings.cpp)
target_link_libraries(bookings_service PUBLIC coppice_runtime)
foreach(program bookings bookings_fixed)
  add_executable(${program} explain.cpp)
  target_link_libraries(${program} PRIVATE bookings_service)
  coppice_instrument(${program})
endforeach()
target_compile_definitions(bookings_fixed PRIVATE IS_FIXED)
