# SPDX-License-Identifier: BSD-3-Clause
# How every file of ours is compiled. Nothing here reaches the users of the installed package.

if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16) OR
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
  message(FATAL_ERROR "Coppice needs g++ 16 or clang 22, but ${CMAKE_CXX_COMPILER} is version "
                      "${CMAKE_CXX_COMPILER_VERSION}. Set CXX to a newer compiler, and configure "
                      "a new build folder.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan would turn off unity builds
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# The library checks for NaN and infinity, whatever flags an enclosing project sets.
add_compile_options(-fno-finite-math-only)

if(PROJECT_IS_TOP_LEVEL)
  add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Wold-style-cast
                      -Woverloaded-virtual)
  # Debian's doctest uses __COUNTER__, and with clang it includes the obsolete <ciso646>.
  add_compile_options("$<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions;-Wno-cpp>")
endif()

# The preset `test` leaves this setting empty outside CI, so that a new compiler's warning stops no
# user. With the compiler of CI the options must be the same, or CI could not reuse the objects.
if("${CMAKE_COMPILE_WARNING_AS_ERROR}" STREQUAL "" AND DEFINED CMAKE_COMPILE_WARNING_AS_ERROR
   AND "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^Clang 22\\.")
  set(CMAKE_COMPILE_WARNING_AS_ERROR ON)
endif()

if(COPPICE_SANITIZE)
  # No check for null: CAF's headers dereference a null std::shared_ptr<std::tuple<>> whenever a
  # function is spawned without arguments.
  set(COPPICE_SANITIZE_FLAGS -fsanitize=${COPPICE_SANITIZE} -fno-sanitize=null
                             -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_compile_options(${COPPICE_SANITIZE_FLAGS})
  add_link_options(-fsanitize=${COPPICE_SANITIZE})
  # ThreadSanitizer does not model fences, and g++ refuses them. Asio has one around each handler,
  # beside the locks that order the same memory.
  if(COPPICE_SANITIZE STREQUAL "thread")
    add_compile_definitions(BOOST_ASIO_DISABLE_FENCED_BLOCK)
  endif()
endif()

# clang optimises faster if it inlines only small functions, which is enough for tests.
if((COPPICE_TESTS OR COPPICE_QUICK_BUILD) AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang"
   AND CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options("SHELL:-mllvm -inline-threshold=45" "SHELL:-mllvm -inlinehint-threshold=45")
  if(COPPICE_SANITIZE)
    add_compile_options(-gline-tables-only)
  endif()
  if(COPPICE_SANITIZE MATCHES "address")  # tests/CMakeLists.txt says why they turn this check off
    add_compile_options(-fsanitize-address-use-after-return=never)
  endif()
endif()

# The checks that take longest to compile, a third of all. Only actors/ keeps them, where memory is
# laid out by hand.
set(COPPICE_FEWER_CHECKS "")
if(COPPICE_SANITIZE MATCHES "undefined")
  set(COPPICE_FEWER_CHECKS -fno-sanitize=alignment,vptr,object-size)
endif()
# For tests, and for what where all is tested only has to compile: not optimised either.
set(COPPICE_QUICK_OPTIONS $<$<CONFIG:Debug>:-O0> ${COPPICE_FEWER_CHECKS})

# The presets have a launcher of their own, cached_compiler.sh.
find_program(CCACHE_PROGRAM ccache)
mark_as_advanced(CCACHE_PROGRAM)
if(PROJECT_IS_TOP_LEVEL AND CCACHE_PROGRAM AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE_PROGRAM})
endif()
