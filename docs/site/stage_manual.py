# SPDX-License-Identifier: BSD-3-Clause
"""Writes MkDocs's input: mkdocs.yml, and the folder `pages` in the layout of the installed manual.

Usage: stage_manual.py WORK_DIRECTORY, which holds Doxygen's folder `xml`
"""
import json
import shutil
import sys
from pathlib import Path

from api_pages import INDEX, index_page, link_headings, link_names
from declarations import read_declarations
from listings import IMAGES, listing, page_for
from markdown_text import indent_lists, linked_files, redirect_links, unescape_table_code
from navigation import navigation
from public_headers import ROOT


def manual_files() -> list[str]:
    """Returns README.md, the pages in docs/, and all files that links lead to from there."""
    pages = [ROOT / "README.md", *sorted(ROOT.glob("docs/**/[!.]*.md"))]
    files = [str(page.relative_to(ROOT)) for page in pages]
    for name in files:  # grows while it is read
        if not name.endswith(".md"):
            continue
        for target in linked_files(name, (ROOT / name).read_text()):
            if target.startswith(("../", "/")) or not (ROOT / target).is_file():
                raise SystemExit(f"{name} links to {target}, which is no file of the source tree")
            if target not in files:
                files.append(target)
    return files


def main(work: Path) -> None:
    def destination(name: str) -> Path:
        path = work / "pages" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    files = manual_files()
    pages = {name: (ROOT / name).read_text() for name in files if name.endswith(".md")}
    settings = (ROOT / "docs/site/mkdocs.yml").read_text()
    nav = json.dumps(navigation(pages).as_setting())
    (work / "mkdocs.yml").write_text(f"{settings}nav: {nav}\n")

    declarations = read_declarations(work / "xml")
    destination(INDEX).write_text(index_page(declarations))
    reference = link_names(pages["docs/reference.md"], declarations)
    pages["docs/reference.md"] = link_headings(reference, declarations)
    for name in files:
        if name in pages:
            text = indent_lists(unescape_table_code(redirect_links(pages[name], page_for)))
            destination(name).write_text(text)
        elif name.endswith(IMAGES):
            shutil.copyfile(ROOT / name, destination(name))
        else:
            destination(page_for(name)).write_text(listing(name, ROOT / name))
    shutil.copyfile(ROOT / "runtime/dashboard/web/icon.svg", destination("icon.svg"))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
