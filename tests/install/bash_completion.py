#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-3-Clause
"""bash_completion.py SCRIPT: types into an interactive bash that has sourced the completion."""

import os
import pty
import select
import subprocess
import sys
import tempfile
from pathlib import Path

TAB = "\t"
INSERT_ALL = "\x1b*"  # readline's insert-completions
ODD_FILES = ["a two words.toml", "b$(touch ran).toml", "c`touch ran`.toml", "d;touch ran",
             "e'\".toml", "f*.toml", "g\\n $HOME&.toml"]

# What is typed after `coppice `, and the arguments that the command then receives.
CASES = [
    (f"statu{TAB}", ["status"]),
    (f"st{INSERT_ALL}", ["start", "state", "status", "stop", "store"]),
    (f"config {INSERT_ALL}", ["config", "check", "explain", "reference"]),
    (f"queue --json --config dead res{TAB}", ["queue", "--json", "--config", "dead", "resume"]),
    (f"queue pause res{TAB}", ["queue", "pause", "res"]),
    (f"help con{TAB}ch{TAB}", ["help", "config", "check"]),
    (f"--v{TAB}", ["--version"]),
    (f"tree --fo{TAB}", ["tree", "--follow"]),
    (f"status --fo{TAB}", ["status", "--fo"]),
    (f"queue drop hooks --a{TAB}--y{TAB}", ["queue", "drop", "hooks", "--all", "--yes"]),
    (f"mode basic {INSERT_ALL}", ["mode", "basic", "auto", "off", "on"]),
    (f"mode a:b --config=x a{TAB}", ["mode", "a:b", "--config=x", "auto"]),
    (f"up pl{TAB}", ["up", "plain.toml"]),
    (f"stop alpha --config pl{TAB}", ["stop", "alpha", "--config", "plain.toml"]),
    (f"stop alpha --config=pl{TAB}", ["stop", "alpha", "--config=plain.toml"]),
    (f"store backup keys/{TAB}", ["store", "backup", "keys/node.key"]),
    (f"cert init ke{TAB}", ["cert", "init", "keys/"]),
    (f"cert init pl{TAB}", ["cert", "init", "pl"]),
    (f"stop pl{TAB}", ["stop", "pl"]),
    (f"up --node pl{TAB}", ["up", "--node", "pl"]),
    (f"up a\\ t{TAB}", ["up", ODD_FILES[0]]),
    (f"up 'a t{TAB}", ["up", ODD_FILES[0]]),
    (f"up 'b$(touch ran){TAB}", ["up", ODD_FILES[1]]),
    (f"queue dead '$(touch ran)' --j{TAB}", ["queue", "dead", "$(touch ran)", "--json"]),
    *((f"up --config {name[0]}{TAB}", ["up", "--config", name]) for name in ODD_FILES),
]


class Shell:
    """A bash on a pseudo-terminal, in which `coppice` prints its arguments."""

    def __init__(self, script: Path, folder: Path) -> None:
        self.terminal, other_end = pty.openpty()
        self.process = subprocess.Popen(
            ["bash", "--norc", "--noprofile", "-u", "-i"], cwd=folder, start_new_session=True,
            stdin=other_end, stdout=other_end, stderr=other_end,
            env={"PATH": os.environ["PATH"], "TERM": "dumb", "INPUTRC": "/dev/null", "HISTFILE": "",
                 "PS1": "\x03", "SCRIPT": str(script)})
        os.close(other_end)
        self.read_to_prompt()
        self.enter(r"""source "$SCRIPT"; coppice() { printf '\1%s\2' "$@"; }; PS2=$PS1""")

    def read_to_prompt(self, after: bytes = b"") -> str:
        output = b""
        while not (output.endswith(b"\x03") and after in output):
            if not select.select([self.terminal], [], [], 60)[0]:
                raise TimeoutError(f"bash printed no prompt, only {output!r}")
            output += os.read(self.terminal, 4096)
        return output.decode()

    def enter(self, keys: str) -> str:
        os.write(self.terminal, f"{keys}\n".encode())
        return self.read_to_prompt(after=b"\n")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)


def run_cases(shell: Shell, folder: Path) -> int:
    failures = 0
    for keys, expected in CASES:
        output = shell.enter(f"coppice {keys}")
        arguments = [part.split("\x02")[0] for part in output.split("\x01")[1:]]
        if arguments != expected or "bash:" in output:
            print(f"{keys!r}: expected {expected}, got {arguments}; the terminal had {output!r}")
            failures += 1
        if (folder / "ran").exists():
            print(f"{keys!r}: a file name or an argument was executed")
            return failures + 1
    return failures


def main() -> int:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "keys").mkdir()
        for file in ["plain.toml", "keys/node.key", *ODD_FILES]:
            (folder / file).touch()
        shell = Shell(Path(sys.argv[1]).resolve(), folder)
        try:
            failures = run_cases(shell, folder)
        finally:
            shell.close()
    print(f"{len(CASES)} cases, {failures} failures")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
