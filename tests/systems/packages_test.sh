#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# cmake/packages.sh installs what is missing, by the name that the system at hand has for it. Here
# apt is played: known and installed are lists of packages.
set -u
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir "$scratch/bin" "$scratch/cmake"
cp "$(dirname "$0")/../../cmake/packages.sh" "$scratch/cmake/"
cat >"$scratch/cmake/packages.txt" <<'END'
# a comment
[build]
g++
boost1.81 | boost | boost-all

[test]
curl
END
cat >"$scratch/bin/apt-cache" <<'END'
#!/bin/bash
shift
for package in "$@"; do
  [[ " $known $installed " == *" $package "* ]] || continue
  [[ " $installed " == *" $package "* ]] && here=1.0 || here='(none)'
  printf '%s:\n  Installed: %s\n  Candidate: 1.0\n  Version table:\n     1.0 500\n' "$package" "$here"
done
END
cat >"$scratch/bin/apt-get" <<'END'
#!/bin/bash
all=$*
[[ $all != *install* ]] || echo "${all##*--no-remove }" >"$asked"
END
printf '#!/bin/bash\nexec "$@"\n' >"$scratch/bin/sudo"
chmod +x "$scratch/bin"/*
export PATH=$scratch/bin:$PATH known installed asked=$scratch/asked
failed=0

# check CODE ASKED-OF-APT SECTION...
check() {
  local code=$1 wanted=$2 output
  shift 2
  rm -f "$asked"
  output=$("$scratch/cmake/packages.sh" "$@")
  [ $? = "$code" ] && [ "$(cat "$asked" 2>/dev/null)" = "$wanted" ] && return
  printf 'known: %s; installed: %s; %s asks for: %s\n%s\n' "$known" "$installed" "$*" \
    "$(cat "$asked" 2>/dev/null)" "$output"
  failed=1
}

known='g++ boost1.81 boost curl' installed=''
check 0 'g++ boost1.81 curl' build test
check 0 'curl' test
installed='g++ boost'  # an older one, beside which the right one is to be had
check 0 'boost1.81' build
known='g++ boost curl' installed='g++ boost'
check 0 '' build
installed='g++'
check 0 'boost' build
known='g++ curl'
check 1 '' build
check 2 '' nothing

# Without apt, the missing programs are named, and no others.
mkdir "$scratch/no-apt"
ln -s "$(command -v awk)" "$(command -v dirname)" "$scratch/no-apt/"
ln -s "$scratch/bin/sudo" "$scratch/no-apt/c++"
without_apt() { CXX='' PATH=$scratch/no-apt "$scratch/cmake/packages.sh" "$@"; }
without_apt build || failed=1
if output=$(without_apt build test) || [[ $output != *curl*container* || $output == *++* ]]; then
  echo "without apt and curl: $output"
  failed=1
fi
exit $failed
