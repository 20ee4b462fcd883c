# SPDX-License-Identifier: BSD-3-Clause
# The man page and the bash completion of `coppice`, which the command prints from its own
# definitions. They are written whenever the command is linked, so any build that can install the
# command can install them. Include this file in the directory that defines coppice_command.

get_target_property(emulator coppice_command CROSSCOMPILING_EMULATOR)
if(NOT CMAKE_CROSSCOMPILING)
  set(emulator "")
elseif(NOT emulator)
  message(STATUS "Coppice: the man page and the bash completion are not installed, because a cross "
                 "build needs CMAKE_CROSSCOMPILING_EMULATOR to generate them")
  return()
endif()

# COPPICE_CONFIG would become the documented default. LeakSanitizer fails in a build that is traced.
set(print_help ${CMAKE_COMMAND} -E env --unset=COPPICE_CONFIG ASAN_OPTIONS=detect_leaks=0
               ${emulator} $<TARGET_FILE:coppice_command> help)
add_custom_command(TARGET coppice_command POST_BUILD
                   COMMAND ${print_help} --man-page > coppice.1
                   COMMAND ${print_help} --bash-completion > coppice.bash
                   BYPRODUCTS coppice.1 coppice.bash
                   WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR} VERBATIM)

install(FILES ${CMAKE_CURRENT_BINARY_DIR}/coppice.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/coppice.bash RENAME coppice
        DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
