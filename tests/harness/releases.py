# SPDX-License-Identifier: BSD-3-Clause
"""Builds the services of the benchmarks against another commit."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def build_commit(commit: str, *targets: str) -> Path:
    """Returns the build directory. Shares its work tree with `coppice_bench --against`."""
    def step(*command: str | Path) -> str:
        ran = subprocess.run(command, text=True, capture_output=True, check=False)
        if ran.returncode != 0:
            sys.exit(f"{ran.stdout[-4000:]}{ran.stderr}Cannot build the commit {commit}.")
        return ran.stdout

    name = step("git", "-C", ROOT, "rev-parse", "--verify", f"{commit}^{{commit}}")[:9]
    tree = (ROOT / "build/against" / name).resolve()
    print(f"Building {commit} in {tree}; later runs reuse it")
    if not (tree / "CMakeLists.txt").exists():
        step("git", "-C", ROOT, "worktree", "add", "--force", "--detach", tree, name)
    # Releases up to 0.8 were written for Debian's own compiler.
    is_old = "CMAKE_CXX_STANDARD 20" in (tree / "cmake/compile_options.cmake").read_text()
    compiler = ["env", "CXX=/usr/bin/g++"] if is_old and shutil.which("/usr/bin/g++") else []
    step(*compiler, "cmake", "-S", tree, "--preset", "release",
         f"-DCMAKE_PROJECT_coppice_INCLUDE={ROOT}/bench/against.cmake")
    step("cmake", "--build", tree / "build/release", "--parallel",
         str(len(os.sched_getaffinity(0))), "--target", *targets)
    return tree / "build/release"
