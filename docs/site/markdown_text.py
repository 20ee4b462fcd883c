# SPDX-License-Identifier: BSD-3-Clause
"""Reads the manual's Markdown, and converts it from GitHub's dialect to that of MkDocs."""
import posixpath
import re
from collections.abc import Callable, Iterator

# A code span matches too, so that a lambda in it is not taken for a link.
LINK = re.compile(r"`[^`]*`|\]\((?![a-z]+:)([^)#\s]+)")
ITEM = re.compile(r" *(?:[-*]|\d+\.) +")


def lines_of(page: str) -> Iterator[tuple[str, bool]]:
    """Yields each line, and whether it belongs to fenced code."""
    is_fenced = False
    for line in page.splitlines():
        is_fence = line.lstrip().startswith("```")
        yield line, is_fenced or is_fence
        is_fenced ^= is_fence


def linked_files(name: str, text: str) -> list[str]:
    """Returns the targets of the relative links in a text of the page `name`, from the root."""
    return [posixpath.normpath(posixpath.join(posixpath.dirname(name), target))
            for line, is_code in lines_of(text) if not is_code
            for target in LINK.findall(line) if target]


def redirect_links(page: str, redirect: Callable[[str], str]) -> str:
    def replace(found: re.Match[str]) -> str:
        return f"]({redirect(found[1])}" if found[1] else found[0]

    return "".join((line if is_code else LINK.sub(replace, line)) + "\n"
                   for line, is_code in lines_of(page))


def unescape_table_code(page: str) -> str:
    """MkDocs would show the backslash that GitHub needs before a `|` in a table's code span."""
    def unescape(row: re.Match[str]) -> str:
        return re.sub(r"`[^`]*`", lambda code: code[0].replace(r"\|", "|"), row[0])

    return re.sub(r"^\|.*", unescape, page, flags=re.M)


def indent_lists(page: str) -> str:
    """MkDocs needs four spaces for each level of a list, and a blank line before a list."""
    converted = [""]
    columns: list[int] = []  # where the text of each open item begins
    was_code = has_blocks = False
    for line, is_code in lines_of(page):
        indent = len(line) - len(line.lstrip())
        item = None if is_code else ITEM.match(line)
        follows_text = bool(converted[-1])
        if item and follows_text and not columns and item[0].strip() not in ("-", "*", "1."):
            item = None  # a sentence that was wrapped before a number
        if item and follows_text and (not columns or has_blocks):
            converted.append("")
        if line and (item or not follows_text or is_code and not was_code):
            columns = [column for column in columns if column <= indent]
            has_blocks = bool(columns) and not item
        if line and columns:
            line = "    " * len(columns) + line[min(indent, columns[-1]):]
        converted.append(line)
        if item:
            columns.append(item.end())
        was_code = is_code
    return "\n".join(converted[1:]) + "\n"
