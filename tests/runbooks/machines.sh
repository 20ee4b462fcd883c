#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs docs/operating/machines.md as it stands, and then another page on what it has set up. The three
# machines are network namespaces at 10.0.0.1 to 10.0.0.3, each with folders of its own for what is
# installed there. Three commands are played, since there is no systemd and nothing is to be
# installed: apt-get puts this build in place, systemctl starts what the unit files say, as the user
# that they name, and journalctl shows what that has printed.
# Usage: machines.sh PAGE BUILD_DIRECTORY [CUTS]
# With CUTS the machine that has etcd's leader is cut off so often afterwards, while visitors on all
# of them go on: how long they waited, and whether a number that one was told comes twice.
set -u
export LC_ALL=C ASAN_OPTIONS=detect_leaks=0
page=$(realpath "${1:?usage: machines.sh PAGE BUILD_DIRECTORY}")
build=$(cd "${2:?usage: machines.sh PAGE BUILD_DIRECTORY}" && pwd) || exit 2
here=$(cd "$(dirname "$0")" && pwd) cuts=${3:-0}
if [ -z "${IN_NAMESPACES:-}" ]; then
  as_root=()
  [ "$(id -u)" -eq 0 ] || as_root=(sudo)
  from() { "$here/../../cmake/unpacked.sh" "$build/servers" "/usr/bin/$1" "$2"; }
  etcd=$(from etcd etcd-server) && etcdctl=$(from etcdctl etcd-client) || exit 1
  # All processes end with the first one in there.
  exec "${as_root[@]}" env IN_NAMESPACES=1 etcd="$etcd" etcdctl="$etcdctl" \
    unshare --net --mount --pid --fork --kill-child --mount-proc "$here/machines.sh" "$page" "$build" "$cuts"
fi

. "$here/said.sh"
folder=$(mktemp -d) || exit 2
chmod 755 "$folder"
trap 'cd / && umount -l "$folder"/disks/* && rm -rf "$folder"' EXIT
mkdir "$folder/bin" "$folder/all"
declare -A process_of
mount --make-rprivate / && mkdir -p /run/netns && mount -t tmpfs none /run/netns || exit 2
ip link add between type bridge && ip link set between up || exit 2

cat >"$folder/bin/apt-get" <<END
#!/bin/bash
set -e
mkdir -p /usr/local/units
for package in "\${@:3}"; do
  case \$package in
    ./coppice-runtime_*.deb)
      [ -f "\$package" ]
      install -m 755 "$build/runtime/coppice" /usr/local/bin/
      cp "$here"/../../cmake/systemd/* /usr/local/units/
      ;;
    etcd-server)
      install -m 755 "$etcd/usr/bin/etcd" /usr/local/bin/
      [ ! -f "$etcd/usr/bin/etcdutl" ] || install -m 755 "$etcd/usr/bin/etcdutl" /usr/local/bin/
      unit="$etcd/usr/lib/systemd/system/etcd.service"
      [ -f "\$unit" ] || unit="$etcd/lib/systemd/system/etcd.service"
      sed 's:/usr/bin/etcd:/usr/local/bin/etcd:' "\$unit" >/usr/local/units/etcd.service
      id etcd >/dev/null 2>&1 || useradd --system etcd
      ;;
    etcd-client) install -m 755 "$etcdctl/usr/bin/etcdctl" /usr/local/bin/ ;;
    *) exit 1 ;;
  esac
done
END
cat >"$folder/bin/systemctl" <<'END'
#!/bin/bash
verb=$1 unit=${!#} instance=''
[ "$*" != 'enable systemd-time-wait-sync' ] || exit 0  # it only affects the next boot
[[ $unit != *@* ]] || { instance=${unit#*@} unit=${unit%@*}@; }
file=/usr/local/units/$unit.service runs=/var/lib/$unit$instance.pid
if [ "$verb" != start ] && [ -f "$runs" ]; then
  kill "$(cat "$runs")" 2>/dev/null
  for _ in {1..100}; do kill -0 "$(cat "$runs")" 2>/dev/null && sleep 0.1 || break; done
  kill -KILL "$(cat "$runs")" 2>/dev/null  # as systemd does, after a longer time
fi
[ "$verb" != stop ] || exit 0
! kill -0 "$(cat "$runs" 2>/dev/null)" 2>/dev/null || exit 0  # it runs
of() { sed -n "s/^$1=//p" "$file" | tail -n 1 | sed "s/%i/$instance/g"; }
user=$(of User) state=$(of StateDirectory)
state=/var/lib/${state:-$user}
install -d -o "$user" "$state"
cd "$state" || exit 1
set -a
# shellcheck disable=SC1090 # both as systemd reads them
. <(sed -n 's/^Environment=\([A-Z_]*=\)\(.*\)$/\1"\2"/p' "$file")
# shellcheck disable=SC1090
[ ! -f "/etc/default/$unit" ] || . "/etc/default/$unit"
set +a
eval "set -- $(of ExecStart)"
setsid setpriv --reuid "$user" --regid "$user" --init-groups "$@" \
  >>"/var/lib/$unit$instance.log" 2>&1 </dev/null &
echo $! >"$runs"
END
cat >"$folder/bin/scp" <<END
#!/bin/bash
where=\${2%%:*}  # a machine's address; its processes are in a file
mkdir -p "$folder/sent" && cp "\$1" "$folder/sent/copy" &&
  nsenter --mount="/proc/\$(cat "$folder/process-\${where##*.}")/ns/mnt" cp "$folder/sent/copy" "\${2#*:}\${1##*/}"
END
cat >"$folder/bin/journalctl" <<'END'
#!/bin/bash
[ "$1 $3" = "-u -n" ] && tail -n "$4" "/var/lib/$2.log"
END
chmod +x "$folder/bin"/*

# on MACHINE COMMAND...: there.
on() {
  local machine=$1
  shift
  nsenter --net="/run/netns/$machine" --mount="/proc/${process_of[$machine]}/ns/mnt" \
    env -C "$PWD" PATH="$folder/bin:/usr/local/bin:$PATH" "$@"
}
end_machine() {
  kill "${process_of[$1]}" && ip netns pids "$1" | xargs -r kill -9
  ip netns del "$1" && umount -l "$folder/disks/$1"
  until ! ip link show "to-$1" >/dev/null 2>&1; do sleep 0.1; done
}
make_machine() {  # make_machine NAME NUMBER
  local disk=$folder/disks/$1
  ip netns add "$1" && ip link add "to-$1" type veth peer name eth0 netns "$1" || return
  ip link set "to-$1" master between up
  ip -n "$1" link set lo up && ip -n "$1" link set eth0 up && ip -n "$1" addr add "10.0.0.$2/24" dev eth0
  mkdir -p "$disk" && mount -t tmpfs -o size=1g none "$disk" || return
  mkdir "$disk"/{etc,local,lib} "$disk"/work-{etc,local,lib}
  # A mount namespace lives as long as a process in it.
  unshare --mount bash -c '
    mount --make-rprivate /
    for part in etc:/etc local:/usr/local lib:/var/lib; do
      mount -t overlay none "${part#*:}" \
        -o "lowerdir=${part#*:},upperdir=$0/${part%%:*},workdir=$0/work-${part%%:*}" || exit 1
    done
    touch "$0/ready"
    exec sleep infinity' "$disk" &
  process_of[$1]=$!
  echo $! >"$folder/process-$2"
  for _ in {1..100}; do
    [ ! -e "$disk/ready" ] || return 0
    sleep 0.1
  done
  return 1
}

number=0
for machine in alpha beta gamma; do
  number=$((number + 1))
  make_machine $machine $number || { echo "no machine $machine"; exit 2; }
done

# A page: its blocks by what they are, in the sections that they stand in. A comment before a block
# says on which machines it is run, or what has become of one.
bad=0 commands=0 section='' kind='' block='' machines=() set_up=''
declare -A number_of=([alpha]=1 [beta]=2 [gamma]=3)
export PATH=$build/runtime:$PATH
program=$build/examples/hits/hits
if [ "$cuts" -gt 0 ]; then
  program=$folder/hits
  cp "$build/tests/machine_visits" "$program"
fi
script_on() {  # script_on MACHINE SCRIPT
  commands=$((commands + 1))
  (cd "$folder/$1" && on "$1" bash -e -c "$2") && return
  echo "FAILED  $section, on $1"
  bad=1
}
first_line() { echo "me=$1 here=10.0.0.${number_of[$1]} state=${2:-new}"; }
run_block() {
  local machine
  case $section:$kind in
    'Preparing the files:toml')
      printf '%s' "$block" >cluster.toml
      [ "$cuts" -eq 0 ] || printf '[liveness]\n%s_ms = %s\n%s_ms = %s\n%s_ms = %s\n' heartbeat 100 \
        suspect_after 500 unreachable_after 1000 >>cluster.toml
      ;;
    'On each machine:sh')
      set_up=${block#*$'\n'}
      for machine in alpha beta gamma; do
        mkdir "../$machine"
        touch "../$machine/coppice-runtime_0_amd64.deb"
        cp cluster.toml certificates/ca.crt "certificates/$machine".* "$program" "../$machine/"
        script_on $machine "$(first_line $machine)"$'\n'"$set_up"
      done
      ;;
    *:sh)
      if [[ $block == *'<<'* ]] || [ ${#machines[@]} -gt 1 ]; then
        for machine in "${machines[@]}"; do script_on "$machine" "$block"; done
      else
        [ ${#machines[@]} -eq 0 ] || within=(on "${machines[0]}")
        run_lines
      fi
      ;;
  esac
}
run_lines() {
  local line command='' expected=()
  while IFS= read -r line; do
    if [[ $line == '#> '* ]]; then
      expected+=("$(as_pattern "${line#'#> '}")")
      continue
    fi
    [ -z "$command" ] || try "$command" "${expected[@]}"
    command=$line expected=()
  done <<<"$block"
}
run_page() {
  local line machine words
  while IFS= read -r line; do
    read -r -a words <<<"${line//[<>!-]/}"
    case $line in
      '## '*) section=${line#'## '} ;;
      '<!-- on: '*) machines=("${words[@]:1}") ;;
      '<!-- lost: '*) for machine in "${words[@]:1}"; do ip link set "to-$machine" down; done ;;
      '<!-- full: '*)
        # The log is on the same disk, and needs room for the error.
        fallocate --keep-size --length 4M "$folder/disks/${words[1]}/lib/etcd.log" || bad=1
        cat /dev/zero >>"$folder/disks/${words[1]}/lib/hits.copy" 2>/dev/null
        ;;
      '<!-- new: '*)
        machine=${words[1]}
        end_machine "$machine" && make_machine "$machine" "${number_of[$machine]}" || bad=1
        script_on "$machine" "$(first_line "$machine" existing)"$'\n'"$set_up"
        ;;
      '```') run_block; kind='' ;;
      '```'*) kind=${line#'```'} block='' ;;
      *) [ -z "$kind" ] || block+=$line$'\n' ;;
    esac
  done <"$1"
}
cd "$folder/all" || exit 2
run_page "$here/../../docs/operating/machines.md"
if [ "$(basename "$page")" != machines.md ]; then
  ip link set to-gamma up
  run_page "$page"
fi

# ---- machines that are cut off -------------------------------------------------------------------
leader() {  # prints the machine whose etcd leads
  local machine number=0 said
  for machine in alpha beta gamma; do
    number=$((number + 1))
    said=$(on $machine curl -s -m 2 --cacert /etc/coppice/ca.crt --cert "/etc/coppice/$machine.crt" \
      --key "/etc/coppice/$machine.key" -d '{}' "https://10.0.0.$number:2379/v3/maintenance/status")
    [[ $said =~ \"member_id\":\"([0-9]+)\" ]] && [[ $said == *"\"leader\":\"${BASH_REMATCH[1]}\""* ]] &&
      echo $machine && return
  done
}
journals() { cat "$folder"/disks/*/lib/coppice@*.log; }
if [ "$cuts" -gt 0 ] && [ $bad -eq 0 ]; then
  ip link set to-gamma up
  sleep 5
  for ((cut = 1; cut <= cuts; ++cut)); do
    machine=$(leader)
    for other in alpha beta gamma; do
      wc -l <"$folder/disks/$other/lib/coppice@$other.log" >"$folder/$other.before"
    done
    ip link set "to-$machine" down
    sleep 8
    for other in alpha beta gamma; do
      [ $other = "$machine" ] ||
        tail -n "+$(cat "$folder/$other.before")" "$folder/disks/$other/lib/coppice@$other.log"
    done | awk -v who="$machine" '$4 == "took" && $5 > most { most = $5 } END { print who, most }'
    ip link set "to-$machine" up
    sleep 6
  done | tee "$folder/waits"
  sort -n -k 2 "$folder/waits" | awk '{ all[NR] = $2 } END {
    printf "the next answer came after %d ms (median of %d), %d at worst\n", all[int((NR + 1) / 2)], NR, all[NR] }'
  doubled=$(journals | awk '$4 == "took" { print $3, $8 }' | sort | uniq -d | wc -l)
  echo "$(journals | grep -c ' took ') numbers told, $doubled twice"
  [ "$doubled" -eq 0 ] || bad=1
fi
echo "$commands commands"
[ $commands -ge 10 ] || { echo "that is too few: has the page other headings?"; bad=1; }
if [ $bad -ne 0 ]; then
  for machine in alpha beta gamma; do
    echo "== $machine"
    tail -n 8 "$folder/disks/$machine"/lib/*.log | cut -c1-300
  done
fi
exit $bad
