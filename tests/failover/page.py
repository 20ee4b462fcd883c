# SPDX-License-Identifier: BSD-3-Clause
"""The code blocks of the runbook, each named by a comment `<!-- step: NAME -->` before it."""
import re
from pathlib import Path

from cluster import require, shows

PATH = Path(__file__).parents[2] / "docs/operating/pg-auto-failover.md"


class Page:
    def __init__(self) -> None:
        text = PATH.read_text()
        self.steps = dict(re.findall(r"<!-- step: (\S+) -->\s+```\w+\n(.*?)```", text, re.DOTALL))
        require(2 * len(self.steps) == text.count("```"), f"a block of {PATH} has no unique name")
        self.unused = set(self.steps)

    def step(self, name: str, **values: object) -> str:
        """Returns a block. The values replace those that its first line assigns."""
        self.unused.discard(name)
        first, rest = self.steps[name].split("\n", 1)
        for variable, value in values.items():
            first, count = re.subn(rf"\b{variable}=\S+", f"{variable}={value}", first)
            require(count == 1, f"the step {name} does not begin by setting {variable}")
        return f"{first}\n{rest}"

    def check_output(self, name: str, output: str) -> None:
        """A line `#> TEXT` of a block is expected output, in which `...` matches anything."""
        for line in re.findall(r"^#> (.*)", self.steps[name], re.MULTILINE):
            shows(output, ".*".join(re.escape(part.strip()) for part in line.split("...")))
