#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# build.sh [--serve]: builds the manual and the API reference as one site, in build/docs. Any
# warning fails the build. It needs the section [docs] of cmake/packages.txt, and compiles nothing.
#
# --serve then serves the site on 127.0.0.1, at the port COPPICE_DOCS_PORT or 8000. Port 0 selects a
# free one. Browsers run the search only on a served site.
set -euo pipefail
if [ $# -gt 1 ] || [ "${1---serve}" != --serve ]; then
  echo "usage: build.sh [--serve]" >&2
  exit 2
fi
for program in doxygen mkdocs python3; do
  command -v $program >/dev/null ||
    { echo "$program is missing; install it with: cmake/packages.sh docs" >&2 && exit 1; }
done
cd "$(dirname "$0")/../.."
tools=docs/site work=build/docs-work site=build/docs
run() { python3 -B "$tools/$1" "${@:2}"; }

rm -rf $work
run stage_headers.py $work/include
doxygen $tools/api/Doxyfile
# Doxygen 1.9 cannot omit one class's list of derived classes. Every actor would be in this one.
sed -i '/^<p>Inherited by /d' $work/html/classcoppice_1_1actor__base.html
run check_descriptions.py $work/xml

run stage_manual.py $work
mkdocs build --strict --config-file $work/mkdocs.yml --site-dir "$PWD/$work/site" \
  2>$work/mkdocs.log || { cat $work/mkdocs.log >&2 && exit 1; }
# The list of types, which MkDocs has built, takes the place of Doxygen's empty first page.
rm $work/html/index.html
cp -R $work/html/. $work/site/api
run extend_search.py $work/xml $work/site/search/search_index.json
run check_links.py $work/site

rm -rf $site
mv $work/site $site
echo "The site is in $site."
[ $# -eq 0 ] ||
  exec python3 -u -m http.server --bind 127.0.0.1 --directory $site "${COPPICE_DOCS_PORT:-8000}"
