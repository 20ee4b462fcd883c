# SPDX-License-Identifier: BSD-3-Clause
# Free ports for scripts that start servers: sourced.
#
# A port that is merely unused can be taken before the server binds it. So each script leases blocks
# of 100 ports from 20000 to 31999, below the range of outgoing connections. A lease is a lock on a
# folder, and ends when the script and its children have exited. tests/harness/ports.py and
# tests/support/ports.hpp take the same locks.
#
# All users of a machine share the folders, so TMPDIR does not move them. A lock needs only read
# access, and fs.protected_regular does not apply to folders. An unreadable folder counts as leased,
# because another user has just created it.

last_tried_port=0 last_leased_port=0

lease_ports() {
  local tried first folder lock
  for ((tried = 0; tried < 120; ++tried)); do
    first=$((20000 + ($$ + tried) % 120 * 100))
    folder=/tmp/coppice-ports-$first
    (umask 022 && mkdir -p "$folder") || exit 1
    [ -r "$folder" ] || continue
    exec {lock}<"$folder" || exit 1
    if flock --nonblock $lock; then
      last_tried_port=$((first - 1)) last_leased_port=$((first + 99))
      return
    fi
    exec {lock}<&-
  done
  echo "error: all ports from 20000 to 31999 are leased; end the tests that still run" >&2
  exit 1
}

# in_use PORT: a socket has the port, or had it a moment ago.
in_use() { grep -qi ":$(printf %04X "$1") " /proc/net/tcp /proc/net/tcp6 2>/dev/null; }

# free_ports COUNT: sets $port to the first of COUNT consecutive free ports, at most 100. No later
# call returns any of them.
free_ports() {
  local found=0
  while [ $found -lt "$1" ]; do
    if [ $last_tried_port -eq $last_leased_port ]; then
      lease_ports
      found=0
    fi
    last_tried_port=$((last_tried_port + 1))
    if in_use $last_tried_port; then found=0; else found=$((found + 1)); fi
  done
  port=$((last_tried_port - $1 + 1))
}

free_port() { free_ports 1; }
