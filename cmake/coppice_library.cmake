# SPDX-License-Identifier: BSD-3-Clause
# One component: a static library, its include root, its part of the package.
#
#   coppice_library(actors LAYER actors SOURCES *.cpp HEADERS *.hpp LINKS CAF::core)
#
# defines the target coppice_actors, its alias coppice::actors, and installs and exports it under
# that name. SOURCES and HEADERS are patterns within the layer's folder. A header that matches is
# installed if programs need it; see installed_headers.cmake.
#
# The include root of a layer is <build>/include/<layer>; in it coppice/<layer> is a link to the
# source folder. So <coppice/actors/ref.hpp> names the same file in the tree and installed, and a
# target sees the layers it links and no other: an upward include does not compile.

include(GNUInstallDirs)

# Without this tool, the static libraries keep default visibility.
if(NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR)
  add_executable(coppice_hide_symbols ${CMAKE_CURRENT_LIST_DIR}/hide_symbols.cpp)
  target_compile_options(coppice_hide_symbols PRIVATE -fno-sanitize=all)
  set_target_properties(coppice_hide_symbols PROPERTIES LINK_OPTIONS "" UNITY_BUILD OFF)
endif()

# A linker ignores the ELF symbol table of an LTO object, so the tool could not hide its symbols.
# Two features of clang need LTO for all of a program's code.
function(coppice_disable_lto)
  get_directory_property(options COMPILE_OPTIONS)
  string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
  if(NOT "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}} ${options}" MATCHES
     "-fwhole-program-vtables|-fsanitize=[^ ;]*cfi")
    add_compile_options(-fno-lto)
  endif()
endfunction()

# Opens the directory of a layer, whose objects go into both the static and the shared libraries.
macro(coppice_layer)
  set(CMAKE_CXX_VISIBILITY_PRESET default)
  # g++ would not inline exported functions otherwise. clang does.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
  coppice_use_private_namespaces()
  coppice_disable_lto()
endmacro()

# Makes coppice_COMPONENT available as coppice::COMPONENT, in the tree and installed.
function(coppice_export component)
  set(target coppice_${component})
  add_library(coppice::${component} ALIAS ${target})
  set_target_properties(${target} PROPERTIES LINKER_LANGUAGE CXX EXPORT_NAME ${component})
  target_compile_features(${target} PUBLIC cxx_std_23)
  install(TARGETS ${target} EXPORT ${target}
          FILE_SET HEADERS DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
  install(EXPORT ${target} NAMESPACE coppice:: FILE coppice-${component}.cmake
          DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/coppice)
endfunction()

function(coppice_library component)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "LAYER" "SOURCES;HEADERS;LINKS")
  set(root ${PROJECT_BINARY_DIR}/include/${arg_LAYER})
  file(MAKE_DIRECTORY ${root}/coppice)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${arg_LAYER} ${root}/coppice/${arg_LAYER} SYMBOLIC)

  list(TRANSFORM arg_SOURCES PREPEND ${PROJECT_SOURCE_DIR}/${arg_LAYER}/)
  set(sources "")
  if(arg_SOURCES)
    file(GLOB sources CONFIGURE_DEPENDS ${arg_SOURCES})
  endif()
  list(TRANSFORM arg_HEADERS PREPEND ${PROJECT_SOURCE_DIR}/${arg_LAYER}/)
  set(headers "")
  if(arg_HEADERS)
    file(GLOB candidates RELATIVE ${PROJECT_SOURCE_DIR} ${arg_HEADERS})
    foreach(header IN LISTS candidates)
      if(header IN_LIST COPPICE_INSTALLED_HEADERS)
        list(APPEND headers ${root}/coppice/${header})
      endif()
    endforeach()
  endif()

  set(target coppice_${component})
  # The list file and the language are given for a component that has no source file.
  add_library(${target} STATIC CMakeLists.txt ${sources})
  if(TARGET coppice_hide_symbols)
    add_custom_command(TARGET ${target} POST_BUILD VERBATIM
                       COMMAND coppice_hide_symbols $<TARGET_FILE:${target}>)
  endif()
  target_sources(${target} PUBLIC FILE_SET HEADERS BASE_DIRS ${root} FILES ${headers})
  target_link_libraries(${target} PUBLIC ${arg_LINKS})

  # Two headers are above the layers' folders. They are not in the file set, which would install
  # the link instead of the file.
  set(above_runtime coppice.hpp)
  set(above_actors version.hpp)
  foreach(name IN LISTS above_${component})
    set(header ${PROJECT_SOURCE_DIR}/${component}/${name})
    file(CREATE_LINK ${header} ${root}/coppice/${name} SYMBOLIC)
    install(FILES ${header} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/coppice)
  endforeach()

  coppice_export(${component})
endfunction()
