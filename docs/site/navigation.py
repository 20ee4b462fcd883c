# SPDX-License-Identifier: BSD-3-Clause
"""Derives the site's navigation from the first pages of the manual, examples and internals."""
import re
from dataclasses import dataclass, field

from api_pages import INDEX
from listings import page_for
from markdown_text import ITEM, lines_of, linked_files


@dataclass
class Section:
    title: str
    entries: list["Section | str"] = field(default_factory=list)

    def add_section(self, title: str) -> "Section":
        section = Section(title)
        self.entries.append(section)
        return section

    def pages(self) -> list[tuple["Section", str]]:
        """Returns all pages in their order, each with the section that holds it."""
        return [page for entry in self.entries
                for page in (entry.pages() if isinstance(entry, Section) else [(self, entry)])]

    def section_of(self, page: str) -> "Section":
        [section] = [section for section, name in self.pages() if name == page]
        return section

    def add_after(self, earlier: str, page: str) -> None:
        section = self.section_of(earlier)
        section.entries.insert(section.entries.index(earlier) + 1, page)

    def as_setting(self) -> list[object]:
        """Returns the entries in the form of MkDocs's `nav`."""
        setting: list[object] = []
        for entry in self.entries:
            if isinstance(entry, str):
                file_name = entry.rpartition("/")[2]
                setting.append(entry if entry.endswith(".md") else {file_name: page_for(entry)})
            elif entry.pages():
                setting.append({entry.title: entry.as_setting()})
        return setting


def add_listed(top: Section, name: str, text: str, placed: set[str]) -> None:
    """Adds the links in the lists and tables of a page, unless they have a place already.

    A `##` heading begins a section. A table's row in bold begins a section within that one.
    """
    section = group = top
    is_in_list = False
    for line, is_code in lines_of(text):
        is_in_list = bool(ITEM.match(line)) or is_in_list and line.startswith(" ")
        if is_code:
            continue
        if line.startswith("## "):
            section = group = top.add_section(line[3:])
        elif bold := re.fullmatch(r"\| \*\*(.*)\*\* \|[ |]*", line):
            group = section.add_section(bold[1])
        elif is_in_list or line.startswith("|"):
            for page in linked_files(name, line):
                if page not in placed:
                    placed.add(page)
                    group.entries.append(page)


def navigation(pages: dict[str, str]) -> Section:
    """`pages` has the text of each Markdown file, by its path from the root."""
    manual, examples, internals = "docs/README.md", "examples/README.md", "docs/internals/README.md"
    changelog = "docs/changelog.md"
    top = Section("", [Section("Home", ["README.md"])])
    placed = {"README.md", manual, examples, internals, INDEX}
    add_listed(top, manual, pages[manual], placed)
    first_section, first_page = top.pages()[1]
    first_section.entries.insert(first_section.entries.index(first_page), manual)
    top.add_after("docs/reference.md", INDEX)
    releases = [page for page in dict.fromkeys(linked_files(changelog, pages[changelog]))
                if page.startswith("docs/releases/")]
    top.section_of(changelog).add_section("Release notes").entries += releases
    placed.update(releases)
    for title, name in ("Examples", examples), ("Internals", internals):
        section = top.add_section(title)
        section.entries.append(name)
        add_listed(section, name, pages[name], placed)

    # A page that no list has follows the page that links to it most often.
    while unplaced := sorted(pages.keys() - placed):
        links = {name: linked_files(name, pages[name]) for _, name in top.pages() if name in pages}
        linked = [page for page in unplaced if any(page in targets for targets in links.values())]
        if not linked:
            raise SystemExit(f"no page of the manual links to {', '.join(unplaced)}")
        for page in reversed(linked):
            top.add_after(max(reversed(links), key=lambda name: links[name].count(page)), page)
            placed.add(page)
    return top
