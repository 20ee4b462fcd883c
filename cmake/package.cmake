# SPDX-License-Identifier: BSD-3-Clause
# What an installation holds besides libraries and headers: the CMake package, the pkg-config file,
# and how CPack makes Debian packages of it.

include(CMakePackageConfigHelpers)

set(built_engines "")
set(pc_engines "")
if(COPPICE_ETCD)
  list(APPEND built_engines etcd)
  string(APPEND pc_engines " libnghttp2")
endif()
if(COPPICE_POSTGRESQL)
  list(APPEND built_engines postgresql)
  string(APPEND pc_engines " libpq")
endif()
if(COPPICE_RABBITMQ)
  list(APPEND built_engines rabbitmq)
  string(APPEND pc_engines " librabbitmq")
endif()
if(COPPICE_KAFKA)
  list(APPEND built_engines kafka)
  string(APPEND pc_engines " rdkafka")
endif()

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/coppice)
configure_package_config_file(
  ${PROJECT_SOURCE_DIR}/cmake/coppice-config.cmake.in ${PROJECT_BINARY_DIR}/coppice-config.cmake
  INSTALL_DESTINATION ${package_dir})
# The examples and the manual of 0.8 ask for 0.4 to 0.8.
write_basic_package_version_file(
  ${PROJECT_BINARY_DIR}/coppice-config-version.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/coppice-config.cmake
              ${PROJECT_BINARY_DIR}/coppice-config-version.cmake
              ${PROJECT_SOURCE_DIR}/cmake/FindCAF.cmake
              ${PROJECT_SOURCE_DIR}/cmake/FindCctz.cmake
              ${PROJECT_SOURCE_DIR}/cmake/FindLibbacktrace.cmake
              ${PROJECT_SOURCE_DIR}/cmake/FindNghttp2.cmake
              ${PROJECT_SOURCE_DIR}/cmake/FindRdKafka.cmake
              ${PROJECT_SOURCE_DIR}/cmake/check_coroutines.cmake
              ${PROJECT_SOURCE_DIR}/cmake/fast_debug_build.cmake
              ${PROJECT_SOURCE_DIR}/cmake/sqlite_target.cmake
        DESTINATION ${package_dir})
install(PROGRAMS ${PROJECT_SOURCE_DIR}/cmake/coroutine_rules.sh DESTINATION ${package_dir})
install(PROGRAMS ${PROJECT_SOURCE_DIR}/cmake/install_toolchain.sh
        DESTINATION ${CMAKE_INSTALL_DATADIR}/coppice)

# CAF, libbacktrace and cctz have no pkg-config files. An installation outside the compiler's own
# folders is named in full, so that programs find it and do not get the system's instead.
set(pc_caf_cflags "")
if(NOT CAF_INCLUDE_DIR IN_LIST CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES)
  set(pc_caf_cflags " -isystem \"${CAF_INCLUDE_DIR}\"")
endif()
set(pc_libraries "")
function(add_pc_library name file)
  cmake_path(GET file PARENT_PATH folder)
  if(folder IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
    set(pc_libraries "${pc_libraries} -l${name}" PARENT_SCOPE)
  elseif(file MATCHES "\\.a$")
    set(pc_libraries "${pc_libraries} \"${file}\"" PARENT_SCOPE)
  else()
    set(pc_libraries "${pc_libraries} \"${file}\" \"-Wl,-rpath,${folder}\"" PARENT_SCOPE)
  endif()
endfunction()
add_pc_library(caf_core "${CAF_CORE_LIBRARY}")
set(pc_caf_library "${pc_libraries}")
add_pc_library(backtrace "${COPPICE_BACKTRACE_LIBRARY}")
add_pc_library(cctz "${COPPICE_CCTZ_LIBRARY}")

# Relative to the file itself, so that the installation can be moved.
string(REGEX REPLACE "[^/]+" ".." up ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
set(pc_prefix "\${pcfiledir}/${up}")
foreach(file coppice.pc coppice-shared.pc)
  configure_file(${PROJECT_SOURCE_DIR}/cmake/${file}.in ${PROJECT_BINARY_DIR}/${file} @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/${file} DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endforeach()
install(DIRECTORY ${PROJECT_SOURCE_DIR}/cmake/systemd/ DESTINATION lib/systemd/system)
install(FILES ${PROJECT_SOURCE_DIR}/cmake/monitoring/alerts.yml
        DESTINATION ${CMAKE_INSTALL_DATADIR}/coppice/monitoring)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs/operating/kubernetes/
        DESTINATION ${CMAKE_INSTALL_DATADIR}/coppice/kubernetes)
install(FILES ${PROJECT_SOURCE_DIR}/cmake/gdb/coppice_printers.py
        DESTINATION ${CMAKE_INSTALL_DATADIR}/coppice/gdb)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright)

# The manual and what it links to, laid out as in the source tree. The examples' folders may also
# hold a user's builds, stores and keys, which stay behind, as do the tools in docs/site.
install(FILES ${PROJECT_SOURCE_DIR}/README.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR}
        PATTERN site EXCLUDE)
file(GLOB linked_files RELATIVE ${PROJECT_SOURCE_DIR} CONFIGURE_DEPENDS
     ${PROJECT_SOURCE_DIR}/examples/README.md ${PROJECT_SOURCE_DIR}/examples/*/README.md
     ${PROJECT_SOURCE_DIR}/examples/*/CMakeLists.txt ${PROJECT_SOURCE_DIR}/examples/*/cluster.toml
     ${PROJECT_SOURCE_DIR}/examples/*/*.[ch]pp ${PROJECT_SOURCE_DIR}/examples/*/*.h
     ${PROJECT_SOURCE_DIR}/examples/*/*.py ${PROJECT_SOURCE_DIR}/examples/*/*.html
     ${PROJECT_SOURCE_DIR}/examples/*/*.css ${PROJECT_SOURCE_DIR}/examples/*/*.js
     ${PROJECT_SOURCE_DIR}/examples/*/*.png)
foreach(file IN LISTS linked_files ITEMS bench/README.md bench/aged/README.md
             bench/production/README.md bench/savina/README.md)
  cmake_path(GET file PARENT_PATH folder)
  install(FILES ${PROJECT_SOURCE_DIR}/${file} DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder})
endforeach()

if(PROJECT_IS_TOP_LEVEL)
  include(debian/package)
endif()
