#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-3-Clause
"""compile_alone.py BUILD: checks the syntax of each source named on standard input, by itself.

BUILD is a directory configured without unity builds and precompiled headers, such as that of the
preset `gcc-asan`. Headers are checked through the sources that include them. The compiler cache
answers for a source that has passed before.
"""
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

LAUNCHER = Path(__file__).resolve().parents[2] / "cmake/cached_compiler.sh"


def errors_of(entry: dict[str, str]) -> str:
    command = f"{shlex.quote(str(LAUNCHER))} " + re.sub(r" -o \S+", " -fsyntax-only", entry["command"])
    run = subprocess.run(command, shell=True, cwd=entry["directory"], capture_output=True,
                         text=True, errors="replace")
    return f"{entry['file']} does not compile by itself:\n{run.stderr}" if run.returncode else ""


def main() -> int:
    database = json.loads(Path(sys.argv[1], "compile_commands.json").read_text())
    entries = {Path(entry["directory"], entry["file"]).resolve(): entry for entry in database}
    sources = [Path(name).resolve() for name in sys.stdin.read().splitlines() if name.endswith(".cpp")]
    known = [entries[source] for source in sources if source in entries]
    for source in sources:
        if source not in entries:
            print(f"not checked, because this build does not compile it: {os.path.relpath(source)}")
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        errors = [text for text in pool.map(errors_of, known) if text]
    print(*errors, f"{len(known) - len(errors)} of {len(known)} changed sources compile by themselves",
          sep="\n")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
