# SPDX-License-Identifier: BSD-3-Clause
#   coppice_check_coroutines(TARGET [STRICT] [EXCLUDE FILE-OR-FOLDER...])
#
# Compilers miscompile some forms of `co_await` without a warning. With this call TARGET is not linked
# while its sources, or headers beside them, have a form that is unsafe with its compiler.
# STRICT applies rules that are safe with every compiler.
# EXCLUDE names what is not checked, relative to the current source directory. Comments can exempt
# a line or a file too: see coroutine_rules.sh.

function(coppice_check_coroutines target)
  cmake_parse_arguments(PARSE_ARGV 1 arg STRICT "" EXCLUDE)
  list(TRANSFORM arg_EXCLUDE PREPEND --exclude=)
  get_target_property(folder ${target} SOURCE_DIR)
  set(compiler --compiler=${CMAKE_CXX_COMPILER_ID}-${CMAKE_CXX_COMPILER_VERSION})
  if(arg_STRICT)
    set(compiler "")
  endif()
  add_custom_command(TARGET ${target} PRE_LINK
                     COMMAND ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/coroutine_rules.sh ${arg_EXCLUDE}
                             ${compiler} "$<TARGET_PROPERTY:${target},SOURCES>"
                     WORKING_DIRECTORY ${folder}
                     COMMAND_EXPAND_LISTS VERBATIM)
endfunction()
