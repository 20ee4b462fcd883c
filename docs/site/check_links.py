# SPDX-License-Identifier: BSD-3-Clause
"""Checks that the built site's links and anchors exist, and that no page loads from another host.

MkDocs checks neither anchors nor the links between its pages and Doxygen's.

Usage: check_links.py SITE_DIRECTORY
"""
import json
import posixpath
import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, text: str) -> None:
        super().__init__()
        self.anchors = {""}
        self.links: set[str] = set()
        self.resources: set[str] = set()
        self.feed(text)

    def handle_starttag(self, tag: str, attributes: list[tuple[str, str | None]]) -> None:
        for name, value in attributes:
            if value and (name == "id" or (tag, name) == ("a", "name")):
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                (self.links if tag == "a" else self.resources).add(value)


def is_external(url: str) -> bool:
    return any(urlsplit(url)[:2])


def is_from_doxygen(name: str) -> bool:
    """Doxygen links to the anchors of friends and nested types that it hides."""
    return name.startswith("api/") and name != "api/index.html"


def main(site: Path) -> None:
    files = {str(file.relative_to(site)) for file in site.rglob("*")}
    pages = {name: Page((site / name).read_text()) for name in files if name.endswith(".html")}
    links = [(name, url) for name, page in pages.items() for url in page.links | page.resources
             if not is_external(url)]
    links += [("the search index", entry["location"] or "index.html")
              for entry in json.loads((site / "search/search_index.json").read_text())["docs"]]

    errors = [f"{name} loads {url} from another host"
              for name, page in pages.items() for url in page.resources if is_external(url)]
    for name, url in links:
        path, _, anchor = unquote(url).partition("#")
        target = posixpath.normpath(posixpath.join(posixpath.dirname(name), path)) if path else name
        target = target.lstrip("/")
        if target not in files and target not in ("", "."):
            errors.append(f"{name}: {url}: no such file")
        elif target in pages and anchor not in pages[target].anchors and not is_from_doxygen(name):
            errors.append(f"{name}: {url}: no such anchor")
    if errors:
        raise SystemExit("\n".join(sorted(errors)))
    print(f"{len(links)} links in {len(pages)} pages checked")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
