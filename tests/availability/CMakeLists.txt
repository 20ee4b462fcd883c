# SPDX-License-Identifier: BSD-3-Clause
# The service of matrix.py. Only `./dev check availability` builds and runs it.
add_executable(availability_service EXCLUDE_FROM_ALL service.cpp)
target_link_libraries(availability_service PRIVATE coppice_runtime)
add_dependencies(availability_service coppice_command)
coppice_instrument(availability_service)
