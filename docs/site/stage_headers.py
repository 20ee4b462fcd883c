# SPDX-License-Identifier: BSD-3-Clause
"""Copies the public headers for Doxygen, and rewrites what it would misread.

Usage: stage_headers.py INCLUDE_DIRECTORY
"""
import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

from described_calls import describe_calls
from public_headers import ROOT, old_headers, public_headers

COMMENT = r"(?:^ *///.*\n)"


def with_included(header: Path, seen: set[Path]) -> Iterator[str]:
    """Yields the text of a header, and of all our headers that it includes."""
    if header in seen or not header.is_file():
        return
    seen.add(header)
    text = header.read_text()
    yield text
    for name in re.findall(r"^#include <coppice/(.*)>", text, re.M):
        yield from with_included(ROOT / name, seen)


def expand_aliases(text: str, header: Path) -> str:
    """Replaces `using name = detail::type;` with the type's definition, under the public name.

    The reference omits `detail`, so the members would otherwise appear nowhere. The description is
    that of the alias, which an editor shows too. A member alias is replaced only by a type of the
    same header.
    """
    def expand(alias: re.Match[str]) -> str:
        comment, indent, name, target = alias.groups()
        defined = rf"\b(?:detail::)?{target}\b"
        definition = re.compile(
            rf"^(?:struct|class|enum class) {defined}[^;{{]*\{{(?:[^\n]*|.*?^)\}};$", re.M | re.S)
        for source in [text] if indent else with_included(header, set()):
            if found := definition.search(source):
                return comment + textwrap.indent(re.sub(defined, name, found[0]), indent)
        return alias[0]

    return re.sub(rf"({COMMENT}*)^( *)using (\w+) = detail::(\w+);", expand, text, flags=re.M)


def mark_introduction(text: str) -> str:
    """Attaches a header's opening comment to the file, instead of to the namespace below it."""
    if "/// @file" in text:
        return text
    opening = re.search(rf"{COMMENT}+(?=namespace |\n)", text, re.M)
    if not opening or re.search(r"^namespace ", text[:opening.start()], re.M):
        return text
    return f"{text[:opening.start()]}/// @file\n{opening[0]}\n{text[opening.end():]}"


def describe_main_class(text: str, name: str) -> str:
    """Repeats the file's comment on the class `name`, unless that has a comment of its own."""
    opening = re.search(rf"^/// @file\n({COMMENT}+)", text, re.M)
    main_class = re.search(
        rf"({COMMENT}*)(?:^template <.*>\n)?"
        rf"^(?:class|struct) (?:\[\[\w+\]\] )?{name} .*\{{$", text, re.M)
    if not opening or not main_class or main_class[1]:
        return text
    return text[:main_class.start()] + opening[1] + text[main_class.start():]


def format_comments(text: str) -> str:
    """Has indented examples highlighted as C++, and links each cited page of the manual."""
    def fence(example: re.Match[str]) -> str:
        prefix = example[1]
        code = example[2].replace("///     ", "/// ")
        return f"{prefix}\n{prefix} @code\n{code}{prefix} @endcode\n"

    def link(line: re.Match[str]) -> str:
        return re.sub(r"`?\b(docs/[\w/-]+)\.md(#[\w-]+)?`?",
                      r'<a href="../\1.html\2">\1.md</a>', line[0])

    text = re.sub(r"///<? (?!    ).*", link, text)
    return re.sub(r"^( *///)\n((?:\1     .*\n|\1\n(?=\1     ))+)", fence, text, flags=re.M)


def main(folder: Path) -> None:
    for name, source in public_headers().items():
        text = mark_introduction(expand_aliases(describe_calls(source.read_text(), name), source))
        if name in old_headers():
            text = describe_main_class(text, source.stem)
        copy = folder / "coppice" / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text(format_comments(text))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
