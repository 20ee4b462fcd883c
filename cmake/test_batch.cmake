# SPDX-License-Identifier: BSD-3-Clause
# cmake -DOUTPUT=FILE -DSOURCES=LIST -P test_batch.cmake: writes one translation unit that contains
# several test files. Unlike CMake's unity build, it puts each file into a namespace of its own, so
# the files may define the same names. Their headers are included first, at global scope; include
# guards then turn the #include lines inside the namespaces into no-ops.
set(headers "")
set(bodies "")
cmake_path(GET OUTPUT PARENT_PATH directory)
foreach(source IN LISTS SOURCES)
  file(STRINGS ${source} includes REGEX "^#include ")
  list(APPEND headers ${includes})
  cmake_path(GET source STEM name)
  cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${directory})
  string(APPEND bodies "namespace ${name} {\n#include \"${source}\"\n}\n")
endforeach()
list(REMOVE_DUPLICATES headers)
list(JOIN headers "\n" headers)
file(WRITE ${OUTPUT} "// Generated; see tests/batches.cmake.\n${headers}\n${bodies}")
