# SPDX-License-Identifier: BSD-3-Clause
# Rules that no compiler run of ours would notice. The tests with the label `lint` need git or
# clang-tidy, or test the tools of CI, so `./dev lint` runs them instead of `./dev test`.

# upward_include LAYER ABOVE: with exactly the include directories that LAYER is compiled with, a
# header of ABOVE is not found.
function(upward_include layer above)
  file(GLOB header CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
       ${PROJECT_SOURCE_DIR}/${above}/*.hpp ${PROJECT_SOURCE_DIR}/${above}/*/*.hpp)
  if(NOT header)
    return()
  endif()
  list(GET header 0 header)
  add_test(NAME layout.${layer}_cannot_include_${above}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/upward_include.sh ${CMAKE_CXX_COMPILER}
                   coppice/${header}
                   "$<TARGET_PROPERTY:coppice_${layer},INCLUDE_DIRECTORIES>"
                   "$<TARGET_PROPERTY:coppice_${above},INCLUDE_DIRECTORIES>")
  set_tests_properties(layout.${layer}_cannot_include_${above} PROPERTIES LABELS layout)
endfunction()

upward_include(actors supervision)
upward_include(actors runtime)
upward_include(supervision runtime)

add_test(NAME layout.includes
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/includes.sh ${PROJECT_SOURCE_DIR})
add_test(NAME layout.includes_refuses_what_it_should
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_includes.sh)
set_tests_properties(layout.includes layout.includes_refuses_what_it_should PROPERTIES LABELS layout)

add_test(NAME layout.top_level
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/top_level.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.top_level PROPERTIES LABELS lint SKIP_RETURN_CODE 77)

# What is installed stays: so nothing is by chance.
add_test(NAME layout.headers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/headers.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.headers PROPERTIES LABELS layout)

add_test(NAME layout.header_flags
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/header_flags.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.header_flags PROPERTIES LABELS layout)

add_test(NAME layout.spin_pause
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/spin_pause.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.spin_pause PROPERTIES LABELS layout SKIP_RETURN_CODE 77)

add_test(NAME layout.error_texts
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/error_texts.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.error_texts PROPERTIES LABELS layout)

add_test(NAME layout.identity COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/identity.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.identity PROPERTIES LABELS layout)

add_test(NAME layout.reference
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/reference.sh ${PROJECT_SOURCE_DIR})
add_test(NAME layout.reference_refuses_what_it_should
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_reference.sh)
set_tests_properties(layout.reference layout.reference_refuses_what_it_should PROPERTIES LABELS layout)

# What the documents show is cut from files that are built and run.
add_test(NAME layout.snippets
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/snippets.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.snippets PROPERTIES LABELS layout)

# Relative links in the Markdown files lead to existing files and headings.
add_test(NAME layout.links COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/links.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.links PROPERTIES LABELS layout)

# The two excluded files break the rules on purpose.
add_test(NAME layout.coroutine_rules
         COMMAND ${PROJECT_SOURCE_DIR}/cmake/coroutine_rules.sh ${PROJECT_SOURCE_DIR}
                 --exclude=${PROJECT_SOURCE_DIR}/tests/actors/coroutine_constructs_test.cpp
                 --exclude=${PROJECT_SOURCE_DIR}/tests/compile_fail/cases.cpp)
add_test(NAME layout.coroutine_rules_refuse_what_they_should
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_coroutines.sh)
set_tests_properties(layout.coroutine_rules layout.coroutine_rules_refuse_what_they_should
                     PROPERTIES LABELS layout)

add_test(NAME layout.new_code_refuses_what_it_should
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_new_code.sh)
set_tests_properties(layout.new_code_refuses_what_it_should PROPERTIES COST 40 LABELS lint)

add_test(NAME layout.new_python
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/new_python.sh ${PROJECT_SOURCE_DIR})
add_test(NAME layout.new_python_refuses_what_it_should
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_new_python.sh)
set_tests_properties(layout.new_python layout.new_python_refuses_what_it_should
                     PROPERTIES LABELS lint)
set_tests_properties(layout.new_python PROPERTIES SKIP_RETURN_CODE 77)

# Each row of the semantics and of the guarantees has a test.
add_test(NAME layout.semantics
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/semantics.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(layout.semantics PROPERTIES COST 40 LABELS layout)
add_test(NAME layout.guarantees
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/guarantees.sh ${PROJECT_SOURCE_DIR})
add_test(NAME layout.guarantees_refuses_what_it_should
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_guarantees.sh)
set_tests_properties(layout.guarantees layout.guarantees_refuses_what_it_should
                     PROPERTIES LABELS layout)

add_executable(planted_outcomes planted_outcomes.cpp)
target_link_libraries(planted_outcomes PRIVATE doctest_main coppice_actors)
add_custom_target(layout_tests)
add_dependencies(layout_tests planted_outcomes)
add_dependencies(deterministic_tests layout_tests)
add_test(NAME layout.empty_and_skipped_runs_do_not_pass
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_outcomes.sh $<TARGET_FILE:planted_outcomes>)
set_tests_properties(layout.empty_and_skipped_runs_do_not_pass PROPERTIES LABELS layout)

add_test(NAME layout.check_status COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_status.sh)
add_test(NAME layout.ci_phases COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ci_phases.sh)
set_tests_properties(layout.check_status layout.ci_phases PROPERTIES LABELS lint)

foreach(compiler clang++-22 g++)
  string(REPLACE "++" "xx" name layout.compiler_cache_${compiler})
  add_test(NAME ${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/compiler_cache.sh ${compiler})
  set_tests_properties(${name} PROPERTIES LABELS lint SKIP_RETURN_CODE 77)
endforeach()
if(CMAKE_EXPORT_COMPILE_COMMANDS)
  add_test(NAME layout.relative_commands
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/relative_commands.py ${PROJECT_SOURCE_DIR}
                   ${PROJECT_BINARY_DIR})
  set_tests_properties(layout.relative_commands PROPERTIES LABELS lint)
endif()
