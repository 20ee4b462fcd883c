# SPDX-License-Identifier: BSD-3-Clause
# What a user builds against an installation of this very build: examples/starter, by doing what
# docs/start.md says; and a small consumer that shows what that does not, all components of the CMake
# package and pkg-config.

set(prefix ${CMAKE_CURRENT_BINARY_DIR}/prefix)
set(package_dir ${prefix}/${CMAKE_INSTALL_LIBDIR}/cmake/coppice)
# The package supplies the sanitizers. A report must also fail the test.
set(flags "${CMAKE_CXX_FLAGS}")
if(COPPICE_SANITIZE)
  string(APPEND flags " -fno-sanitize-recover=all")
endif()

add_test(NAME install.prefix
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/prefix.sh ${CMAKE_COMMAND} ${PROJECT_BINARY_DIR}
                 ${prefix})
set_tests_properties(install.prefix PROPERTIES FIXTURES_SETUP installed)

add_test(NAME install.start
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/start.sh ${PROJECT_SOURCE_DIR} ${prefix}
                 ${CMAKE_CXX_COMPILER} "${flags}")

add_test(NAME install.cmake_package
         COMMAND ${CMAKE_CTEST_COMMAND}
                 --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/consumer
                 ${CMAKE_CURRENT_BINARY_DIR}/built
                 --build-generator ${CMAKE_GENERATOR}
                 --build-project consumer
                 --build-options -Dcoppice_DIR=${package_dir}
                                 -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}
                                 -DCMAKE_CXX_FLAGS=${flags}
                 --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure --no-tests=error)

add_test(NAME install.pkg_config
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pkg_config.sh ${CMAKE_CXX_COMPILER}
                 "${flags}"
                 ${prefix}/${CMAKE_INSTALL_LIBDIR}/pkgconfig
                 ${CMAKE_CURRENT_BINARY_DIR}/pkg_config_consumer)

add_test(NAME install.headers
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/headers.sh ${CMAKE_CXX_COMPILER}
                 ${prefix}/${CMAKE_INSTALL_INCLUDEDIR} ${PROJECT_SOURCE_DIR}/docs/compatibility.md
                 ${CAF_INCLUDE_DIR})

add_test(NAME install.readme
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/readme.sh ${CMAKE_CXX_COMPILER} "${flags}"
                 ${prefix}/${CMAKE_INSTALL_LIBDIR}/pkgconfig ${PROJECT_SOURCE_DIR}/README.md
                 ${CMAKE_CURRENT_BINARY_DIR}/readme ${prefix}/${CMAKE_INSTALL_BINDIR}/coppice)

# These choose the sanitizers themselves, so they need a library without any.
if(NOT COPPICE_SANITIZE)
  add_test(NAME install.throw_stacks
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/throw_stacks.sh ${CMAKE_CXX_COMPILER}
                   ${PROJECT_BINARY_DIR}/include/actors $<TARGET_FILE:coppice_actors>)
  set_tests_properties(install.throw_stacks PROPERTIES TIMEOUT 300 LABELS install)
  add_test(NAME install.symbols
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/symbols.sh ${prefix}/${CMAKE_INSTALL_LIBDIR}
                   ${PROJECT_VERSION})
  set_tests_properties(install.symbols PROPERTIES
                       TIMEOUT 900 LABELS install FIXTURES_REQUIRED installed COST 100)
endif()

# UndefinedBehaviorSanitizer needs the RTTI that this test turns off.
if(NOT COPPICE_SANITIZE)
  add_test(NAME install.flags
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/flags.sh ${CMAKE_CXX_COMPILER} "${flags}"
                   ${prefix}/${CMAKE_INSTALL_INCLUDEDIR} $<TARGET_FILE:coppice_actors_testing>
                   $<TARGET_FILE:coppice_actors> $<TARGET_FILE:CAF::core>
                   -Wl,-rpath,$<TARGET_FILE_DIR:CAF::core>)
  set_tests_properties(install.flags PROPERTIES TIMEOUT 300 LABELS install
                       FIXTURES_REQUIRED installed)
endif()

add_test(NAME install.gdb_printers
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/gdb_printers.sh ${CMAKE_CXX_COMPILER} "${flags}"
                 ${prefix}/${CMAKE_INSTALL_LIBDIR}/pkgconfig
                 ${prefix}/${CMAKE_INSTALL_DATADIR}/coppice/gdb/coppice_printers.py)
set_tests_properties(install.gdb_printers PROPERTIES SKIP_RETURN_CODE 77)

add_test(NAME install.man_page
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/man_page.sh ${prefix}/${CMAKE_INSTALL_BINDIR}/coppice
                 ${prefix}/${CMAKE_INSTALL_MANDIR}/man1/coppice.1)
set_tests_properties(install.man_page PROPERTIES SKIP_RETURN_CODE 77)

add_test(NAME install.manual
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/manual.sh ${prefix}/${CMAKE_INSTALL_BINDIR}/coppice
                 ${prefix}/${CMAKE_INSTALL_DOCDIR})

add_test(NAME install.bash_completion
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/bash_completion.py
                 ${prefix}/${CMAKE_INSTALL_DATADIR}/bash-completion/completions/coppice)

add_test(NAME install.dev_command
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/dev_install.sh ${CMAKE_COMMAND} ${PROJECT_SOURCE_DIR}
                 ${PROJECT_BINARY_DIR})
add_test(NAME install.dependencies
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/dependencies.sh ${CMAKE_COMMAND} ${CMAKE_CXX_COMPILER}
                 ${PROJECT_SOURCE_DIR} ${COPPICE_CCTZ_LIBRARY} ${COPPICE_BACKTRACE_LIBRARY}
                 ${COPPICE_BACKTRACE_HEADER})
set_tests_properties(install.dev_command install.dependencies PROPERTIES TIMEOUT 300 LABELS install)

# In a stranger's build, too, what g++ gets wrong is refused.
add_test(NAME install.check_coroutines
         COMMAND ${CMAKE_CTEST_COMMAND}
                 --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/coroutines
                 ${CMAKE_CURRENT_BINARY_DIR}/coroutines
                 --build-generator ${CMAKE_GENERATOR}
                 --build-options -Dcoppice_DIR=${package_dir}
                                 -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER})
set_tests_properties(install.check_coroutines PROPERTIES
                     PASS_REGULAR_EXPRESSION "wrong\\.cpp:8:  send.self.., line.text_, co_await")

add_test(NAME install.check_coroutines_exemptions
         COMMAND ${CMAKE_CTEST_COMMAND}
                 --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/coroutines
                 ${CMAKE_CURRENT_BINARY_DIR}/coroutine_exemptions
                 --build-generator ${CMAKE_GENERATOR} --build-target exempt_code
                 --build-options -Dcoppice_DIR=${package_dir}
                                 -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER})

add_test(NAME install.fast_debug_build
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/fast_debug_build.sh ${CMAKE_COMMAND}
                 ${CMAKE_CXX_COMPILER} ${package_dir})

add_test(NAME install.part_of_a_project
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/part.sh ${CMAKE_COMMAND} ${CMAKE_CXX_COMPILER}
                 ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_BINARY_DIR}/part)

add_test(NAME install.refuses_another_caf
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/caf_versions.sh ${CMAKE_COMMAND} ${CMAKE_CXX_COMPILER}
                 ${package_dir} ${CAF_VERSION})

set(tests install.headers install.cmake_package install.pkg_config install.readme install.check_coroutines
          install.check_coroutines_exemptions install.refuses_another_caf install.man_page
          install.manual install.bash_completion install.gdb_printers install.fast_debug_build)
set_tests_properties(install.start ${tests} PROPERTIES FIXTURES_REQUIRED installed)
set_tests_properties(install.prefix install.part_of_a_project ${tests} PROPERTIES
                     TIMEOUT 300 LABELS install)
# Waits for a reading each second; long enough for machines that have much else to do.
set_tests_properties(install.start PROPERTIES TIMEOUT 600 LABELS install)
cluster_tests(install.start install.readme)
