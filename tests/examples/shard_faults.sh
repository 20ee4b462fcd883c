#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs services on PostgreSQL shards through outages, backups and moves.
# Usage: shard_faults.sh BUILD_DIRECTORY [--help]; build transfers_service, orders and hooks first.
exec python3 -B -u "$(dirname "$0")/shard_faults.py" "$@"
