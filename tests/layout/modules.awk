# SPDX-License-Identifier: BSD-3-Clause
# awk -v table=PAGE -f modules.awk SOURCE...: checks each include against the page's table of modules.
# A row names a folder in its first column, and in its last one the folders or headers that the
# module may include besides those of the lower layers.

BEGIN {
  while ((getline row < table) > 0) {
    if (row ~ /^#/) in_section = row == "## Modules"
    if (!in_section || row !~ /^\| `/) continue
    columns = split(row, cell, "|")
    split(cell[2], quoted, "`")
    module = quoted[2]
    allowed[module] = " "
    count = split(cell[columns - 1], quoted, "`")
    for (i = 2; i <= count; i += 2) allowed[module] = allowed[module] quoted[i] " "
  }
}

# The longest folder of the table that holds the path.
function module_of(path,    each, best) {
  for (each in allowed)
    if (index(path, each) == 1 && length(each) > length(best)) best = each
  return best
}

function is_listed(from, name) {
  if (index(allowed[from], " " name " ")) return 1
  return sub(/^runtime\//, "", name) && index(allowed[from], " " name " ")
}

function may_include(from, header,    to) {
  to = module_of(header)
  if (to == from || to == "actors/") return 1
  if (from ~ /^runtime/ && (to ~ /^supervision/ || to == "runtime/base/")) return 1
  # Of the tree itself, only the builder and the base class `in_memory` know groups and guards.
  if (from == "supervision/" && FILENAME !~ /^supervision\/(children|in_memory)\./) return 0
  return is_listed(from, to) || is_listed(from, header)
}

function refuse(why) {
  print FILENAME ":" FNR ": " why "; see the table of modules in " table
  failed = 1
}

# The umbrella header is above the modules.
FILENAME == "runtime/coppice.hpp" {
  if ($0 ~ /^#include <coppice\/.*\/(testing|engines)\//)
    refuse("the umbrella header may not include testing or engine headers")
  next
}

FNR == 1 && module_of(FILENAME) == "" { refuse("this folder is not a module") }

/^[ \t]*#[ \t]*include[ \t]*<coppice\// {
  header = $0
  sub(/^[^<]*<coppice\//, "", header)
  sub(/>.*/, "", header)
  from = module_of(FILENAME)
  if (from != "" && !may_include(from, header)) refuse(from " may not include " header)
}

END { exit failed }
