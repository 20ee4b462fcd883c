# SPDX-License-Identifier: BSD-3-Clause
# What differs between the systems that Coppice is built on. debian.sh runs a command on another one.
add_test(NAME systems.packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages_test.sh)
set_tests_properties(systems.packages PROPERTIES LABELS layout)

add_executable(free_port free_port.cpp)
target_include_directories(free_port PRIVATE ${PROJECT_SOURCE_DIR}/tests/support)
add_test(NAME systems.ports
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ports_test.sh $<TARGET_FILE:free_port>)

# What differs between processors. These are small programs, because arm64.sh also builds them.
add_custom_target(processor_tests)
foreach(name thread_sample unsigned_char)
  add_executable(test_${name} ${name}_test.cpp)
  target_link_libraries(test_${name} PRIVATE doctest_main)
  coppice_instrument(test_${name})
  add_dependencies(processor_tests test_${name})
  add_test(NAME processor.${name}_test COMMAND test_${name})
endforeach()
target_link_libraries(test_thread_sample PRIVATE coppice_runtime_core)
target_sources(test_unsigned_char PRIVATE char_keys_test.cpp)
target_include_directories(test_unsigned_char PRIVATE ${PROJECT_SOURCE_DIR}/tests/support)
target_link_libraries(test_unsigned_char PRIVATE coppice_runtime_testing)
target_compile_options(test_unsigned_char PRIVATE -funsigned-char)
add_dependencies(deterministic_tests test_unsigned_char)

set_tests_properties(systems.ports processor.thread_sample_test processor.unsigned_char_test
                     PROPERTIES LABELS systems SKIP_RETURN_CODE 77)
set_tests_properties(processor.unsigned_char_test PROPERTIES ENVIRONMENT COPPICE_ONE_THREAD=1)
set_tests_properties(systems.ports PROPERTIES TIMEOUT 600)
real_time_tests(systems.ports)
uses_threads(test_thread_sample processor.thread_sample_test)
