# SPDX-License-Identifier: BSD-3-Clause
"""Reads the public declarations from Doxygen's XML."""
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from xml.etree.ElementTree import Element, parse

CLASSES = ("class", "struct", "union")


@dataclass(frozen=True)
class Declaration:
    kind: str  # a kind of class, or header, namespace, concept, enum, alias, function or variable
    name: str  # without `coppice::`; a header's name is its path below coppice/
    header: str
    url: str  # relative to the folder of Doxygen's HTML
    summary: str  # the first sentence of the description
    description: str
    members: tuple["Declaration", ...] = ()

    @property
    def is_type(self) -> bool:
        return self.kind in (*CLASSES, "concept", "enum", "alias")


def text_of(element: Element | None) -> str:
    """Returns the prose without its examples. Code spans are in backticks."""
    def pieces(parent: Element) -> Iterator[str]:
        yield parent.text or ""
        for child in parent:
            if child.tag == "computeroutput":
                yield f"`{''.join(child.itertext())}`"
            elif child.tag not in ("programlisting", "verbatim"):
                yield from pieces(child)
            yield child.tail or ""

    return "" if element is None else " ".join("".join(pieces(element)).split())


def declaration_of(element: Element, name: str, url: str,
                   members: tuple[Declaration, ...] = ()) -> Declaration:
    kind = element.attrib["kind"]
    location = element.find("location")
    header = "" if location is None else location.attrib["file"].removeprefix("coppice/")
    summary = text_of(element.find("briefdescription"))
    return Declaration(
        kind={"file": "header", "typedef": "alias"}.get(kind, kind),
        name=header if kind == "file" else name.removeprefix("coppice::"),
        header=header, url=url, summary=summary, members=members,
        description=f"{summary} {text_of(element.find('detaileddescription'))}".strip())


def read_compound(compound: Element) -> Declaration:
    scope = compound.findtext("compoundname", "")
    members = []
    for member in compound.iterfind("sectiondef/memberdef"):
        if member.get("prot") != "private" and member.get("kind") != "friend":
            page, _, anchor = member.attrib["id"].rpartition("_1")
            name = f"{scope}::{member.findtext('name')}"
            members.append(declaration_of(member, name, f"{page}.html#{anchor}"))
    return declaration_of(compound, scope, compound.attrib["id"] + ".html", tuple(members))


def read_declarations(folder: Path) -> list[Declaration]:
    """Returns what has a page of its own: headers, namespaces, classes and concepts."""
    found = []
    for entry in parse(folder / "index.xml").iterfind("compound"):
        if entry.get("kind") in (*CLASSES, "concept", "namespace", "file"):
            for compound in parse(folder / f"{entry.get('refid')}.xml").iterfind("compounddef"):
                if compound.get("prot") != "private":
                    found.append(read_compound(compound))
    return found


def public_types(pages: list[Declaration]) -> list[Declaration]:
    """Returns all types but the member aliases, such as a request's `reply`, ordered by name."""
    members = [member for page in pages for member in page.members
               if page.kind == "namespace" or member.kind == "enum"]
    types = [found for found in pages + members if found.is_type]
    return sorted(types, key=lambda found: found.name)
