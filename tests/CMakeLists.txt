# SPDX-License-Identifier: BSD-3-Clause
# The files tests/<layer>/*.cpp form the doctest programs test_<layer> and test_<layer>_real_time, which
# the target <layer>_tests builds. ctest has one test per file, <layer>.<file>, labelled with the layer.
#
# `./dev test` builds the target deterministic_tests, and .ci/phases.sh lists the labels that it omits.
# Its tests have no TIMEOUT of their own, because a busy machine must not fail them.
#
# The label `concurrency`, built by the target concurrency_tests, is what also has to pass under
# ThreadSanitizer in CI: the scheduler, owned children and all that is lock-free. The other tests that start threads
# run under it in `./dev check release`; see real_time.cmake.

# An assertion of doctest expands into much code, on which an optimiser and the sanitizers would
# spend more than half of the time that all suites take to build.
add_compile_options(${COPPICE_QUICK_OPTIONS})
add_compile_definitions(DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
coppice_use_private_namespaces()

# The compilers tell this in different ways. For AddressSanitizer, see support/sanitizer.hpp.
if(COPPICE_SANITIZE MATCHES "thread")
  add_compile_definitions(UNDER_THREAD_SANITIZER)
endif()

file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/source_folder CONTENT "@PROJECT_SOURCE_DIR@\n" @ONLY)

add_library(doctest_main OBJECT main.cpp determinism.cpp folders.cpp)
target_link_libraries(doctest_main PUBLIC doctest::doctest)
target_include_directories(doctest_main PUBLIC . support)
target_include_directories(doctest_main PRIVATE ${PROJECT_BINARY_DIR}/include/actors)
target_link_options(doctest_main INTERFACE LINKER:--wrap=socket,--wrap=nanosleep)
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  target_compile_definitions(doctest_main PRIVATE COPPICE_CAF_STARTS_A_THREAD)
endif()

add_custom_target(deterministic_tests)
add_custom_target(concurrency_tests)
include(real_time.cmake)

# Newer clangs keep local variables elsewhere than on the stack, to find their use after a return.
# Supervisors find it by the stack's addresses, and what they say is what is tested.
set(sanitizer_options UBSAN_OPTIONS=print_stacktrace=1 ASAN_OPTIONS=detect_stack_use_after_return=0)

include(suites.cmake)

set(harness ${CMAKE_CURRENT_SOURCE_DIR}/harness/run.sh)

# The tests of actors and supervisors define names that the headers of higher layers also declare.
set(test_headers <doctest/doctest.h> <coppice/actors/outside.hpp> <chrono> <filesystem> <fstream>
                 <functional> <map> <random> <set> <sstream> <thread>)
coppice_header_set(actor_tests PROGRAM ${test_headers} LINKS coppice_actors doctest::doctest)
list(APPEND test_headers <coppice/supervision/supervised_tree.hpp>)
coppice_header_set(tree_tests PROGRAM ${test_headers} LINKS coppice_supervision doctest::doctest)
list(APPEND test_headers <coppice/actors/testing/executor.hpp> <coppice/runtime/durable/durable.hpp>)
coppice_header_set(durable_tests PROGRAM ${test_headers} LINKS coppice_runtime doctest::doctest)
list(APPEND test_headers <coppice/runtime/queue/queue.hpp> <coppice/runtime/testing/simulation.hpp>)
coppice_header_set(simulation_tests PROGRAM ${test_headers} LINKS coppice_runtime doctest::doctest)

coppice_tests(actors actor LINKS coppice_actors_testing LABELS concurrency)
coppice_tests(supervision actor LINKS coppice_supervision coppice_actors_testing rapidcheck)
coppice_tests(ownership actor LINKS coppice_supervision coppice_actors_testing LABELS concurrency)
coppice_tests(config tree LINKS coppice_runtime)
coppice_tests(wire tree LINKS coppice_runtime_core coppice_actors_testing)
coppice_tests(cluster tree LINKS coppice_runtime_core coppice_actors_testing INCLUDES wire)
coppice_tests(http tree LINKS coppice_runtime_core OpenSSL::SSL OpenSSL::Crypto prometheus-cpp::core
              coppice_actors_testing INCLUDES wire)
coppice_tests(store tree LINKS coppice_runtime_core coppice_actors_testing SQLite3::SQLite3
              Boost::headers)
foreach(layer durable queue single)
  coppice_tests(${layer} durable LINKS coppice_runtime coppice_actors_testing SQLite3::SQLite3)
endforeach()
coppice_tests(outbox simulation LINKS coppice_runtime_testing SQLite3::SQLite3)
coppice_tests(routes simulation LINKS coppice_runtime_testing)
coppice_tests(collections simulation LINKS coppice_runtime_testing)
coppice_tests(tcp durable LINKS coppice_runtime_testing OpenSSL::SSL OpenSSL::Crypto)
coppice_tests(trace simulation LINKS coppice_runtime_testing)
coppice_tests(process simulation LINKS coppice_runtime_testing)
coppice_tests(engines tree LINKS coppice_runtime coppice_actors_testing rabbitmq::rabbitmq
              Nghttp2::nghttp2
              PostgreSQL::PostgreSQL LABELS servers)
coppice_tests(command tree LINKS coppice_runtime coppice_command_parts)
coppice_tests(runtime tree LINKS coppice_runtime coppice_actors_testing)
coppice_tests(dashboard tree LINKS coppice_runtime_core Boost::headers)
coppice_tests(simulation simulation LINKS coppice_runtime_testing INCLUDES simulation)
# Its class `store` is ambiguous with a namespace in the precompiled headers.
set_source_files_properties(simulation/scenario_test.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
coppice_tests(examples simulation LINKS coppice_runtime_testing
              INCLUDES ${PROJECT_SOURCE_DIR}/examples)

# The seeded simulations are optimised, because they run for long. `./dev simulate` builds only them.
coppice_header_set(optimised_tests PROGRAM ${test_headers} LINKS coppice_runtime doctest::doctest
                   OPTIONS -O1)
test_program(simulator optimised coppice_runtime_testing)
get_target_property(simulation_sources test_simulation SOURCES)
foreach(source IN LISTS simulation_sources)
  file(STRINGS ${source} is_seeded REGEX "\"seeds.hpp\"" LIMIT_COUNT 1)
  if(is_seeded OR NOT source MATCHES "_test.cpp$")
    target_sources(simulator PRIVATE ${source})
  endif()
endforeach()
target_include_directories(simulator PRIVATE simulation)
coppice_track_hidden_headers(simulator simulation . support)
target_compile_options(simulator PRIVATE -O1)
set_target_properties(simulator PROPERTIES EXCLUDE_FROM_ALL ON)

# g++ warns about types from anonymous namespaces in included files, so only clang builds batches.
if("$CACHE{CMAKE_UNITY_BUILD}" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  include(batches.cmake)
endif()

# test_simulation links their objects, instead of compiling their sources again.
get_target_property(simulation_sources test_simulation SOURCES)
get_target_property(seeded_sources simulator SOURCES)
list(REMOVE_ITEM simulation_sources ${seeded_sources})
set_property(TARGET test_simulation PROPERTY SOURCES $<TARGET_OBJECTS:simulator> ${simulation_sources})
add_dependencies(test_simulation simulator)

# Some suites again with the shared libraries. The tests have hidden visibility, so they and the library
# each have their own descriptors of every type.
if(NOT COPPICE_SANITIZE)
  foreach(layer wire durable collections outbox)
    add_executable(shared_${layer} $<TARGET_OBJECTS:test_${layer}>)
    target_link_libraries(shared_${layer} PRIVATE coppice_shared_testing doctest_main SQLite3::SQLite3
                          OpenSSL::SSL)
    coppice_instrument(shared_${layer})
    add_cases(${layer}.shared_library ${layer} shared_${layer} --test-suite-exclude=real_time)
    add_dependencies(${layer}_tests shared_${layer})
    add_dependencies(deterministic_tests shared_${layer})
  endforeach()
endif()

# The tests against real servers are built only when one is run.
set_target_properties(test_engines PROPERTIES EXCLUDE_FROM_ALL ON)
add_dependencies(test_engines coppice_command)
add_test(NAME build_server_tests
         COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target test_engines)
set_tests_properties(build_server_tests PROPERTIES
                     TIMEOUT 1800 LABELS servers FIXTURES_SETUP server_tests RUN_SERIAL ON)

# One short test against each real server, for CI.
function(smoke_test server case)
  add_test(NAME smoke.${server} COMMAND test_engines --test-case=${case} ${ARGN})
  set_tests_properties(smoke.${server} PROPERTIES LABELS "servers;smoke"
                       ENVIRONMENT "${sanitizer_options}")
endfunction()
smoke_test(etcd "etcd answers as a table does*")
smoke_test(postgresql "PostgreSQL answers as a table does*")
smoke_test(postgresql_standby "require_standby answers nothing that an emptied setting*"
           --subcase=directly)
smoke_test(postgresql_default_standby "a URL with several hosts requires*")
smoke_test(postgresql_hung_node "a node that hangs*" --subcase=directly)
smoke_test(postgresql_vacuum "beside an open snapshot 2000 commits*")
smoke_test(postgresql_visibility "a node creates no store beside*,row-level security fails*"
           --subcase=directly)
smoke_test(postgresql_dial "store.ca verifies*,a backup accepts a read-only*,a silent name server*")
smoke_test(haproxy "behind HAProxy*")
smoke_test(haproxy_client "the manual's client delivers*")
smoke_test(nginx_client "with nginx*")
smoke_test(rabbitmq "events wait with RabbitMQ*")

# Servers that are killed, filled and restored take their time.
get_directory_property(server_tests TESTS)
list(FILTER server_tests INCLUDE REGEX "^(engines|smoke)\\.")
set_tests_properties(${server_tests} PROPERTIES TIMEOUT 900 FIXTURES_REQUIRED server_tests)
set_tests_properties(engines.migration_test PROPERTIES TIMEOUT 3600)  # a million keys

get_directory_property(simulations TESTS)
list(FILTER simulations INCLUDE REGEX "^simulation\\.")
# With a cost they begin early, so that none runs alone at the end.
set_tests_properties(${simulations} PROPERTIES COST 50)

# So do the longest of the others.
set_tests_properties(outbox.calendar_test outbox.deferral_test queue.partition_schedule_test
                     routes.presence_test PROPERTIES COST 40)

add_dependencies(concurrency_tests actors_tests ownership_tests)
# Long, and of one thread only.
set_tests_properties(actors.codec_test actors.fairness_test actors.wheel_test
                     PROPERTIES LABELS actors)
set_tests_properties(actors.codec_peers_test PROPERTIES LABELS "actors;real_time")

# g++ gets some coroutines wrong, so these run with it each time, too.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_executable(test_coroutines
    actors/ask_test.cpp actors/coroutine_constructs_test.cpp actors/coroutine_test.cpp
    actors/coroutines_page_test.cpp actors/reply_set_test.cpp actors/turn_test.cpp)
  target_link_libraries(test_coroutines PRIVATE doctest_main coppice_actors_testing)
  if(NOT COPPICE_SANITIZE)
    target_compile_options(test_coroutines PRIVATE -fsanitize=address -fno-omit-frame-pointer)
    target_link_options(test_coroutines PRIVATE -fsanitize=address)
  endif()
  coppice_instrument(test_coroutines)
  add_test(NAME coroutines COMMAND test_coroutines)
  set_tests_properties(coroutines PROPERTIES TIMEOUT 240 LABELS coroutines
                       ENVIRONMENT "${sanitizer_options}")
endif()

# Scripts that run whole programs, and take the build directory: each tests/examples/<name>_test.sh,
# and the Python scripts listed below. `./dev test --all` builds only the target quick_examples, and
# leaves the tests with the label `long` to `./dev ci`.
if(COPPICE_EXAMPLES)
  add_custom_target(quick_examples)
  add_dependencies(quick_examples coppice_command auction auction_test devices_test first hits sensor
                   tickets)
  add_dependencies(deterministic_tests auction_test devices_test)
  function(example_test name)  # example_test(NAME COMMAND...)
    add_test(NAME examples.${name} COMMAND ${ARGN} ${PROJECT_BINARY_DIR})
    # Long enough for machines that have much else to do; the scripts end what hangs long before.
    set_tests_properties(examples.${name} PROPERTIES TIMEOUT 600 LABELS examples)
    if(name STREQUAL "core_libraries_test")  # which only inspects files
      set_property(TEST examples.${name} APPEND PROPERTY LABELS tools)
    else()
      cluster_tests(examples.${name})
    endif()
    if(NOT name MATCHES "^(auction|core_libraries|sensor|tickets)_test$")
      set_property(TEST examples.${name} APPEND PROPERTY LABELS long)
      process_tests(examples.${name})
    endif()
  endfunction()
  file(GLOB scripts CONFIGURE_DEPENDS examples/*_test.sh)
  foreach(script IN LISTS scripts)
    cmake_path(GET script STEM name)
    example_test(${name} ${script})
  endforeach()
  foreach(name access bad_requests bank booking chaos deployments devices fleet https in_memory pods
               scaling settings stock stores streams unit_user wrappers)
    example_test(${name}_test ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/examples/${name}.py)
  endforeach()
  foreach(scenario leak backlog)  # each waits for five minutes
    add_test(NAME exhaustion.${scenario}
             COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/examples/exhaustion.py
                     ${PROJECT_BINARY_DIR} ${scenario})
    set_tests_properties(exhaustion.${scenario} PROPERTIES TIMEOUT 900 LABELS servers COST 100
                         SKIP_RETURN_CODE 77)
  endforeach()
  foreach(scenario long_chaos poison)
    add_test(NAME gateway.${scenario} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/examples/gateway_test.sh
                                              ${PROJECT_BINARY_DIR} ${scenario})
    set_tests_properties(gateway.${scenario} PROPERTIES TIMEOUT 900 LABELS servers COST 100)
  endforeach()
  add_test(NAME build_fleet_1
           COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target fleet fleet_1)
  add_test(NAME fleet.upgrade COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/examples/fleet.py
                                      ${PROJECT_BINARY_DIR} --upgrade --chaos 30s)
  set_tests_properties(build_fleet_1 fleet.upgrade PROPERTIES TIMEOUT 900 LABELS servers)
  set_tests_properties(build_fleet_1 PROPERTIES FIXTURES_SETUP fleet_1 RUN_SERIAL ON)
  set_tests_properties(fleet.upgrade PROPERTIES FIXTURES_REQUIRED fleet_1 PROCESSORS 2 COST 100)
  foreach(server etcd postgresql)
    add_test(NAME smoke.stock_${server}
             COMMAND ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/examples/stock.py
                     ${PROJECT_BINARY_DIR} ${server})
    set_tests_properties(smoke.stock_${server} PROPERTIES TIMEOUT 600 LABELS "servers;smoke")
  endforeach()
  set(script ${CMAKE_CURRENT_SOURCE_DIR}/examples/command_results.sh ${PROJECT_BINARY_DIR})
  set(in_ci "interrupted|move.file_ahead|backup.*a_restore|an_old_node")
  add_test(NAME smoke.command_results COMMAND ${script} --match ${in_ci})
  add_test(NAME examples.command_results COMMAND ${script} --match "^(?!.*(${in_ci}))")
  set_tests_properties(smoke.command_results examples.command_results PROPERTIES
                       TIMEOUT 900 COST 100 LABELS servers)
  set_property(TEST smoke.command_results APPEND PROPERTY LABELS smoke)
  set(script ${harness} ${CMAKE_CURRENT_SOURCE_DIR}/examples/restore_guard.py ${PROJECT_BINARY_DIR})
  add_test(NAME smoke.restore_guard COMMAND ${script} --match forgotten_shard)
  add_test(NAME examples.restore_guard COMMAND ${script} --match "^(?!forgotten_shard)")
  set_tests_properties(smoke.restore_guard examples.restore_guard PROPERTIES
                       TIMEOUT 900 LABELS servers)
  set_property(TEST smoke.restore_guard APPEND PROPERTY LABELS smoke)
endif()

if(COPPICE_EXAMPLES)
  add_test(NAME store.flush
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/store/flush_test.sh $<TARGET_FILE:hits>)
  set_tests_properties(store.flush PROPERTIES TIMEOUT 120 LABELS store)
  real_time_tests(store.flush)
  add_dependencies(store_tests hits)
endif()

# The pages of docs/operating, each run as it stands.
if(COPPICE_EXAMPLES)
  file(GLOB pages CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/operating/*.md)
  list(FILTER pages EXCLUDE REGEX "/credentials.md$")  # examples/access.py runs it under load
  list(FILTER pages EXCLUDE REGEX "/(sizing|old-data).md$")  # they have no commands to run
  list(FILTER pages EXCLUDE REGEX "/pg-auto-failover.md$")
  add_test(NAME runbooks.pg-auto-failover
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/failover/run.sh runbook ${PROJECT_BINARY_DIR})
  set_tests_properties(runbooks.pg-auto-failover PROPERTIES
                       TIMEOUT 900 COST 100 PROCESSORS 2 LABELS "runbooks;servers")
  foreach(page IN LISTS pages)
    cmake_path(GET page STEM name)
    set(runner run.sh)
    if(name MATCHES "^(machines|etcd)$")  # which begin with empty machines
      set(runner machines.sh)
    endif()
    add_test_or_skip(runbooks.${name}
                     ${CMAKE_CURRENT_SOURCE_DIR}/runbooks/${runner} ${page} ${PROJECT_BINARY_DIR})
    set_tests_properties(runbooks.${name} PROPERTIES TIMEOUT 600 LABELS runbooks)
    if(name MATCHES "^(machines|etcd|postgresql|migration|shards|kafka)$")
      set_tests_properties(runbooks.${name} PROPERTIES COST 100 LABELS "runbooks;servers")
    else()
      real_time_tests(runbooks.${name})
      process_tests(runbooks.${name})
    endif()
  endforeach()
  add_test(NAME build_runbook_kafka_mock
           COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target kafka_mock)
  set_tests_properties(build_runbook_kafka_mock PROPERTIES
                       TIMEOUT 1800 LABELS servers FIXTURES_SETUP runbook_kafka_mock RUN_SERIAL ON)
  set_tests_properties(runbooks.kafka PROPERTIES FIXTURES_REQUIRED runbook_kafka_mock)
  add_subdirectory(command/wallets)
  add_executable(machine_visits EXCLUDE_FROM_ALL runbooks/visits.cpp)
  target_link_libraries(machine_visits PRIVATE coppice_runtime)
  coppice_instrument(machine_visits)
  add_test(NAME runbooks.planted
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/runbooks/planted.sh ${PROJECT_BINARY_DIR})
  set_tests_properties(runbooks.planted PROPERTIES TIMEOUT 600 LABELS runbooks)
  real_time_tests(runbooks.planted)
  process_tests(runbooks.planted)
endif()

# Each mistake that our templates explain must be refused with our sentence.
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/compile_fail/run.sh)
  add_test(NAME compile_fail
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/compile_fail/run.sh ${CMAKE_CXX_COMPILER}
                   "$<TARGET_PROPERTY:coppice_runtime,INCLUDE_DIRECTORIES>"
           COMMAND_EXPAND_LISTS)
  set_tests_properties(compile_fail PROPERTIES TIMEOUT 1800 COST 200 LABELS compile_fail)
endif()

include(kafka/tests.cmake)

get_directory_property(smoke_tests TESTS)
list(FILTER smoke_tests INCLUDE REGEX "^smoke\\.")
process_tests(${smoke_tests})
if(COPPICE_EXAMPLES)  # the longest begin first, so that none runs alone at the end
  set_tests_properties(examples.deployments_test examples.replicas_test examples.crashes_test
                       runbooks.failover smoke.stock_etcd smoke.rabbitmq smoke.postgresql
                       smoke.command_results PROPERTIES COST 200)
endif()

# A program or script that cannot run on this machine exits with 77; see skip.hpp.
get_directory_property(all_tests TESTS)
set_tests_properties(${all_tests} PROPERTIES SKIP_RETURN_CODE 77)

add_subdirectory(layout)
add_subdirectory(install)
add_subdirectory(monitoring)
add_subdirectory(tsan)
add_subdirectory(fuzz)
add_subdirectory(systems)
add_subdirectory(browser)
add_subdirectory(traffic)
add_subdirectory(upgrade)
