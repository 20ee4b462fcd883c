# SPDX-License-Identifier: BSD-3-Clause
"""Adds Doxygen's pages to the index of the site's search, and removes the listings of source files.
It also makes the flags of the commands searchable, and gives the guide's pages their keywords.

Usage: extend_search.py XML_DIRECTORY SEARCH_INDEX
"""
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from declarations import Declaration, read_declarations
from listings import is_listing

FLAG_PAGES = ("docs/commands.html#", "docs/concepts/settings.html#built-in-flags")
# The common words that a page of the guide explains, and that its title lacks in this form. The
# search knows no word stems, and would find a type or an option that has such a word in its name.
KEYWORDS = {
    "docs/concepts/supervision.html": "supervisor restart backoff",
    "docs/concepts/failures.html": "retry timeout",
    "docs/concepts/idempotency.html": "idempotent",
    "docs/concepts/queues.html": "queue",
    "docs/concepts/routes.html": "route",
    "docs/concepts/cluster.html": "cluster",
    "docs/concepts/testing.html": "test simulation",
}


def entry(found: Declaration, text: str, anchor: str = "") -> dict[str, str]:
    return {"location": f"api/{found.url}{anchor}", "title": f"{found.name} (C++ {found.kind})",
            "text": text.replace("`", "")}


def entries_of(page: Declaration) -> Iterator[dict[str, str]]:
    if page.kind == "namespace":
        # The theme takes the first entry with an anchor for the page's own heading.
        yield entry(page, "")
        yield entry(page, "", "#top")
        overloads = {member.name: member for member in reversed(page.members)}
        yield from (entry(member, member.description) for member in overloads.values())
    elif page.kind != "header" or page.description:
        # Titles rank first, so an entry for each member would displace the pages of the manual.
        members = [f"{member.name.rpartition('::')[2]}: {member.description}"
                   for member in page.members]
        yield entry(page, " ".join([page.description, *members]))


def flag_words(text: str) -> str:
    """`--at-once` becomes `flag_at_once`, as it does in the queries of theme/search.js."""
    flags = sorted(set(re.findall(r"(?<![\w-])--([a-z][\w-]*)", text)))
    return "".join(f" flag_{flag.replace('-', '_')}" for flag in flags)


def main(xml: Path, file: Path) -> None:
    index = json.loads(file.read_text())
    index["docs"] = [found for found in index["docs"] if not is_listing(found["location"])]
    for found in index["docs"]:
        if found["location"].startswith(FLAG_PAGES):
            found["text"] += flag_words(found["text"])
    entries = {found["location"]: found for found in index["docs"]}
    for page, words in KEYWORDS.items():
        # The theme searches this title, but shows that of the page's first heading.
        entries[page]["title"] += f" {words}"
    index["docs"] += [found for page in read_declarations(xml) for found in entries_of(page)]
    file.write_text(json.dumps(index))


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
