# SPDX-License-Identifier: BSD-3-Clause
# Ninja and ccache know only the files that a compiler has read. Neither notices a new header that
# hides one with the same name in a later include folder, so both would keep the old object.

# coppice_track_hidden_headers(TARGET FOLDER...): makes the names that occur in several of the
# folders part of the target's options, so that it is recompiled when they change.
function(coppice_track_hidden_headers target)
  set(folders ${ARGN})
  list(REMOVE_DUPLICATES folders)
  set(names "")
  foreach(folder IN LISTS folders)
    file(GLOB headers CONFIGURE_DEPENDS ${folder}/*.hpp)
    foreach(header IN LISTS headers)
      cmake_path(GET header FILENAME name)
      if(name IN_LIST names)
        file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${header})
        string(MAKE_C_IDENTIFIER COPPICE_HIDDEN_${path} macro)
        target_compile_definitions(${target} PRIVATE ${macro})
      endif()
      list(APPEND names ${name})
    endforeach()
  endforeach()
endfunction()
