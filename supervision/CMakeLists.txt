# SPDX-License-Identifier: BSD-3-Clause
coppice_layer()
add_compile_options(${COPPICE_FEWER_CHECKS})

coppice_library(supervision LAYER supervision
                SOURCES *.cpp groups/*.cpp guard/*.cpp modes/*.cpp owned/*.cpp
                HEADERS *.hpp detail/*.hpp groups/detail/*.hpp guard/detail/*.hpp
                        modes/detail/*.hpp
                LINKS coppice_actors)
