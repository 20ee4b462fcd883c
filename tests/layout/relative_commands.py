#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-3-Clause
"""relative_commands.py SOURCE BUILD: no compile command defines a macro with the checkout's path.

The compiler cache cannot make such a path relative, so no other checkout could reuse the object.
"""
import json
import shlex
import sys
from pathlib import Path


def main() -> int:
    source, build = sys.argv[1:]
    commands = json.loads(Path(build, "compile_commands.json").read_text())
    found = {word for entry in commands for word in shlex.split(entry["command"])
             if word.startswith("-D") and (source in word or build in word)
             and not entry["file"].startswith(f"{source}/bench/")}  # which CI does not build
    for word in sorted(found):
        print(f"{word}: find this path at run time instead, as tests/folders.hpp does")
    return 1 if found or not commands else 0


if __name__ == "__main__":
    sys.exit(main())
