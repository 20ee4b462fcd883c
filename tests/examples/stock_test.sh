#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Journals, tables and indexes on real nodes. Usage: stock_test.sh BUILD_DIRECTORY [STORE]
exec python3 -B -u "$(dirname "$0")/stock.py" "$@"
