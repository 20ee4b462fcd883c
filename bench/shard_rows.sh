#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Four shards against one store on PostgreSQL.
# Usage: shard_rows.sh BUILD_DIRECTORY [--help]; build the target bench_shard_service first.
here=$(dirname "$0")
PYTHONPATH=$here/../tests/examples exec python3 -B -u "$here/shard_rows.py" "$@"
