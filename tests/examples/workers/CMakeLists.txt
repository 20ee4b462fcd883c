# SPDX-License-Identifier: BSD-3-Clause
add_executable(workers_service service.cpp)  # of ../scaling.py and ../chaos.py
add_executable(crashing_service crashing.cpp)  # of ../crashes.py, which expects source lines
target_compile_options(crashing_service PRIVATE -O0 -g1)
add_executable(https_service https.cpp)  # of ../https.py
add_executable(filling_service filling.cpp)  # of ../exhaustion.py
add_executable(settings_service settings.cpp)  # of ../settings.py
add_executable(rooms_service rooms.cpp)  # of ../in_memory.py
foreach(service workers_service crashing_service https_service filling_service settings_service
                rooms_service)
  # One of them shows that the commands handle a program with the shared library.
  if(service STREQUAL "settings_service" AND NOT COPPICE_SANITIZE MATCHES "thread")
    target_link_libraries(${service} PRIVATE coppice_shared)
  else()
    target_link_libraries(${service} PRIVATE coppice_runtime_core)
  endif()
  coppice_instrument(${service})
  if(NOT COPPICE_TESTS)
    set_target_properties(${service} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endforeach()
