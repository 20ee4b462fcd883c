# SPDX-License-Identifier: BSD-3-Clause
# MkDocs's settings. stage_manual.py appends the navigation, and writes the result to
# build/docs-work, to which the paths are relative.
site_name: Coppice
docs_dir: pages
use_directory_urls: false

theme:
  name: material
  custom_dir: ../../docs/site/theme
  font: false  # the fonts would come from another host
  logo: icon.svg
  favicon: icon.svg
  features: [navigation.tabs, navigation.sections]
extra:
  generator: false
extra_css: [manual.css]

plugins:
  - search:
      separator: '\W+'  # as in theme/search.js

markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 4
      # The anchors that tests/layout/links.sh expects.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
