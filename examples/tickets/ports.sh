# SPDX-License-Identifier: BSD-3-Clause
# Free ports for scripts that start servers: sourced.

# in_use PORT: somebody has it, or had it a moment ago.
in_use() { grep -qi ":$(printf %04X "$1") " /proc/net/tcp /proc/net/tcp6 2>/dev/null; }

# free_port: leaves in $port one that nobody uses and that it has not given before. Scripts that run
# at the same time begin at ports of their own.
port=$((20000 + $$ % 300 * 40))
free_port() {
  port=$((port < 31999 ? port + 1 : 20000))
  while in_use $port; do port=$((port < 31999 ? port + 1 : 20000)); done
}

# free_ports COUNT: leaves in $port the first of so many consecutive free ones. The caller adds
# COUNT - 1 to $port before it asks for more.
free_ports() {
  local next=0
  while [ $next -lt "$1" ]; do
    [ $next -gt 0 ] || free_port
    if in_use $((port + next)); then next=0; else next=$((next + 1)); fi
  done
}
