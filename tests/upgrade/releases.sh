# shellcheck shell=bash
# SPDX-License-Identifier: BSD-3-Clause
# The earlier releases as NUMBER:COMMIT, oldest first. See docs/compatibility.md.
# shellcheck disable=SC2034 # used by the scripts that source this file
releases=(0.1:60d9538 0.2:6398330 0.3:9174f75 0.4:2876c72 0.5:e50c3cf9 0.6:0935fd14 0.7:2401b895)
