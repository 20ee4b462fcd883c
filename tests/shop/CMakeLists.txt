# SPDX-License-Identifier: BSD-3-Clause
# The shop that is tested, see README.md, and the programs that make its orders and check its books.
# Those share code with each other and none with the shop.
add_compile_options(${COPPICE_QUICK_OPTIONS})

add_executable(orders_generate generate.cpp scenario.cpp)
target_link_libraries(orders_generate PRIVATE CLI11::CLI11)
add_executable(orders_check check.cpp scenario.cpp)
target_link_libraries(orders_check PRIVATE CLI11::CLI11)

# Cuts the traffic between two nodes.
add_executable(orders_relay relay.cpp)
target_include_directories(orders_relay PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(orders_relay PRIVATE Threads::Threads)

# The process outside of the shop that payment depends on.
add_executable(orders_provider provider.cpp)
target_link_libraries(orders_provider PRIVATE Threads::Threads)

file(GLOB shop CONFIGURE_DEPENDS *.cpp)
list(FILTER shop EXCLUDE REGEX "/(generate|check|scenario|relay|provider)\\.cpp$")
add_executable(tested_shop ${shop})
set_target_properties(tested_shop PROPERTIES OUTPUT_NAME orders)
target_link_libraries(tested_shop PRIVATE coppice_runtime)
coppice_instrument(tested_shop)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")  # precompiled as in tests/CMakeLists.txt
  target_precompile_headers(tested_shop PRIVATE
    <coppice/supervision/supervised_tree.hpp> <chrono> <filesystem> <functional>)
  target_compile_options(tested_shop PRIVATE "SHELL:-Xclang -fno-pch-timestamp")
endif()
