# SPDX-License-Identifier: BSD-3-Clause
cmake_minimum_required(VERSION 4.4)
project(coroutines LANGUAGES CXX)

find_package(coppice 0.1 REQUIRED COMPONENTS actors)

# Not called a source where it lies, or our own check would find it.
configure_file(wrong.txt wrong.cpp COPYONLY)
add_executable(wrong ${CMAKE_CURRENT_BINARY_DIR}/wrong.cpp)
coppice_check_coroutines(wrong STRICT)

# Uses each kind of exemption. It has its own folder, because headers beside a source are checked.
configure_file(exempt.txt exempt/main.cpp COPYONLY)
set(asio "co_await socket.async_read(in, asio::use_awaitable);\n")
set(folder ${CMAKE_CURRENT_BINARY_DIR}/exempt)
file(WRITE ${folder}/marked.hpp "// coppice: allow-co-await-in-file\n${asio}")
file(WRITE "${folder}/third party.hpp" "${asio}")
# This header needs no exemption, because the rules depend on the compiler.
file(WRITE ${folder}/short.hpp "co_await ask(to, reserve{sku, 1}, 1s);\n")
cmake_path(RELATIVE_PATH folder OUTPUT_VARIABLE relative)
add_executable(exempt_code EXCLUDE_FROM_ALL ${folder}/main.cpp)
coppice_check_coroutines(exempt_code EXCLUDE "${relative}/third party.hpp")
