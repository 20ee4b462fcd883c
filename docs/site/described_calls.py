# SPDX-License-Identifier: BSD-3-Clause
"""Rewrites the classes that every program uses, so that their pages follow docs/reference.md.

Their headers also declare overloads that only explain a mistake. The staged class omits those, and
describes each remaining call with its row of the reference.
"""
import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass

from public_headers import ROOT

CLASSES = {"supervision/children.hpp": ("children",), "actors/actor.hpp": ("actor_base", "actor")}


@dataclass(frozen=True)
class Row:
    call: str  # such as `dynamic<E>(options, builder)`
    meaning: str


@dataclass(frozen=True)
class Member:
    comment: str
    code: str

    @property
    def signature(self) -> str:
        """The declaration without its template head and its body."""
        code = re.sub(r"^  template <(?s:.*?)>\n(?:    requires.*\n)?(?=  \S)", "", self.code)
        return re.split(r" \{\s|;", code)[0]

    @property
    def name(self) -> str:
        """The function's name; empty for any other member."""
        found = re.search(r"\S (\w+)\(", self.signature)
        return found[1] if found and "using " not in self.signature else ""


def rows_of(header: str) -> list[Row]:
    """Returns each call in the tables of a header's section."""
    page = (ROOT / "docs/reference.md").read_text()
    section = page.partition(f"\n### `{header}`\n")[2].partition("\n##")[0]
    return [Row(call, meaning)
            for calls, meaning in re.findall(r"^\| (`.*?) \| (.*) \|$", section, re.M)
            for call in re.findall(r"`([^`]*\))`", calls)]


def members_of(body: str) -> Iterator[Member]:
    """Splits a class's body, which clang-format has laid out."""
    comment = code = ""
    for line in body.splitlines(keepends=True):
        if not code and line.lstrip().startswith("//"):
            comment += line
        elif code or line.strip():
            code += line
            if code.count("{") == code.count("}") and line.rstrip().endswith((";", "}")):
                yield Member(comment, code)
                comment = code = ""


def explains_mistake(member: Member) -> bool:
    return ("class Second, class... More" in member.code
            or "static_assert(std::is_void_v<First>" in member.code)


def standard_code(code: str) -> str:
    """Names the types in `detail` by their public aliases."""
    if options := re.search(r"std::same_as<detail::(\w+)> Options = detail::\1", code):
        code = code.replace(f"  template <{options[0]}>\n", "").replace("Options", options[1])
    code = re.sub(r"detail::(?!index_)(\w+_options)", r"\1", code)
    return code.replace("detail::mode_flag", "coppice::mode")


def with_site_links(meaning: str) -> str:
    def link(found: re.Match[str]) -> str:
        page = posixpath.splitext(found[2] or "reference.md")[0]
        return f'<a href="../docs/{page}.html{found[3] or ""}">{found[1]}</a>'

    return re.sub(r"\[([^][]*)\]\(([\w/.-]*)(#[\w-]+)?\)", link, meaning)


def examples_of(comments: str) -> str:
    """Returns the indented examples, and the line that names a further header to include."""
    blocks = re.findall(r"(?:^  ///     .*\n)+", comments, re.M)
    needs = re.findall(r"^  /// Needs `#include .*\n", comments, re.M)
    return "".join(f"  ///\n{block}" for block in blocks + needs)


def row_for(member: Member, rows: list[Row]) -> Row:
    """A call can have two rows, of which one takes a builder."""
    name = member.name
    named = [row for row in rows if re.match(rf"{name}\b", row.call)]
    if not named:
        raise SystemExit(f"docs/reference.md has no row for the call {name}")
    has_builder = " build)" in member.signature
    return next((row for row in named if ("builder" in row.call) == has_builder), named[0])


def described(members: list[Member], rows: list[Row]) -> Iterator[str]:
    """Yields the members of one access level. The first overload has the whole description."""
    calls: dict[Row, list[Member]] = {}
    for member in members:
        if not member.name:
            yield member.comment + member.code
        elif not explains_mistake(member):
            calls.setdefault(row_for(member, rows), []).append(member)
    for row in (row for row in rows if row in calls):
        first, *others = sorted(calls[row], key=lambda member: "string_view id" in member.signature)
        comments = "\n".join(member.comment for member in members
                             if member.name and row_for(member, rows) == row)
        meaning = with_site_links(row.meaning)
        yield f"  /// {meaning}\n{examples_of(comments)}{standard_code(first.code)}"
        for member in others:
            takes_only_id = "string_view id" in member.signature
            summary = "The same with an id, and the default options." if takes_only_id else meaning
            yield f"  /// {summary}\n{standard_code(member.code)}"


def describe_calls(text: str, header: str) -> str:
    def rewrite(found: re.Match[str]) -> str:
        parts = re.split(r"(^ (?:public|protected):\n)", found[2], flags=re.M)
        parts[::2] = ["".join(described(list(members_of(part)), rows_of(header)))
                      for part in parts[::2]]
        return found[1] + "".join(parts)

    for name in CLASSES.get(header, ()):
        text, count = re.subn(rf"(^class {name}\b[^;\n]*\{{\n)((?s:.*?))(?=^ private:)", rewrite,
                              text, flags=re.M)
        if count != 1:
            raise SystemExit(f"{header} does not define the class {name}")
        # A definition outside the class would bring an omitted overload back.
        definition = rf"(?:^template <.*>\n)+^\w.* {name}::\w+\((?s:.*?)^\}}\n"
        text = re.sub(definition, "", text, flags=re.M)
    return text
