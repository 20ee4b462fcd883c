# SPDX-License-Identifier: BSD-3-Clause
#   coppice_check_coroutines(TARGET [EXCLUDE FILE-OR-FOLDER...])
#
# g++ 12 compiles some forms of `co_await` into programs that do something else, and says nothing.
# With this call TARGET is not linked while its sources, or headers beside them, have one of them.
# EXCLUDE names what is not checked, relative to the current source directory. Comments can exempt
# a line or a file too: see coroutine_rules.sh.

function(coppice_check_coroutines target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" EXCLUDE)
  list(TRANSFORM arg_EXCLUDE PREPEND --exclude=)
  get_target_property(folder ${target} SOURCE_DIR)
  add_custom_command(TARGET ${target} PRE_LINK
                     COMMAND ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/coroutine_rules.sh ${arg_EXCLUDE}
                             "$<TARGET_PROPERTY:${target},SOURCES>"
                     WORKING_DIRECTORY ${folder}
                     COMMAND_EXPAND_LISTS VERBATIM)
endfunction()
