#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# header_flags.sh ROOT: installed headers contain nothing whose meaning depends on the flags of the
# file that includes them. The linker mixes a program's inline functions with the library's.
set -u
cd "$1" || exit 1

rules=(
  '^\s*#\s*(if|elif)'
  '^\s*#\s*include <boost/'
  '\b(assert|BOOST_ASSERT)\s*\('
  '\b(NDEBUG|__OPTIMIZE__|__SANITIZE_\w+|__has_feature)\b'
  '\b(typeid|dynamic_cast|dynamic_pointer_cast)\b'      # -fno-rtti
  '\b(isnan|isinf|isfinite|infinity|quiet_NaN)\('       # -ffast-math; see real_bits.hpp
  '\b(off_t|ino_t|time_t|timespec|timeval)\b'           # _FILE_OFFSET_BITS, _TIME_BITS
  '\bhardware_(de|con)structive_interference_size\b'    # -mtune
)
pattern=$(IFS='|' && echo "${rules[*]}")
exempt=(
  'actors/actor.hpp:[0-9]*:#ifndef __clang__$'                   # selects a diagnostic
  'actors/detail/abi_check.hpp:[0-9]*:#if __cplusplus < '        # refuses an older standard
  'actors/detail/abi_check.hpp:[0-9]*:#ifndef __cpp_exceptions$' # refuses the flag
  'actors/detail/type_id.hpp:.*\(__cpp_rtti\|typeid\)'           # both forms compare equal
  '[^:]*:[0-9]*: *//'
)
findings() { grep -HnE "$pattern" "$@" | grep -vf <(printf '^%s\n' "${exempt[@]}"); }

failed=0
for planted in '#ifdef FAST' '#  elif X' '#include <boost/pfr.hpp>' 'assert(x);  // why' \
  'bool debug = !NDEBUG;' 'typeid(T)' 'std::isnan(x)' 'off_t size;' \
  'alignas(std::hardware_destructive_interference_size)'; do
  findings <<<"$planted" >/dev/null || { echo "this check misses $planted"; failed=1; }
done
mapfile -t headers < <(find actors supervision runtime -name '*.hpp' ! -name '*_private.hpp' \
  ! -path 'runtime/command/*')
if findings "${headers[@]}"; then
  echo "These lines depend on a program's compiler flags. Move them into a source file."
  failed=1
fi
exit $failed
