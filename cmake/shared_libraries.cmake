# SPDX-License-Identifier: BSD-3-Clause
# coppice::shared and coppice::shared_testing, from the objects of the static libraries. Their names
# differ from those, because a linker prefers a shared library for the same -l.
#
# The headers contain the runtime's data layout, so the soname has the whole version.

set(exports ${PROJECT_BINARY_DIR}/exports.map)
configure_file(${CMAKE_CURRENT_LIST_DIR}/exports.map.in ${exports} @ONLY)

# coppice_shared_library(COMPONENT TARGET...): contains the objects of the targets.
function(coppice_shared_library component)
  set(target coppice_${component})
  list(TRANSFORM ARGN REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
  add_library(${target} SHARED ${objects})
  add_dependencies(${target} ${ARGN})
  set_target_properties(${target} PROPERTIES SOVERSION ${PROJECT_VERSION} LINK_DEPENDS ${exports}
                                             INSTALL_RPATH_USE_LINK_PATH ON)
  # A plugin must stay loaded too, because messages and actors refer to its code.
  target_link_options(${target} PUBLIC LINKER:-z,nodelete
                      PRIVATE LINKER:--version-script=${exports} LINKER:-Bsymbolic-functions
                              LINKER:--as-needed LINKER:--build-id)
  coppice_export(${component})
endfunction()

# Sets `result` to whether GNU ld links the shared libraries.
function(coppice_uses_gnu_ld result)
  get_directory_property(options LINK_OPTIONS)
  string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
  string(REGEX MATCHALL "(-fuse-ld|--ld-path)=[^ ;>]+" choice
         "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}} ${CMAKE_SHARED_LINKER_FLAGS}"
         " ${CMAKE_SHARED_LINKER_FLAGS_${type}} ${options}"
         " ${CMAKE_CXX_USING_LINKER_${CMAKE_LINKER_TYPE}}")
  separate_arguments(arguments UNIX_COMMAND "${CMAKE_CXX_COMPILER_ARG1}")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${arguments} ${choice} -Wl,--version
                  OUTPUT_VARIABLE version ERROR_QUIET)
  string(REGEX MATCH "^GNU ld" found "${version}")
  set(${result} "${found}" PARENT_SCOPE)
endfunction()

get_target_property(runtime_parts coppice_runtime COPPICE_PARTS)
# With another linker, static_tls.cpp would restrict `dlopen` and gain nothing.
coppice_uses_gnu_ld(has_gnu_ld)
if(has_gnu_ld)
  add_library(coppice_static_tls OBJECT ${CMAKE_CURRENT_LIST_DIR}/static_tls.cpp)
  target_link_libraries(coppice_static_tls PRIVATE coppice_actors)
  target_compile_options(coppice_static_tls PRIVATE -ftls-model=initial-exec -fvisibility=default)
  list(APPEND runtime_parts coppice_static_tls)
endif()
coppice_shared_library(shared coppice_actors coppice_supervision coppice_runtime ${runtime_parts})
get_target_property(public_dependencies coppice_actors INTERFACE_LINK_LIBRARIES)
get_target_property(private_dependencies coppice_runtime LINK_LIBRARIES)
list(FILTER private_dependencies EXCLUDE REGEX "coppice_|spdlog")
target_link_libraries(coppice_shared PUBLIC ${public_dependencies} PRIVATE ${private_dependencies})
target_compile_options(coppice_shared INTERFACE ${COPPICE_USER_COMPILE_OPTIONS})
target_link_options(coppice_shared INTERFACE ${COPPICE_USER_LINK_OPTIONS})
target_include_directories(coppice_shared INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
foreach(layer actors supervision runtime)
  target_include_directories(coppice_shared
                             INTERFACE $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/include/${layer}>)
endforeach()

coppice_shared_library(shared_testing coppice_actors_testing coppice_runtime_testing)
target_link_libraries(coppice_shared_testing PUBLIC coppice_shared)
set_target_properties(coppice_shared_testing PROPERTIES INSTALL_RPATH $ORIGIN)
