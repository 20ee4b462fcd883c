#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-3-Clause
"""tidy_lines.py BUILD: runs clang-tidy and reports its findings in the lines listed on standard input.

Each line of the input is `FILE LINE`. Most of clang-tidy's time goes into the library headers that
every file includes, so files are checked in batches. A batch of sources is their concatenated text
and not a list of #includes, because several checks and compiler warnings skip included files.

Sources with the same compile options and `.clang-tidy` share a batch; tests are batched by directory.
A batch that does not compile is halved until its parts do. Findings name the original file and line.
"""
import functools
import json
import os
import re
import subprocess
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

BATCH_SIZE = 32

# A file is checked by itself if a changed line matches, because a batch could hide the finding.
# misc-unused-using-decls and bugprone-forward-declaration-namespace accept a use in any file of the
# batch, and bugprone-reserved-identifier accepts `_name` inside the namespace that wraps a test.
HIDDEN_IN_SOURCE = re.compile(r"^using (?!namespace )[^=]*$|^(class|struct) \w+;|\b_[a-z]")
# misc-unused-alias-decls and readability-redundant-preprocessor skip included files.
HIDDEN_IN_HEADER = re.compile(r"\bnamespace \w+ =|^ *# *if")
# A source that defines a macro or `main` would affect the other sources of a batch.
AFFECTS_OTHERS = re.compile(r"^ *# *define |^int main\(", re.M)
# Findings that batching itself can cause. A batch with one of them is split and checked again.
CONFLICT = re.compile(r"\[(clang-diagnostic-|readability-redundant-declaration|bugprone-forward-decl)")

FINDING = re.compile(r"^(?=(?:[^:\n]+:\d+:\d+: )?(?:error|warning): )", re.M)
LOCATION = re.compile(r"^([^:\n]+):(\d+)(?=:\d+: )", re.M)
SUMMARY = re.compile(r"^(\d+ (warning|error)|Error while processing |Found compiler error).*\n", re.M)


class Line(NamedTuple):
    file: Path
    number: int
    text: str


class Result(NamedTuple):
    findings: list[str]
    headers: set[Path]  # the included headers that were checked with their own configuration


def lines_of(file: Path) -> list[Line]:
    return [Line(file, number, text) for number, text in enumerate(file.read_text().split("\n"), 1)]


@functools.cache
def configuration(directory: Path) -> Path:
    """The directory of the nearest .clang-tidy."""
    found = (directory / ".clang-tidy").exists() or directory == directory.parent
    return directory if found else configuration(directory.parent)


def is_test(file: Path) -> bool:
    return file.name.endswith("_test.cpp")


def text_in_batch(file: Path) -> list[Line]:
    """The lines that represent a file in a batch, each with its original location."""
    if file.suffix == ".hpp":
        return [Line(file, 1, f'#include "{file}"')]
    lines = []
    for line in lines_of(file):
        include = re.match(r'#include "(.*?)"', line.text)
        if include and (header := file.parent / include[1]).exists():
            line = line._replace(text=f'#include "{header}"')
        lines.append(line)
    # Tests may define the same names, so each gets a namespace, as in cmake/test_batch.cmake. A test
    # that opens a named namespace may share it with a header, and cannot be wrapped.
    if not is_test(file) or any(re.match(r"namespace [\w:]+ \{", line.text) for line in lines):
        return lines
    includes = [line for line in lines if line.text.startswith("#include ")]
    return [*includes, Line(file, 1, f"namespace {file.stem} {{"), *lines, Line(file, 1, "}")]


def shadows_other_source(finding: str) -> bool:
    """Whether -Wshadow objects to a name that is visible only because of the batch."""
    files = [file for file, _ in LOCATION.findall(finding)]
    return "[clang-diagnostic-shadow" in finding and files[-1].endswith(".cpp") and files[-1] != files[0]


class Checker:
    def __init__(self, build: Path, changed: dict[Path, set[int]]) -> None:
        self.build = build
        self.changed = changed
        self.commands: dict[Path, list[str]] = defaultdict(list)
        for entry in json.loads((build / "compile_commands.json").read_text()):
            options = re.sub(r" -[oc] \S+", "", entry["command"])
            self.commands[Path(entry["directory"], entry["file"]).resolve()].append(options)

    def changed_line_matches(self, file: Path, pattern: re.Pattern[str]) -> bool:
        return any(line.number in self.changed[file] and pattern.search(line.text) for line in lines_of(file))

    def needs_own_run(self, file: Path) -> bool:
        if file.suffix == ".hpp":
            return self.changed_line_matches(file, HIDDEN_IN_HEADER)
        return (len(self.commands[file]) != 1 or bool(AFFECTS_OTHERS.search(file.read_text()))
                or self.changed_line_matches(file, HIDDEN_IN_SOURCE))

    def batches(self, files: list[Path]) -> list[list[Path]]:
        """Groups files with the same configuration and compile options, largest batch first."""
        groups: dict[object, list[Path]] = defaultdict(list)
        for file in sorted(files):
            # The helper headers of different test directories define the same names.
            scope = file.parent if is_test(file) else configuration(file.parent)
            groups[file if self.needs_own_run(file) else (scope, *self.commands[file])].append(file)
        batches = [group[at:at + BATCH_SIZE] for group in groups.values()
                   for at in range(0, len(group), BATCH_SIZE)]
        return sorted(batches, key=len, reverse=True)

    def clang_tidy(self, batch: list[Path], scratch: Path) -> tuple[int, str, str]:
        """Returns the exit status, the findings with their original locations, and other messages."""
        # For a file that the build does not compile, clang-tidy borrows the options of a similar
        # one, which may belong to a lower layer.
        options = [f"-I{path}" for path in (Path("tests/support").resolve(), *self.build.glob("include/*"))]
        # A header in a subfolder of a test directory may include those of that directory.
        options += [f"-idirafter{file.parent.parent}" for file in batch if file.suffix == ".hpp"]
        options += ["-ferror-limit=0", "-Xclang", "-header-include-file", "-Xclang", str(scratch / "headers")]
        command = ["clang-tidy-22", "--quiet", "-p", str(self.build), "--checks=-clang-analyzer-*",
                   "--header-filter=.", *(f"--extra-arg={option}" for option in options)]
        main, unit = batch[0], scratch / "batch.cpp"
        lines: list[Line] = []
        if len(batch) > 1:
            lines = [line for file in batch for line in text_in_batch(file)]
            unit.write_text("\n".join(line.text for line in lines))
            # clang-tidy sees the batch in the place of its first file, and so applies the compile
            # options and the configuration of that file.
            main = main if main.suffix == ".cpp" else main.with_suffix(".batch.cpp")
            root = {"type": "file", "name": str(main), "external-contents": str(unit)}
            (scratch / "overlay").write_text(json.dumps({"version": 0, "roots": [root]}))
            command.append(f"--vfsoverlay={scratch / 'overlay'}")
        run = subprocess.run([*command, str(main)], capture_output=True, text=True, errors="replace")

        def original(location: re.Match[str]) -> str:
            file, number = Path(location[1]).resolve(), int(location[2])
            if file == unit:
                file, number, _ = lines[number - 1]
            return f"{file}:{number}"

        return run.returncode, LOCATION.sub(original, run.stdout), SUMMARY.sub("", run.stderr)

    def is_reported(self, finding: str) -> bool:
        """Compiler errors count anywhere; other findings count if they mention a changed line."""
        return "[clang-diagnostic-" in finding or any(
            int(number) in self.changed.get(Path(file), ()) for file, number in LOCATION.findall(finding))

    def check(self, batch: list[Path]) -> Result:
        with tempfile.TemporaryDirectory() as directory:
            scratch = Path(directory).resolve()
            (scratch / "headers").touch()
            status, output, messages = self.clang_tidy(batch, scratch)
            headers = {Path(name).resolve() for name in (scratch / "headers").read_text().splitlines()}
        everywhere = FINDING.split(output)[1:]
        findings = [each for each in everywhere if self.is_reported(each) and not shadows_other_source(each)]
        failed = bool(messages) or status not in (0, 1) or (status == 1 and not everywhere)
        if len(batch) > 1 and (failed or any(map(CONFLICT.search, findings))):
            first, second = self.check(batch[:len(batch) // 2]), self.check(batch[len(batch) // 2:])
            return Result(first.findings + second.findings, first.headers | second.headers)
        if failed:
            findings.append(f"{batch[0]}: clang-tidy failed with exit status {status}\n{messages}")
        own = configuration(batch[0].parent)
        return Result(findings, {header for header in headers if configuration(header.parent) == own})

    def check_all(self, files: list[Path]) -> Result:
        with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            results = list(pool.map(self.check, self.batches(files)))
        return Result([finding for result in results for finding in result.findings],
                      {header for result in results for header in result.headers})


def main() -> int:
    changed: dict[Path, set[int]] = {}
    for entry in sys.stdin:
        name, number = entry.rsplit(maxsplit=1)
        changed.setdefault(Path(name).resolve(), set()).add(int(number))
    checker = Checker(Path(sys.argv[1]).resolve(), changed)
    # A header that a checked file includes, directly or not, needs no further run.
    headers = {file for file in changed if file.suffix == ".hpp" and not checker.needs_own_run(file)}
    first = checker.check_all(list(changed.keys() - headers))
    second = checker.check_all(list(headers - first.headers))
    # Every batch that includes a header repeats the findings in that header.
    findings = {finding.partition("\n")[0]: finding for finding in first.findings + second.findings}
    print(*sorted(findings.values()), sep="", end="")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
