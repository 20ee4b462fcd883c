# SPDX-License-Identifier: BSD-3-Clause
add_compile_options(${COPPICE_QUICK_OPTIONS})
if(COPPICE_TESTS)
  enable_testing()
endif()

# starter: the template of docs/start.md, which is a project of its own.
add_subdirectory(starter)
coppice_instrument(starter)

# auction: the service of the demo, which is a project of its own too.
add_subdirectory(auction)
coppice_instrument(auction)
if(TARGET auction_test)
  coppice_instrument(auction_test)
endif()

# fleet: sockets, authentication and a workflow.
add_subdirectory(fleet)
coppice_instrument(fleet)
if(TARGET fleet_test)
  coppice_instrument(fleet_test)
endif()

# booking: a workflow with activities, a webhook and route groups.
add_subdirectory(booking)
coppice_instrument(booking)
if(TARGET booking_test)
  coppice_instrument(booking_test)
endif()

# devices: actors that own their children.
add_subdirectory(devices)
coppice_instrument(devices)
if(TARGET devices_test)
  coppice_instrument(devices_test)
endif()

# gateway: an actor for each TCP connection, and channels.
add_subdirectory(gateway)
coppice_instrument(gateway)

# chat: a registry, a channel and a singleton with a subtree, behind a web page.
add_subdirectory(chat)
coppice_instrument(chat)

# match: in-memory actors with checkpoints.
add_subdirectory(match)
coppice_instrument(match)

# pubsub: a part of the Redis protocol, with a framing function.
add_subdirectory(pubsub)
coppice_instrument(pubsub)

# embedded: a node in a program with its own main, event loop and logger.
add_subdirectory(embedded)
coppice_instrument(embedded)

# sensor: roles, permissions, and a ref to an actor on another node.
add_executable(sensor sensor/sensor.cpp)
target_link_libraries(sensor PRIVATE coppice_runtime_core)
set_target_properties(sensor PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/sensor)
coppice_instrument(sensor)

# orders: a service of several kinds of actors, to learn from.
add_executable(orders orders/main.cpp)
target_link_libraries(orders PRIVATE coppice_runtime)
set_target_properties(orders PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/orders)
coppice_instrument(orders)

# shop: the program of the README.
add_executable(shop shop/shop.cpp)
target_link_libraries(shop PRIVATE coppice_runtime)
set_target_properties(shop PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/shop)
coppice_instrument(shop)

# first: the program of docs/concepts/actors.md.
add_subdirectory(first)

# supervision: the program of docs/concepts/supervision.md.
add_executable(supervision supervision/supervision.cpp)
target_link_libraries(supervision PRIVATE coppice_runtime)
set_target_properties(supervision PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/supervision)

coppice_instrument(first supervision)

# hits: counts on after its process was killed.
add_executable(hits hits/hits.cpp)
target_link_libraries(hits PRIVATE coppice_runtime)
set_target_properties(hits PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/hits)
coppice_instrument(hits)

# hooks: what is taken over HTTP waits in a queue; and the receiver of its demo.
add_executable(hooks hooks/hooks.cpp)
add_executable(hooks_world hooks/world.cpp)
foreach(program hooks hooks_world)
  target_link_libraries(${program} PRIVATE coppice_runtime)
  set_target_properties(${program} PROPERTIES
                        RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/hooks)
  coppice_instrument(${program})
endforeach()

# bank: the outbox, a reminder, a topic and an idempotency key.
add_executable(bank bank/bank.cpp)
target_link_libraries(bank PRIVATE coppice_runtime)
set_target_properties(bank PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/bank)
coppice_instrument(bank)

# stock: event sourcing with a journal, a table and an index.
add_executable(stock stock/stock.cpp)
target_link_libraries(stock PRIVATE coppice_runtime)
set_target_properties(stock PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/stock)
coppice_instrument(stock)

# catalog: product pages under overload.
add_executable(catalog catalog/catalog.cpp)
target_link_libraries(catalog PRIVATE coppice_runtime_core)
set_target_properties(catalog PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/catalog)
coppice_instrument(catalog)

# decoder: an unsafe C library in child processes.
add_executable(decoder decoder/decoder.cpp)
target_compile_options(decoder PRIVATE -g1)  # for files and lines in stack traces
target_link_libraries(decoder PRIVATE coppice_runtime_core)
set_target_properties(decoder PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/decoder)
coppice_instrument(decoder)

# tickets: a group of actors over several nodes.
add_executable(tickets tickets/tickets.cpp)
target_link_libraries(tickets PRIVATE coppice_runtime)
coppice_instrument(tickets)
set_target_properties(tickets PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/tickets)

# The build of the fleet from which tests/examples/fleet.py upgrades.
add_subdirectory(${PROJECT_SOURCE_DIR}/tests/examples/fleet_1
                 ${PROJECT_BINARY_DIR}/tests/examples/fleet_1)

add_subdirectory(${PROJECT_SOURCE_DIR}/tests/availability ${PROJECT_BINARY_DIR}/tests/availability)
# The variant of the bank that tests/examples/transfers.py runs.
add_subdirectory(${PROJECT_SOURCE_DIR}/tests/examples/transfers
                 ${PROJECT_BINARY_DIR}/tests/examples/transfers)
add_subdirectory(${PROJECT_SOURCE_DIR}/tests/examples/workers
                 ${PROJECT_BINARY_DIR}/tests/examples/workers)
add_subdirectory(${PROJECT_SOURCE_DIR}/tests/failover ${PROJECT_BINARY_DIR}/tests/failover)
add_subdirectory(${PROJECT_SOURCE_DIR}/tests/command/lockers
                 ${PROJECT_BINARY_DIR}/tests/command/lockers)
if(COPPICE_TESTS)
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/command/bookings
                   ${PROJECT_BINARY_DIR}/tests/command/bookings)
endif()

coppice_header_set(services PROGRAM <coppice/coppice.hpp> LINKS coppice_runtime ALSO_GCC)
foreach(program auction auction_test bank booking booking_test catalog crashing_service decoder
                devices devices_test filling_service first gateway chat match pubsub rooms_service
                fleet fleet_1 fleet_test hits hooks hooks_world https_service lockers orders sensor
                settings_service shop starter stock supervision tickets workers_service)
  if(TARGET ${program})
    coppice_use_headers(services ${program})
  endif()
endforeach()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")  # which refuses a header without their debug information
  set_target_properties(crashing_service decoder PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
endif()
