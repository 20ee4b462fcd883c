# SPDX-License-Identifier: BSD-3-Clause
# The service of ../scaling.py and ../chaos.py.
add_executable(workers_service service.cpp)
target_link_libraries(workers_service PRIVATE coppice_runtime_core)
coppice_instrument(workers_service)
if(NOT COPPICE_TESTS)
  set_target_properties(workers_service PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
