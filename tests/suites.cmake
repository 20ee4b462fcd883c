# SPDX-License-Identifier: BSD-3-Clause
# How a folder of doctest files becomes programs and ctest tests.

include(hidden_headers)

# These tests cannot run under ThreadSanitizer. The first four files say why. The others use
# librdkafka, whose C11 threads the sanitizer does not intercept, and in which it crashes.
set(skipped_under_tsan actors.interop_test actors.caf_page_test actors.printer_test
                       runtime.memory_keeper_test .*kafka.* smoke.prometheus)
list(JOIN skipped_under_tsan | skipped_under_tsan)

# add_test_or_skip(NAME COMMAND...)
function(add_test_or_skip name)
  if(COPPICE_SANITIZE STREQUAL "thread" AND name MATCHES "^(${skipped_under_tsan})(\\.real_time)?$")
    add_test(NAME ${name} COMMAND sh -c "exit 77")
    set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
  else()
    add_test(NAME ${name} COMMAND ${ARGN})
  endif()
endfunction()

# add_cases(TEST LABELS PROGRAM FILTER...)
function(add_cases test labels program)
  add_test_or_skip(${test} ${program} ${ARGN})
  set_tests_properties(${test} PROPERTIES LABELS "${labels}" ENVIRONMENT "${sanitizer_options}")
endfunction()

# add_test_file(TEST LABELS PROGRAM SOURCE): the test TEST, and TEST.real_time for the cases that are
# marked so.
function(add_test_file test labels program source)
  string(REGEX MATCH "[^/]+/[^/]+$" file "${source}")
  set(command ${program} --source-file=*/${file})
  if("servers" IN_LIST labels)
    add_cases(${test} "${labels}" ${command})
  elseif(test IN_LIST wholly_real_time)
    add_cases(${test} "${labels}" ${command})
    uses_threads(${program} ${test})
    if(test IN_LIST threaded_clusters)
      cluster_tests(${test})
    endif()
  else()
    file(STRINGS ${source} marked REGEX "test_suite\\(" LIMIT_COUNT 1)
    if(marked)
      add_cases(${test}.real_time "${labels}" ${command} --test-suite=real_time)
      uses_threads(${program} ${test}.real_time)
      list(APPEND command --test-suite-exclude=real_time)
    endif()
    add_cases(${test} "${labels}" ${command})
    set_property(TEST ${test} APPEND PROPERTY ENVIRONMENT COPPICE_ONE_THREAD=1)
    add_dependencies(deterministic_tests ${program})
  endif()
endfunction()

# test_program(NAME HEADER_SET LIBRARY...): a doctest program, without sources so far.
function(test_program name headers)
  add_executable(${name})
  target_link_libraries(${name} PRIVATE doctest_main ${ARGN})
  coppice_instrument(${name})
  coppice_use_headers(${headers}_tests ${name})
endfunction()

# coppice_tests(LAYER HEADER_SET LINKS LIBRARY... [LABELS LABEL...] [INCLUDES FOLDER...])
function(coppice_tests layer headers)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "LINKS;LABELS;INCLUDES")
  add_custom_target(${layer}_tests)
  file(GLOB sources CONFIGURE_DEPENDS ${layer}/*.cpp)
  foreach(source IN LISTS sources)
    cmake_path(GET source STEM name)
    program_of(program ${layer} ${name})
    if(NOT TARGET ${program})
      test_program(${program} ${headers} ${arg_LINKS})
      target_include_directories(${program} PRIVATE ${arg_INCLUDES})
      coppice_track_hidden_headers(${program} ${layer} ${arg_INCLUDES} . support)
      add_dependencies(${layer}_tests ${program})
    endif()
    target_sources(${program} PRIVATE ${source})
    file(STRINGS ${source} cases REGEX "^TEST_CASE" LIMIT_COUNT 1)
    if(cases OR name MATCHES "_test$")  # anything else is support code
      add_test_file(${layer}.${name} "${layer};${arg_LABELS}" ${program} ${source})
    endif()
  endforeach()
endfunction()
