# SPDX-License-Identifier: BSD-3-Clause
# Three servers of etcd or RabbitMQ, one of PostgreSQL, or a mock of Kafka, on free ports of this
# machine: sourced by hall.sh. COPPICE_SERVERS says which of them a cluster is to use.
#
# `start_servers` leaves what the cluster's file has to say of them in $served, `kill_server KIND`
# kills one after the other, each back after a few seconds, and `stop_servers` ends all.

served=''
declare -A server_command=() server_process=()
killed=0

server_root() {  # server_root PROGRAM PACKAGE
  "$here/../../cmake/unpacked.sh" "$build/servers" "$1" "$2"
}
start_server() {  # start_server KIND NUMBER
  bash -c "${server_command[$1$2]}" >>"$folder/$1$2.log" 2>&1 </dev/null &
  server_process[$1$2]=$!
}

start_etcd() {
  local root number all='' clients=() peers=()
  root=$(server_root /usr/bin/etcd etcd-server) || return
  for number in 0 1 2; do
    free_port && clients+=("$port") && free_port && peers+=("$port")
    all+=${all:+,}n$number=http://127.0.0.1:$port
  done
  for number in 0 1 2; do
    server_command[etcd$number]="exec $root/usr/bin/etcd --name n$number --data-dir $folder/n$number \
      --listen-client-urls http://127.0.0.1:${clients[number]} \
      --advertise-client-urls http://127.0.0.1:${clients[number]} \
      --listen-peer-urls http://127.0.0.1:${peers[number]} \
      --initial-advertise-peer-urls http://127.0.0.1:${peers[number]} --initial-cluster $all \
      --heartbeat-interval 50 --election-timeout 500"
    start_server etcd $number
  done
  until_so curl -sf "http://127.0.0.1:${clients[0]}/health" || return
  served+=$(printf '\n[store]\nurl = "etcd://127.0.0.1:%s,127.0.0.1:%s,127.0.0.1:%s"\n' "${clients[@]}")
}

# `coppice up` starts these members itself.
use_replicas() {
  local root
  root=$(server_root /usr/bin/etcd etcd-server) && free_ports 6 || return
  PATH=$PATH:$root/usr/bin
  served+=$(printf '\n[store]\nreplicas = 3\nport = %s\n' "$port")
}

start_rabbitmq() {  # start_rabbitmq QUEUE
  local root number names epmd ports=() nodes=''
  root=$(server_root /usr/lib/rabbitmq/bin/rabbitmq-server rabbitmq-server) || return
  # An Erlang that is not installed has to be told where it is; one that is, where its further parts are.
  [ ! -d "$root/usr/lib/erlang/bin" ] || [ -z "$root" ] || sed -i "s:\(=.\{0,1\}\)/usr/lib/erlang:\1$root/usr/lib/erlang:" \
    "$root/usr/lib/erlang/bin/erl" "$root/usr/lib/erlang/bin/start"
  echo coppice >.erlang.cookie && chmod 400 .erlang.cookie && echo '[].' >plugins
  free_port && epmd=$port
  for number in 0 1 2; do
    nodes+="cluster_formation.classic_config.nodes.$((number + 1)) = r$number@localhost"$'\n'
  done
  names="HOME=$folder PATH=$root/usr/bin:$PATH LD_LIBRARY_PATH=$root/libraries \
    ERL_LIBS=$root/usr/lib/erlang/lib ERL_EPMD_PORT=$epmd \
    ERL_EPMD_ADDRESS=127.0.0.1 ERL_CRASH_DUMP_BYTES=0"
  server_command[names0]="exec env $names epmd -address 127.0.0.1 -port $epmd"
  start_server names 0
  # Else a server starts one of its own, which stays.
  until_so bash -c "exec 3<>/dev/tcp/127.0.0.1/$epmd" || return
  for number in 0 1 2; do
    free_port && ports+=("$port") && free_port
    printf 'cluster_formation.peer_discovery_backend = classic_config\n%sdisk_free_limit.absolute = 50MB\n' \
      "$nodes" >r$number.conf
    server_command[rabbitmq$number]="exec env $names RABBITMQ_NODENAME=r$number@localhost \
      RABBITMQ_NODE_IP_ADDRESS=127.0.0.1 RABBITMQ_NODE_PORT=${ports[number]} \
      RABBITMQ_DIST_PORT=$port RABBITMQ_MNESIA_BASE=$folder/r$number \
      RABBITMQ_LOG_BASE=$folder/r$number-log RABBITMQ_PID_FILE=$folder/r$number.pid \
      RABBITMQ_CONFIG_FILE=$folder/r$number.conf RABBITMQ_ENABLED_PLUGINS_FILE=$folder/plugins \
      RABBITMQ_CONF_ENV_FILE=/dev/null \
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1:1 +sbwt none -kernel inet_dist_use_interface {127,0,0,1}' \
      $root/usr/lib/rabbitmq/bin/rabbitmq-server"
    start_server rabbitmq $number
    # Two that begin at the same time do not find each other, and are two clusters.
    until_so grep -q 'Server startup complete' "r$number-log/r$number@localhost.log" || return
    [ $number = 0 ] || until_so grep -q "node r$number@localhost up" r0-log/r0@localhost.log || return
  done
  served+=$(printf '\n[[queue]]\nname = "%s"\nurl = "amqp://127.0.0.1:%s,127.0.0.1:%s,127.0.0.1:%s"\n' \
    "$1" "${ports[@]}")
}

# Leaves its URL in $STORE, and its programs in PATH.
start_postgresql() {
  local root as_user=()
  root=$(server_root '/usr/lib/postgresql/*/bin/postgres' postgresql) || return
  PATH=$(dirname "$(find "$root"/usr/lib/postgresql/*/bin/postgres | tail -n 1)"):$PATH
  [ -z "$root" ] || export LD_LIBRARY_PATH=$root/libraries
  [ "$(id -u)" -ne 0 ] || as_user=(unshare --map-user=1000)  # it refuses to run as root
  "${as_user[@]}" initdb -D data -A trust -U shop >initdb.log || return
  free_port
  server_command[postgresql0]="exec ${as_user[*]} postgres -D data -p $port -c listen_addresses=127.0.0.1 \
    -c unix_socket_directories=$folder"
  start_server postgresql 0
  until_so pg_isready -h 127.0.0.1 -p "$port" || return
  export STORE=postgresql://shop@127.0.0.1:$port/postgres
  served+=$(printf '\n[store]\nurl = "%s"\n' "$STORE")
}

# Sends a command to the mock cluster, and waits for its answer; see tests/kafka/mock_cluster.cpp.
tell_kafka_mock() {
  local answer=$(($(wc -l <"$folder/kafka0.log") + 1))
  echo "$*" 1<>"$folder/kafka.in"
  until_so awk "END { exit NR < $answer }" "$folder/kafka0.log" &&
    [ "$(sed -n "${answer}p" "$folder/kafka0.log")" = ok ]
}

# Starts librdkafka's mock of three brokers, and leaves its URL in $KAFKA.
start_kafka_mock() {  # start_kafka_mock TOPIC
  local mock=$build/tests/kafka/kafka_mock
  [ -x "$mock" ] || { echo "$mock is missing: build the target kafka_mock"; return 1; }
  mkfifo "$folder/kafka.in" || return
  server_command[kafka0]="exec '$mock' 3 <>'$folder/kafka.in' 2>'$folder/kafka.err'"
  start_server kafka 0
  until_so grep -q '^127\.0\.0\.1:' "$folder/kafka0.log" || return
  export KAFKA
  KAFKA=kafka://$(head -n 1 "$folder/kafka0.log")
  tell_kafka_mock topic "$1" 6
}

# Uses the cluster in KAFKA_BOOTSTRAP, where the topic must exist, or else the mock.
start_kafka() {  # start_kafka QUEUE
  local topic=${KAFKA_TOPIC:-coppice-demo} tuning=''
  if [ -n "${KAFKA_BOOTSTRAP:-}" ]; then
    KAFKA=kafka://$KAFKA_BOOTSTRAP
    echo "The queue is on Kafka at $KAFKA_BOOTSTRAP. The topic $topic (KAFKA_TOPIC) must exist there."
  else
    start_kafka_mock "$topic" || return
    echo "The queue is on librdkafka's MOCK cluster, which is not Kafka: it keeps records in memory and"
    echo "replicates nothing. Set KAFKA_BOOTSTRAP=host:port to use a real cluster."
    # Each rebalance of the mock takes nearly a session timeout.
    tuning='properties = ["session.timeout.ms=3000"]'
  fi
  served+=$(printf '\n[[queue]]\nname = "%s"\nurl = "%s"\ntopic = "%s"\ngroup = "%s"\n%s\n' \
    "$1" "$KAFKA" "$topic" "$topic" "$tuning")
}
interrupt_mock_broker() {
  tell_kafka_mock down 1 && echo "mock broker 1 of 3 is down for 3 s" && sleep 3 && tell_kafka_mock up 1
}

start_servers() {  # start_servers QUEUE
  served=''
  case " ${COPPICE_SERVERS:-} " in *' etcd '*) start_etcd || return ;; esac
  case " ${COPPICE_SERVERS:-} " in *' replicated '*) use_replicas || return ;; esac
  case " ${COPPICE_SERVERS:-} " in *' postgresql '*) start_postgresql || return ;; esac
  # tests/failover/demo.py has started these servers.
  case " ${COPPICE_SERVERS:-} " in *' failover '*) served+=$'\n'$FAILOVER_STORE_TABLE ;; esac
  case " ${COPPICE_SERVERS:-} " in *' rabbitmq '*) start_rabbitmq "$1" || return ;; esac
  case " ${COPPICE_SERVERS:-} " in *' kafka '*) start_kafka "$1" || return ;; esac
}
kill_server() {
  local number=$((killed % 3)) one
  killed=$((killed + 1))
  one=${server_process[$1$number]:-}
  [ -n "$one" ] || return
  [ ! -f r$number.pid ] || [ "$1" != rabbitmq ] || { kill -KILL "$(cat r$number.pid)" && rm r$number.pid; }
  { kill -KILL "$one" && wait "$one"; } 2>/dev/null
  echo "$1 server $((number + 1)) of 3 has been killed"
  sleep 3
  start_server "$1" $number
}
stop_servers() {
  local file
  for file in r?.pid; do [ ! -f "$file" ] || kill -KILL "$(cat "$file")"; done 2>/dev/null
  [ ${#server_process[@]} -gt 0 ] || return 0
  { kill -KILL "${server_process[@]}" && wait "${server_process[@]}"; } 2>/dev/null
  server_process=()
}
