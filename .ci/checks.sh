# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The parts of `./dev check`: sourced after phases.sh. A part is named PHASE or PHASE:PART, and
# takes less than 30 minutes on two cores if the parts before it in its phase have run.
# shellcheck disable=SC2154 # installed_targets, all_seeds, ci_seeds, process_programs, other_commands

release_parts=(release:{build,asan-build,package,consumers,tsan-build,container,faults,servers}
  release:{asan-processes,asan,upgrade,tsan,tsan-install,container-demo,seeds})
slices=8
long_parts=(asan:{build,suites,servers,migration} tsan:{build,suites}
  gcc:{1..8} gcc:{suites,servers,migration} headers lint tidy:{1..8} seeds smoke browser
  upgrade:{build,scenarios,examples} faults:{examples,transfers,members,reconfigure,shards} package
  container unstable arm64 caf servers13:{engines,migration} kafka-memory kubernetes fuzz
  real-time:{1..5} delays failover availability:{file,postgresql,many_keys,busy_cores})

parts_named() {  # parts_named PHASE[:PART]: fails if there is none
  printf '%s\n' "${release_parts[@]}" "${long_parts[@]}" |
    awk -F : -v name="$1" '$0 == name || $1 == name { print; found = 1 } END { exit !found }'
}

slice() {  # slice NUMBER: one of the equal, consecutive shares of the input's lines
  awk -v number="$1" -v count=$slices '{ line[NR] = $0 }
    END { for (i = 1; i <= NR; ++i) if (int((i - 1) * count / NR) + 1 == number) print line[i] }'
}

# Where Debian has its libraries is told for the package alone.
package() {
  rm -f build/release/*.deb
  build release "${installed_targets[@]}" &&
    cmake --preset release -DCMAKE_INSTALL_LIBDIR="lib/$(gcc -print-multiarch)" >/dev/null &&
    (cd build/release && cpack >/dev/null)
  cmake --preset release -UCMAKE_INSTALL_LIBDIR >/dev/null
  ls build/release/*.deb
}
packaged() {
  package && tests/install/debian_packages.sh build/release &&
    lintian --allow-root --fail-on error,warning build/release/*.deb
}

consumer_row() { PLUGIN_COMPILER=$3 tests/install/matrix.sh "$PWD"/build/release/prefix/lib*/pkgconfig "$1" "$2"; }
consumers() {
  local mode
  need build release "${installed_targets[@]}" &&
    need tests/install/prefix.sh cmake build/release "$PWD/build/release/prefix" || return
  for mode in asan lto; do
    start "clang_$mode" consumer_row clang++-22 $mode g++
    step consumer_row g++ $mode clang++-22
    collect "clang_$mode"
  done
}

server_programs=(test_engines test_kafka_client kafka_service kafka_mock transfers_service fleet_1)
# All tests against real servers but those that CI runs.
server_tests() {  # server_tests PRESET CTEST-ARGS...
  need build "$1" all "${server_programs[@]}" &&
    suite "$@" --parallel 5 --label-regex '^servers$' --label-exclude '^(smoke|browser)$'
}
smoke_tests() {
  need build asan-full test_engines stock kafka_service kafka_mock hooks catalog transfers_service \
    lockers &&
    suite asan-full --parallel 8 --label-regex '^smoke$'
}
browser_test() {
  need cmake/packages.sh browser docs && need build asan-full browser_service &&
    suite asan-full --label-regex '^browser$'
}
memory_programs=(coppice_command filling_service kafka_service pubsub workers_service)
# Under a sanitizer, the test kafka.memory is skipped.
kafka_memory() {
  need build release kafka_service && step tests/harness/run.sh tests/kafka/conformance.py build/release memory
}
# Under a sanitizer, these tests do not check the node's peak.
stalled_clients_memory() {
  need build release coppice_command pubsub workers_service || return
  step tests/examples/pubsub_test.sh build/release under_load
  step tests/harness/run.sh tests/examples/streams.py build/release stalled_crowd
}
migration='^engines\.migration_test$'  # a million keys under COPPICE_CHECK
sanitizer_part() {  # sanitizer_part PRESET PART
  case $2 in
    suites) need build "$1" all && both_kinds "$1" servers ;;
    servers) server_tests "$1" --exclude-regex "$migration" ;;
    migration) server_tests "$1" --tests-regex "$migration" ;;
  esac
}
# The libraries come first, because ninja builds them before some objects of the programs.
objects_of() {  # objects_of PRESET
  ninja -C "build/$1" -t inputs all "${server_programs[@]}" |
    awk '/\.o$/ { print (/^(actors|supervision|runtime)\// ? 1 : 2), $0 }' | sort | cut -d ' ' -f 2-
}
compile_slice() {  # compile_slice NUMBER
  local objects
  need configure gcc-asan || return
  mapfile -t objects < <(objects_of gcc-asan | slice "$1")
  need test ${#objects[@]} -gt 0 && compiles gcc-asan "${objects[@]}"
}
tidy_slice() {  # tidy_slice NUMBER
  configure lint &&
    sources 'actors/*.cpp' 'supervision/*.cpp' 'runtime/*.cpp' | slice "$1" |
    xargs -P "$(nproc)" -n 1 clang-tidy-22 --quiet -p build/lint
}

# The test engines.release_test checks the servers' versions, so it must not be skipped.
trixie_servers() {  # trixie_servers CTEST-ARGS...
  need cmake/packages.sh systems && need build asan-full test_engines || return
  COPPICE_SERVERS_SUITE=trixie suite asan-full --parallel 3 "$@"
  need grep -E ' engines\.release_test \.+ +Passed' build/asan-full/ctest.log
}

build_upgrades() {
  build release "${installed_targets[@]}" && building tests/upgrade/run.sh build/release --build-only
}
# The examples of the previous release compile while the scenarios wait for their nodes.
release_upgrades() {
  step build_upgrades
  COMPILERS=g++ start released_examples when_idle tests/upgrade/released_examples.sh
  step tests/upgrade/run.sh build/release
  collect released_examples
}

fault_programs=(coppice_command orders hooks tickets lockers transfers_service)
build_fault_tests() { need build release "${fault_programs[@]}"; }
member_faults() { tests/examples/replicas_test.sh build/release --only faults --faults 50; }
# The phase `faults`, with two clusters at a time.
release_faults() {
  build_fault_tests || return
  start transfers tests/harness/run.sh tests/examples/transfers.py build/release
  step tests/harness/run.sh tests/examples/faults.py build/release
  collect transfers
  start reconfigure tests/harness/run.sh tests/examples/reconfigure.py build/release
  step member_faults
  collect reconfigure
}

# The busy loop ends with this script, even if that is killed.
real_time_round() {
  local busy
  need build test all || return
  while kill -0 $$ 2>/dev/null; do :; done &
  busy=$!
  suite test --label-regex '^real_time$' --label-exclude '^install$'
  kill $busy
}

# LD_PRELOAD cannot take a path with spaces, so the loader searches for the library.
delayed_threads() {
  need build test threaded_tests thread_delays || return
  LD_LIBRARY_PATH=$PWD/build/test/tests${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} \
    LD_PRELOAD=libthread_delays.so suite test --label-regex '^threads$' --repeat until-fail:3
}

build_for_tsan() {
  compiles tsan threaded_tests four_processors
  step building build_sanitized sanitize-thread
}
# The suites with client sockets run with four workers.
threaded_under_tsan() {
  local sockets='^(http|routes|tcp)\.'
  need build tsan threaded_tests four_processors || return
  suite tsan --label-regex '^threads$' --label-exclude '^(concurrency|config)$' \
    --exclude-regex "$sockets"
  LD_LIBRARY_PATH=$PWD/build/tsan/tests${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} \
    LD_PRELOAD=libfour_processors.so suite tsan --label-regex '^threads$' --tests-regex "$sockets"
}

# Without another CAF the script skips.
other_caf() {
  [ -z "$other_caf_root" ] || need build test coppice_command auction || return
  CAF_ROOT=$other_caf_root step tests/systems/caf.sh build/test
}

run_part() {
  local part=${1#*:}
  # With this variable, simulations play more seeds and the migration moves more keys.
  [[ $1 =~ ^(release:.*|real-time:.*|delays|arm64|caf)$ ]] || local -x COPPICE_CHECK=1
  case $1 in
    release:build) compiles release "${installed_targets[@]}" "${fault_programs[@]}" "${memory_programs[@]}" ;;
    release:asan-build) compiles asan-full all "${server_programs[@]}" "${process_programs[@]}" ;;
    release:package) in_memory step packaged ;;
    release:consumers) in_memory consumers ;;
    release:tsan-build) in_memory build_for_tsan ;;
    release:asan-processes) need build asan-full all "${process_programs[@]}" && process_tests asan-full 3 ;;
    # CI instruments all code of the first three suites.
    release:asan)
      need build asan-full all &&
        both_kinds asan-full "actors|ownership|supervision|processes|tools|layout|$other_commands"
      ;;
    release:upgrade) release_upgrades ;;
    release:faults) release_faults ;;
    release:servers)
      # Under a sanitizer, the test exhaustion.backlog is skipped. It mostly waits.
      need build release coppice_command filling_service || return
      start backlog tests/harness/run.sh tests/examples/exhaustion.py build/release backlog
      server_tests asan-full
      collect backlog
      kafka_memory
      stalled_clients_memory
      ;;
    release:tsan) in_memory threaded_under_tsan ;;
    release:tsan-install) in_memory step calmly tests/tsan/installed.sh ;;
    release:container) step tests/systems/container.sh ./dev test ;;
    release:container-demo) step tests/systems/container.sh ./dev demo ;;
    container) step tests/systems/container.sh sh -c './dev demo && ./dev test' ;;
    unstable) step env COPPICE_SUITE=sid tests/systems/container.sh ./dev demo ;;
    arm64) need build test coppice_command starter && step tests/systems/arm64.sh build/test ;;
    caf) other_caf ;;
    asan:build) compiles asan-full all "${server_programs[@]}" ;;
    asan:*) sanitizer_part asan-full "$part" ;;
    tsan:build) compiles tsan all ;;
    # The phase asan tests the installed package.
    tsan:suites)
      need build tsan all &&
        suite tsan --label-regex '^(concurrency|real_time)$' --label-exclude '^(config|install)$'
      ;;
    gcc:[0-9]) compile_slice "$part" ;;
    gcc:*) sanitizer_part gcc-asan "$part" ;;
    headers) compiles gcc-asan all_verify_interface_header_sets ;;
    lint) linted ;;
    tidy:*) step tidy_slice "$part" ;;
    release:seeds) play_seeds $((all_seeds - ci_seeds)) $((ci_seeds + 1)) ;;
    seeds) play_seeds "$all_seeds" 1 ;;
    smoke) smoke_tests ;;
    browser) browser_test ;;
    upgrade:build) step build_upgrades ;;
    upgrade:scenarios)
      need build release "${installed_targets[@]}" && step tests/upgrade/run.sh build/release
      ;;
    upgrade:examples) step tests/upgrade/released_examples.sh ;;
    faults:examples) build_fault_tests && step tests/harness/run.sh tests/examples/faults.py build/release ;;
    faults:transfers) build_fault_tests && step tests/harness/run.sh tests/examples/transfers.py build/release ;;
    faults:members) build_fault_tests && step member_faults ;;
    faults:reconfigure) build_fault_tests && step tests/harness/run.sh tests/examples/reconfigure.py build/release ;;
    faults:shards) build_fault_tests && step tests/harness/run.sh tests/examples/shard_faults.py build/release ;;
    package) need build release all && step packaged ;;
    servers13:engines) trixie_servers --tests-regex '^engines\.' --exclude-regex "$migration" ;;
    servers13:migration) trixie_servers --tests-regex '^engines\.(migration|release)_test$' ;;
    kafka-memory) kafka_memory ;;
    kubernetes)
      need build release kubernetes_programs && step tests/kubernetes/run.sh build/release
      ;;
    failover)
      need build release failover_service &&
        step tests/failover/run.sh faults build/release ${COPPICE_SEED:+--seed "$COPPICE_SEED"}
      ;;
    availability:*)
      need build release availability_service && step tests/availability/run.sh build/release "$part"
      ;;
    fuzz) fuzzed ;;
    real-time:*) real_time_round ;;
    delays) delayed_threads ;;
  esac
}

record_parts() {  # record_parts PART...
  local part
  for part; do recorded "$part" phase "$part" run_part "$part"; done
}
# Parts that compile run beside those that mostly wait, with the lowest priority. The other parts
# need the cores themselves, so the builds of the waiting parts come before, and the rest after.
record_overlapping() {  # record_overlapping PART...
  local part builds=() compiling=() waiting=() rest=()
  for part; do
    case $part in
      release:build | release:asan-build) builds+=("$part") ;;
      release:package | release:consumers | release:tsan-build) compiling+=("$part") ;;
      # In the background, sudo could not ask for a password.
      release:container) if [ "$(id -u)" -eq 0 ]; then compiling+=("$part"); else rest+=("$part"); fi ;;
      release:faults | release:servers | release:asan-processes) waiting+=("$part") ;;
      *) rest+=("$part") ;;
    esac
  done
  if [ ${#compiling[@]} -eq 0 ] || [ ${#waiting[@]} -eq 0 ] || ! create_memory_tree; then
    record_parts "$@"
    return
  fi
  # Now, because apt refuses to run twice at a time.
  [[ " ${compiling[*]} " != *' release:container '* ]] || need cmake/packages.sh systems
  record_parts "${builds[@]}"
  start compiling when_idle all_pass record_parts "${compiling[@]}"
  record_parts "${waiting[@]}"
  phase "the rest of the parts that compile" collect compiling
  record_parts "${rest[@]}"
}
# Seeds only compute, so they use the cores while the other parts wait.
run_parts() {  # run_parts PART...
  local part seeds=() others=() other_caf_root=${CAF_ROOT:-}
  # Beside the part `caf`, all others build with the default CAF.
  [[ " $* " != *' caf '* ]] || unset CAF_ROOT
  for part; do
    if [[ $part =~ ^(release:)?seeds$ ]]; then seeds+=("$part"); else others+=("$part"); fi
  done
  [ ${#seeds[@]} -eq 0 ] || build_simulator
  if [ ${#seeds[@]} -eq 0 ] || [ ${#others[@]} -eq 0 ]; then
    record_overlapping "${seeds[@]}" "${others[@]}"
    return
  fi
  start seeds when_idle all_pass record_parts "${seeds[@]}"
  record_overlapping "${others[@]}"
  phase "the rest of the seeds" collect seeds
}
