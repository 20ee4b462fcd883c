# SPDX-License-Identifier: BSD-3-Clause
# For the preset `asan`: most tests and examples are compiled without sanitizers, and linked with the
# instrumented libraries. Their compiler options are then exactly those of the preset `test`, so the
# compiler cache already has their objects. Include this file after all targets are defined.

set(instrumented_programs "^(test_(actors|ownership|supervision)(_real_time)?|headers_actor_tests|auction(_test)?)$")

# Sets `result` to the targets of a directory and of all directories below it.
function(coppice_targets_below result directory)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  get_directory_property(children DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(child IN LISTS children)
    coppice_targets_below(below ${child})
    list(APPEND targets ${below})
  endforeach()
  set(${result} ${targets} PARENT_SCOPE)
endfunction()

function(coppice_compile_plainly target)
  get_property(options TARGET ${target} PROPERTY COMPILE_OPTIONS)
  list(FILTER options EXCLUDE REGEX "^-(f(no-)?sanitize.*|fno-omit-frame-pointer|gline-tables-only)$")
  set_property(TARGET ${target} PROPERTY COMPILE_OPTIONS ${options})
endfunction()

# The linker keeps the first copy of each inline function. If that were the program's, even the
# libraries would call it unchecked. An archive only comes first if all of its objects are linked.
function(coppice_link_libraries_first program)
  set(dependencies "")
  set(pending ${program})
  while(pending)
    list(POP_FRONT pending target)
    if(TARGET ${target} AND NOT target IN_LIST dependencies)
      get_target_property(name ${target} NAME)  # of an alias, too
      get_property(links TARGET ${name} PROPERTY LINK_LIBRARIES)
      list(APPEND dependencies ${name})
      list(APPEND pending ${links})
    endif()
  endwhile()
  list(FILTER dependencies INCLUDE REGEX "^coppice_(actors|supervision|runtime|runtime_core)(_testing)?$")
  if(dependencies)
    list(TRANSFORM dependencies REPLACE ".+" "$<TARGET_FILE:\\0>")
    list(JOIN dependencies , archives)
    target_link_options(${program} PRIVATE LINKER:--whole-archive,${archives},--no-whole-archive)
  endif()
endfunction()

coppice_targets_below(examples ${PROJECT_SOURCE_DIR}/examples)
coppice_targets_below(tests ${PROJECT_SOURCE_DIR}/tests)
foreach(target IN LISTS examples tests)
  get_target_property(type ${target} TYPE)
  if(type STREQUAL "UTILITY" OR target MATCHES "${instrumented_programs}")
    continue()
  endif()
  coppice_compile_plainly(${target})
  if(type STREQUAL "EXECUTABLE")
    coppice_link_libraries_first(${target})
  endif()
endforeach()

# The other examples' precompiled header is now plain.
set_target_properties(auction auction_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
# CI runs the simulations only without sanitizers.
set_target_properties(test_simulation PROPERTIES EXCLUDE_FROM_ALL ON)
