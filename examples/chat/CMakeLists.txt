# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(chat LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan costs time

if(NOT TARGET coppice::runtime)  # it exists in Coppice's own tree
  find_package(coppice 0.9 REQUIRED COMPONENTS runtime)
endif()

# The page is compiled into the program: index.html becomes the constant index_html, and so on.
set(constants "")
foreach(file index.html chat.css chat.js)
  file(READ ${file} content)
  string(MAKE_C_IDENTIFIER ${file} name)
  string(APPEND constants "inline constexpr std::string_view ${name} = R\"file(${content})file\";\n")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
endforeach()
file(CONFIGURE OUTPUT page_files.hpp @ONLY
     CONTENT "#pragma once\n#include <string_view>\nnamespace chat {\n@constants@}\n")

add_executable(chat main.cpp)
target_include_directories(chat PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(chat PRIVATE coppice::runtime)
coppice_check_coroutines(chat)
