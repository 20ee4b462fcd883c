#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# The demo of examples/chat. tests/browser/chat_test.py tests its page. Usage: chat_test.sh BUILD_DIRECTORY
limit=120 exec "$(dirname "$0")/../../examples/chat/demo.sh" "${1:?usage: chat_test.sh BUILD_DIRECTORY}"
