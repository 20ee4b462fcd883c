#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# new_code.sh refuses what clang-tidy finds in new lines, committed or not, and in no old one.
# compile_alone.py refuses a changed source that does not compile by itself.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/tests/layout" "$root/build" && cd "$root" || exit 1
mkdir cmake && cp "$here"/../../cmake/{cached_compiler,fast_allocator}.sh cmake/ &&
  cp "$here"/{new_code.sh,tidy_lines.py,compile_alone.py} tests/layout/ &&
  cp "$here/../../.clang-tidy" . || exit 1
echo build >.gitignore
failed=0

commit() {
  git add -A && GIT_COMMITTER_DATE=$1 git -c user.name=test -c user.email=test@test.invalid \
    commit -qm "$1" || exit 1
}
check() {  # check EXPECTED WHAT: EXPECTED is `clean`, or a pattern in the output of a failure
  : >build/runs
  output=$(tests/layout/new_code.sh build 2>&1)
  status=$?
  also "$@"
}
also() {  # also EXPECTED WHAT: a further expectation of the latest check
  if [ "$status" = 0 ]; then
    [ "$1" = clean ] && return
  else
    [ "$1" != clean ] && grep -q "$1" <<<"$output" && return
  fi
  printf '%s: expected %s\n%s\n' "$2" "$1" "$output"
  failed=1
}
runs() {  # runs COUNT WHAT: the latest check started clang-tidy COUNT times
  [ "$(wc -l <build/runs)" = "$1" ] && return
  printf '%s: expected %s runs of clang-tidy\n%s\n' "$2" "$1" "$(cat build/runs)"
  failed=1
}
alone() {  # alone EXPECTED WHAT: like `check`, for the compilation of each changed source
  output=$(tests/layout/new_code.sh --list | tests/layout/compile_alone.py build 2>&1)
  status=$?
  also "$@"
}
discard() { git reset -q --hard && git clean -qfd; }

unset COPPICE_LINT_BASE
cat >build/clang-tidy-22 <<END
#!/bin/bash
echo "\${*: -1}" >>"$root/build/runs"
[ -z "\${CRASH:-}" ] || kill -KILL \$\$
exec "$(command -v clang-tidy-22)" "\$@"
END
chmod +x build/clang-tidy-22
PATH=$root/build:$PATH
for source in old.cpp a.cpp lib/{b,c}.cpp tests/{a,b,c}_test.cpp larger_{1..35}.cpp new.cpp; do
  printf '{"directory":"%s","file":"%s","command":"c++ -std=c++23 -Wall -Wshadow -Werror -o build/x.o -c %s"}\n' \
    "$root" "$root/$source" "$root/$source"
done | paste -sd , | sed 's/.*/[&]/' >build/compile_commands.json
git init -q .
echo 'int* written_long_ago() { return 0; }' >old.cpp
commit 2001-01-01T00:00:00Z
first=$(git rev-parse HEAD)
check 'old.cpp:1:.*nullptr' "all code in the first commit is new"
echo text >notes
commit 2001-02-01T00:00:00Z
check clean "no code is new"
echo 'int* older() { return nullptr; }' >>old.cpp
check clean "a new line is right, an old one wrong"
echo 'int* fresh() { return 0; }' >new.cpp
check 'new.cpp:1:.*nullptr' "an untracked file is wrong"
discard

echo 'inline int* fresh() { return 0; }' >old.hpp
check 'old.hpp:1:.*nullptr' "a header that no source includes is wrong"
echo 'int changed();' >>old.cpp
check 'old.hpp:1:.*nullptr' "the source of the same name does not include it"
echo '#include "old.hpp"' >>old.cpp
check 'old.hpp:1:.*nullptr' "the source of the same name includes it"
discard
echo '#include "missing.hpp"' >new.cpp
check 'file not found' "a file does not compile"
discard

printf '#include <cstddef>\nstd::size_t size();\n' >new.cpp
alone clean "a new source has its include"
sed -i 1d new.cpp
alone 'new.cpp:1:.*error' "a new source lacks an include"
discard

printf '// A comment.\nint* fresh() { return 0; }  // Another.\n' >>old.cpp
check 'old.cpp:3:.*nullptr' "a line between comments is wrong"
discard

mv old.cpp moved.cpp
check clean "a file is renamed"
echo 'int remains();' >old.cpp
check clean "a function is moved to another file"
echo 'int* fresh() { return 0; }' >>moved.cpp
check 'moved.cpp:2:.*nullptr' "a line after a moved function is wrong"
discard

# Batches.
mkdir lib
printf 'int in_a();\nint also_in_a();' >a.cpp
printf '#include "outer.hpp"\nnamespace unused = outer;\nint* in_b() { return 0; }\n' >lib/b.cpp
printf '#if 1\n#if 1\n#endif\n#endif\n' >lib/c.cpp
printf '#include "inner.hpp"\nnamespace outer {}\n' >lib/outer.hpp
printf '\ninline int* inner() { return 0; }\n' >lib/inner.hpp
printf 'inline int* first() { return 0; }\n' >first.hpp
printf '\nint defined() { return 1; }\n' >lib/second.hpp
check '/lib/b.cpp:3:22:.*nullptr' "a source in a batch is wrong"
also '/lib/b.cpp:2:.*misc-unused-alias-decls' "a check for the main file only, in a batch"
also '/lib/c.cpp:2:.*redundant-preprocessor' "a preprocessor check for the main file only"
also '/lib/c.cpp:1:.*note' "the note of a finding in a batch"
also '/lib/inner.hpp:2:.*nullptr' "a header is included indirectly"
also '/first.hpp:1:.*nullptr' "the first header of a batch is wrong"
also '/lib/second.hpp:2:.*definitions-in-headers' "the second header of a batch is wrong"
runs 2 "one batch of sources and one of headers"
discard

mkdir lib
printf '#pragma once\nnamespace n { int f(); }\n' >n.hpp
printf '#include "n.hpp"\nusing n::f;\n' >a.cpp
printf '#include "../n.hpp"\n#include "alias.hpp"\nusing n::f;\nint g() { return f(); }\n' >lib/b.cpp
printf 'namespace k {}\nnamespace alias = k;\n' >lib/alias.hpp
check '/a.cpp:2:.*misc-unused-using-decls' "only another source uses the name"
also '/lib/alias.hpp:2:.*misc-unused-alias-decls' "an included header has an unused alias"
echo 'const int unused = 1;' >lib/c.cpp
check '/lib/c.cpp:1:.*unused-const-variable' "a compiler warning for the main file only"
discard

echo 'int* same() { return nullptr; }' | tee a.cpp >>old.cpp
check clean "two sources define the same name"
echo 'int* fresh() { return 0; }' >>a.cpp
check '/a.cpp:2:.*nullptr' "a source is wrong in a batch that does not compile"
discard
echo 'int name;' >a.cpp
echo 'int shadows(int name) { return name; }' >>old.cpp
check clean "a parameter has the name of a variable in another source"
runs 1 "shadowing between sources does not split a batch"
echo 'int shadows_too(int name) { return name; }' >>a.cpp
check '/a.cpp:2:.*shadow' "a parameter has the name of a variable in the same source"
discard
echo 'int declared_twice();' | tee a.cpp >>old.cpp
check clean "two sources declare the same function, and a batched old line is wrong"
CRASH=1 check 'clang-tidy failed' "clang-tidy crashes"
discard

cp "$here/../.clang-tidy" tests/
printf '#pragma once\nstruct big { big(const big&); int n; };\n' >big.hpp
printf '#include "../big.hpp"\nint same(big b) { return b.n; }\n' >tests/a_test.cpp
cp tests/a_test.cpp tests/b_test.cpp
printf 'namespace tools { int one(); }\n' >tests/tools.hpp
printf '#include "tools.hpp"\nnamespace tools { int two() { return one(); } }\n' >tests/c_test.cpp
check clean "batched tests define the same name, reopen a namespace and may copy"
runs 2 "one batch of tests, and a header with another configuration"
echo 'int* fresh() { return 0; }' >>tests/b_test.cpp
echo 'inline int copies(big b) { return b.n; }' >>big.hpp
check '/tests/b_test.cpp:3:.*nullptr' "a test in a batch is wrong"
also '/big.hpp:3:.*performance' "only tests include a header that may not copy"
discard

for i in {1..35}; do printf 'int one_%s();\nint two_%s();\n' "$i" "$i" >"larger_$i.cpp"; done
echo 'int* fresh() { return 0; }' >new.cpp
check 'new.cpp:1:.*nullptr' "the smallest of many changes is wrong"
runs 2 "36 sources"
rm larger_*.cpp

commit 2001-03-01T00:00:00Z
echo text >>notes
commit 2001-01-15T00:00:00Z
echo text >>notes
commit 2001-03-01T03:30:00Z
check 'new.cpp:1:.*nullptr' "the first commit of a series is wrong, and dates are out of order"
echo text >>notes
commit 2001-04-01T00:00:00Z
check clean "only an earlier series is wrong"
COPPICE_LINT_BASE=$first check 'new.cpp:1:.*nullptr' "an explicit base includes that series"
COPPICE_LINT_BASE=unknown check 'is not a commit' "the explicit base does not exist"

listed() {  # listed FILES WHAT: the sources that are compiled by themselves
  output=$(tests/layout/new_code.sh --list 2>&1)
  discard
  [ "$output" = "$1" ] && return
  printf '%s: expected "%s" in the list\n%s\n' "$2" "$1" "$output"
  failed=1
}
mkdir -p lib && echo 'int in_header();' >lib/a.hpp
printf '#include <x/lib/a.hpp>\n#include <x/lib/b.hpp>\n// One.\nconst char* text = "// one";\n' >a.cpp
seq -f 'int function_%g();' 9 >>a.cpp
commit 2001-05-01T00:00:00Z
mv a.cpp moved.cpp
listed '' "a source is moved"
sed -i 's,// One.,/// Two.\n/// Three.,' a.cpp
listed '' "a comment changes"
other_folder='1d; s,b.hpp>,&\n#include <x/lib/z/a.hpp>,'
mkdir lib/z && mv lib/a.hpp lib/z && sed -i "$other_folder" a.cpp
listed '' "an included header moves"
sed -i "$other_folder" a.cpp
listed a.cpp "another header of the same name is included"
sed -i '1d; $a #include <x/lib/a.hpp>' a.cpp
listed a.cpp "an include moves behind the code"
sed -i 1d a.cpp
CXX=false listed a.cpp "an include is removed"
sed -i '1i #include <x/c.hpp>' a.cpp
listed a.cpp "an include is added"
sed 's,// one,// two,' a.cpp >moved.cpp && rm a.cpp
listed moved.cpp "a moved source changes in a string"
exit $failed
