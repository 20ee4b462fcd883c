# SPDX-License-Identifier: BSD-3-Clause
"""readme_commands.py COPPICE PROGRAM COMMANDS: runs the README's commands on examples/shop.

In the file COMMANDS, a line that begins with "$ " is a command, and the lines below it begin the
lines of its output, in their order. A final "..." stands for the rest of a line, and runs of spaces
count as one. The commands run beside `coppice up`.
"""
import os
import re
import subprocess
import sys
from pathlib import Path

from cluster import DEADLINE, Fixture, eventually, require, run_scenarios
from ports import consecutive_ports

EXAMPLE = Path(__file__).resolve().parents[2] / "examples/shop/cluster.toml"


class Shop(Fixture):
    """The example's cluster file on leased ports, with `coppice` and `shop` in PATH."""

    def __init__(self, coppice: Path, program: Path) -> None:
        super().__init__()
        first = consecutive_ports(9)
        self.ports = {7100: first, 8100: first + 3, 8080: first + 6}
        # With the short timeouts of that profile, a busy machine could move a key to another node.
        settings = EXAMPLE.read_text().replace('profile = "loopback"\n', "")
        (self.folder / "cluster.toml").write_text(self.with_ports(settings))
        (self.folder / "bin").mkdir()
        (self.folder / "bin/coppice").symlink_to(coppice)
        (self.folder / "bin/shop").symlink_to(program)
        os.environ["PATH"] = f"{self.folder / 'bin'}:{os.environ['PATH']}"
        os.environ["COPPICE_RUNTIME_DIR"] = str(self.folder / "run")
        os.environ["no_proxy"] = "*"
        self.up = self.add_process("up")

    def with_ports(self, text: str) -> str:
        def leased(port: re.Match[str]) -> str:
            return str(self.ports[int(port[1] + "0")] + int(port[2]))
        return re.sub(r"\b(710|810|808)([0-2])\b", leased, text)

    def shell(self, command: str) -> str:
        run = subprocess.run(["bash", "-c", self.with_ports(command)], cwd=self.folder, text=True,
                             capture_output=True, timeout=DEADLINE)
        require(run.returncode == 0, f"{command}: exit code {run.returncode}\n{run.stderr}")
        return run.stdout

    def check_group(self) -> None:
        self.shell("coppice status")
        groups = self.shell("coppice groups")
        require(len(re.findall(r"node-\d, node-\d$", groups, re.MULTILINE)) == 3, groups)

    def shut_down(self) -> None:
        self.up.stop()


def comparable(line: str) -> str:
    """How many messages an actor has handled by now may differ."""
    return re.sub(r"\b(waiting|handled) \d+", r"\1 N", " ".join(line.split()))


def check_output(command: str, expected: list[str], output: str) -> None:
    lines = map(comparable, output.splitlines())
    for line in expected:
        start = comparable(line.removesuffix("..."))
        require(any(printed.startswith(start) for printed in lines),
                f"{command} does not print {line!r}:\n{output}")


def commands_print_what_is_shown(coppice: Path, program: Path, transcript: Path) -> None:
    steps = [part.splitlines() for part in f"\n{transcript.read_text()}".split("\n$ ")[1:]]
    require(len(steps) > 2, "the README's commands were not found")
    with Shop(coppice, program) as shop:
        shop.up.start("coppice", "up")
        eventually(shop.check_group)
        for command, *expected in steps:
            def run() -> None:
                check_output(command, expected, shop.shell(command))
            if command.startswith("coppice tree"):  # which only observes
                eventually(run)
            else:
                run()


if __name__ == "__main__":
    sys.exit(run_scenarios(
        {"readme": lambda: commands_print_what_is_shown(*(Path(x).resolve() for x in sys.argv[1:]))},
        None))
