# SPDX-License-Identifier: BSD-3-Clause
# cmake -DOUTPUT=FILE -DSOURCES=LIST [-DUNWRAPPED=ON] -P test_batch.cmake: writes one translation unit
# that contains several test files. Unless UNWRAPPED is set, it puts each file into a namespace of its
# own, so the files may define the same names. Their headers are included first, at global scope;
# include guards then turn the #include lines inside the namespaces into no-ops.
set(headers "")
set(bodies "")
cmake_path(GET OUTPUT PARENT_PATH directory)
foreach(source IN LISTS SOURCES)
  file(STRINGS ${source} includes REGEX "^#include ")
  list(APPEND headers ${includes})
  cmake_path(GET source STEM name)
  cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${directory})
  set(body "#include \"${source}\"\n")
  if(NOT UNWRAPPED)
    set(body "namespace ${name} {\n${body}}\n")
  endif()
  string(APPEND bodies "${body}")
endforeach()
list(REMOVE_DUPLICATES headers)
list(JOIN headers "\n" headers)
file(WRITE ${OUTPUT} "// Generated; see tests/batches.cmake.\n${headers}\n${bodies}")
