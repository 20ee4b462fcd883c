# SPDX-License-Identifier: BSD-3-Clause
# Fuzzers of everything that reads what others have sent: one libFuzzer target for each file
# <name>_fuzz.cpp, its inputs in corpus/<name>/. With the preset `fuzz` (clang) the target `fuzzers`
# builds them as fuzz_<name>; `./dev check` runs each. In all other builds the same function is a
# test, fuzz.<name>, that replays the corpus: what a fuzzer once found stays found.

add_custom_target(fuzzers)
add_custom_target(fuzz_tests)
add_dependencies(deterministic_tests fuzz_tests)

file(GLOB sources CONFIGURE_DEPENDS *_fuzz.cpp)
foreach(source IN LISTS sources)
  cmake_path(GET source STEM name)
  string(REGEX REPLACE "_fuzz$" "" name ${name})
  set(target fuzz_${name})
  if(COPPICE_SANITIZE MATCHES "fuzzer")
    add_executable(${target} EXCLUDE_FROM_ALL ${source})
    target_link_options(${target} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers ${target})
  else()
    set(target replay_${name})
    add_executable(${target} ${source} replay.cpp)
    add_test(NAME fuzz.${name} COMMAND ${target} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
    set_tests_properties(fuzz.${name} PROPERTIES COST 30 LABELS fuzz
                         ENVIRONMENT UBSAN_OPTIONS=print_stacktrace=1)
    coppice_instrument(${target})
    add_dependencies(fuzz_tests ${target})
  endif()
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/tests/actors
                                               ${PROJECT_SOURCE_DIR}/tests/wire)
  target_include_directories(${target} SYSTEM PRIVATE ${MPACK_INCLUDE_DIR})
  target_link_libraries(${target} PRIVATE coppice_runtime coppice_actors_testing ${MPACK_LIBRARY})
endforeach()
