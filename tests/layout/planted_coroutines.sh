#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# coroutine_rules.sh accepts each allowed form and refuses each other one.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir "$root/actors"
failed=0

check() {
  local expected=$1 line=$2
  printf '%s\n' "$line" >"$root/actors/planted.cpp"
  "$here/../../cmake/coroutine_rules.sh" "${@:3}" "$root" >/dev/null
  [ $? = "$expected" ] && return
  printf 'expected %s: %s %s\n' "$expected" "$line" "${*:3}"
  failed=1
}

check 0 '  co_await x;'
check 0 '  auto y = co_await x;'
check 0 '  const auto y = co_await x;'
check 0 '  std::optional<int> y = co_await x;'
check 0 '  y = co_await x;'
check 0 '  sum += co_await x;'
check 0 '  if (auto y = co_await x; y && y->left > 0) {'
check 0 '  // switch (co_await x) is wrong'
check 0 '  say("co_await f(x)");'
check 0 'task<int> two() { auto p = pause(1s); co_await p; co_return 2; }'
check 0 '  for (int i = 0; i < 3; ++i) { co_await x; }'
check 0 '  try { co_await x;'
check 0 '  if (later) co_await x;'
check 1 '  if (co_await y) co_await x;'
check 1 '  switch (co_await x) {'
check 1 '  for (; co_await x;) {'
check 1 '  line l{co_await x}; co_await y;'
check 1 '  co_await ask(to, reserve{sku, 1}, 1s);'
check 1 '  auto y = co_await ask(to, e, 1s);'
check 1 '  reserve r{sku, co_await x};'
check 1 '  f(co_await x);'
check 1 '  if (co_await x) {'
check 1 '  while (co_await x) {'
check 1 '  auto y = (co_await x).value();'
check 1 '  co_return co_await x;'
check 1 '  auto y = co_await x + co_await z;'

asio='  co_await socket.async_read(in, asio::use_awaitable);'
line='// coppice: allow-co-await'
file='// coppice: allow-co-await-in-file'
check 1 "$asio"
check 0 "$asio  $line"
check 0 "$asio  $line (Asio)"
check 0 "  $line"$'\n'"$asio"
check 1 "  $line"$'\n'"$asio"$'\n'"$asio"
check 1 "$asio  $line"$'\n'"$asio"
check 1 "$asio"$'\n'"$line"
check 1 "  f(\"$line\", co_await x);"
check 1 "$asio  $line-in-files"
check 0 "$file"$'\n\n'"$asio"$'\n'"$asio"
check 0 "$asio"$'\n'"$file"
check 1 "say(\"$file\");"$'\n'"$asio"

# by_compiler GCC CODE: the exit code with g++, for code that is not strict and that clang accepts.
by_compiler() {
  check 1 "$2"
  check "$1" "$2" --compiler=GNU-16.2.0
  check 0 "$2" --compiler=Clang-22.1.8
}

by_compiler 0 'task<> f(E&& e) { auto&& y = co_await ask(to, reserve{sku, 1}, 1s); }'
by_compiler 0 '{ if (auto y = co_await f(); y && y->left) co_return co_await g(); }'
by_compiler 0 '{ if (a || b) co_await f(); while (co_await x) {} }'
by_compiler 0 '{ switch (co_await x) { case 1: f(all[co_await y]); } }'
by_compiler 0 'script s{a ? b : c, []() -> task<> { co_await f(); }};'
by_compiler 0 "co_await f('?', '\"', \"||\" /* why? */);  // a && b"
by_compiler 0 $'#if A && B\nco_await f();\n#endif'
by_compiler 1 'reserve r{sku, co_await x};'
by_compiler 1 $'send(to, {\n  .sku = sku,\n  .n = f(co_await x),\n});'
by_compiler 1 'line l{text, co_await x, [] { f(); }};'
by_compiler 1 'auto f = [text, n = co_await x] { g(); };'
by_compiler 1 $'co_await ask(to,\n  reserve{p ? p->sku() : none}, 1s);'
by_compiler 1 'for (const auto& x : f(co_await a)) g(x);'
by_compiler 0 'for (std::size_t i = co_await f(); i < 3; ++i) g(i);'
by_compiler 0 'for (int x : all) co_await f(x);'
by_compiler 1 'while (more && co_await f()) {}'
by_compiler 1 'co_return cached or co_await f();'
by_compiler 1 'line l{a || b, co_await x};'
check 1 "$asio" --compiler=Other-20
check 0 "$asio" --compiler=GNU-16
check 0 "line l{a || b, co_await x};  $line" --compiler=GNU-16

# reports EXPECTED ARGUMENT...: the exit code, and the places that the script prints.
reports() {
  local expected=$1 output actual
  output=$("$here/../../cmake/coroutine_rules.sh" "${@:2}" 2>&1)
  actual=$(printf '%s ' $? "$(grep -oE '[a-z]+\.[ch]pp:[0-9]+' <<<"$output")" | xargs)
  [ "$actual" = "$expected" ] && return
  echo "expected '$expected', got '$actual': ${*:2}"
  failed=1
}

cd "$root" && mkdir 'my app' 'my app/asio' || exit 1
printf '%s\n' "$line" "$asio" "$asio" >'my app/main.cpp'
echo "$asio" | tee 'my app/asio.hpp' >'my app/asio/socket.hpp'
reports '1 asio.hpp:1 main.cpp:3' 'my app/main.cpp'
reports '1 main.cpp:3' '--exclude=my app/asio.hpp' "$root/my app/main.cpp"
reports '1 asio.hpp:1 main.cpp:3' '--exclude=my app/asio' 'my app'
reports 0 '--exclude=my app/' 'my app'
reports 2 '--exclude=my app/missing.hpp' 'my app'
echo "$file" >>'my app/asio.hpp'
reports '1 main.cpp:3' 'my app/main.cpp'

advice=$("$here/../../cmake/coroutine_rules.sh" 'my app')
for exemption in "\`$line\`" "\`$file\`" EXCLUDE; do
  [[ $advice == *"$exemption"* ]] || { echo "the error does not mention $exemption"; failed=1; }
done
exit $failed
