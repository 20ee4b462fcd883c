# SPDX-License-Identifier: BSD-3-Clause
# Sets COPPICE_INSTALLED_HEADERS to the public headers and all that they include, as paths below the
# source folder. coppice.hpp includes every public header but those for tests, engines and CAF.

function(coppice_find_installed_headers)
  file(GLOB pending CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
       actors/testing/*.hpp runtime/testing/*.hpp runtime/*/testing.hpp runtime/engines/*/engine.hpp)
  list(FILTER pending EXCLUDE REGEX "_private\\.hpp$")
  list(APPEND pending runtime/coppice.hpp actors/caf/interop.hpp)
  set(found "")
  while(pending)
    list(POP_BACK pending header)
    if(NOT header IN_LIST found)
      list(APPEND found ${header})
      file(STRINGS ${header} included REGEX "^#include <coppice/(actors|supervision|runtime)/")
      list(TRANSFORM included REPLACE "^#include <coppice/([^>]*)>.*" "\\1")
      list(APPEND pending ${included})
    endif()
  endwhile()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${found})
  list(REMOVE_ITEM found runtime/coppice.hpp)  # which is installed above the layers' folders
  set(COPPICE_INSTALLED_HEADERS ${found} PARENT_SCOPE)
endfunction()
coppice_find_installed_headers()
