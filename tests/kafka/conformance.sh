#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# Runs three nodes against librdkafka's mock cluster, or against the cluster in KAFKA_BOOTSTRAP.
# Usage: conformance.sh BUILD_DIRECTORY [SCENARIO]; build the target kafka_service first.
here=$(dirname "$0")
PYTHONPATH=$here/../examples exec python3 -B -u "$here/conformance.py" "$@"
