# SPDX-License-Identifier: BSD-3-Clause
"""The Markdown that leads from the manual to Doxygen's pages."""
import html
import re

from declarations import Declaration, public_types
from public_headers import HEADER

INDEX = "api/README.md"


def link(found: Declaration, folder: str = "") -> str:
    """Uses HTML, because MkDocs would not find the target of a Markdown link among its files."""
    return f'<a href="{folder}{found.url}"><code>{html.escape(found.name)}</code></a>'


def headers_of(pages: list[Declaration]) -> dict[str, Declaration]:
    return {page.name: page for page in pages if page.kind == "header"}


def link_headings(reference: str, pages: list[Declaration]) -> str:
    """Links each header in a heading of docs/reference.md to its page."""
    headers = headers_of(pages)

    def link_header(name: re.Match[str]) -> str:
        return link(headers[name[1]], "../api/") if name[1] in headers else name[0]

    return re.sub(r"^### .*", lambda line: HEADER.sub(link_header, line[0]), reference, flags=re.M)


def link_names(reference: str, pages: list[Declaration]) -> str:
    """Links each name in the lists of docs/reference.md to its description."""
    everything = pages + [member for page in pages for member in page.members]

    def link_section(section: re.Match[str]) -> str:
        headers = HEADER.findall(section[0].partition("\n")[0])
        declared = [found for found in everything if found.header in headers]
        scope = ""

        def link_name(name: re.Match[str]) -> str:
            """A name before a parenthesis is the scope of those within it."""
            nonlocal scope
            full_name = f"::{scope}{name[1]}"
            candidates = [found for found in declared if f"::{found.name}".endswith(full_name)]
            scope = {" (": f"{name[1]}::", ")": "", "": scope}[name[2]]
            if not candidates:
                return name[0]  # declared with `using`, which Doxygen omits
            url = min(candidates, key=lambda found: found.name.count("::")).url
            return f'<a href="../api/{url}"><code>{name[1]}</code></a>{name[2]}'

        def link_list(names: re.Match[str]) -> str:
            return re.sub(r"`([\w:]+)`( \(|\)|)", link_name, " ".join(names[0].split())) + "\n"

        return re.sub(r"^Names: (?:.+\n)+", link_list, section[0], flags=re.M)

    return re.sub(r"^### .*\n(?:(?!##).*\n)*", link_section, reference, flags=re.M)


def index_page(pages: list[Declaration]) -> str:
    """Lists the types by namespace, and then the headers."""
    headers = headers_of(pages)
    namespaces = sorted((page for page in pages if page.kind == "namespace"),
                        key=lambda page: (page.name != "coppice", page.name))
    nested = tuple(f"{page.name}::" for page in namespaces)
    lines = ["# Types and headers", "",
             "These pages show each public declaration with its full signature and its comment.",
             "The [API reference](../docs/reference.md) presents the same names by task."]
    for namespace in namespaces:
        is_top = namespace.name == "coppice"
        types = [found for found in public_types(pages) if
                 (not found.name.startswith(nested) if is_top
                  else found.name.startswith(f"{namespace.name}::"))]
        if not types and not namespace.members:
            continue
        title = "coppice" if is_top else f"coppice::{namespace.name}"
        lines += ["", f"## `{title}`", "",
                  f"The page of {link(namespace)} also lists its functions."]
        if types:
            lines += ["", "| Type | Description |", "|---|---|"]
        lines += [f"| {link(found)} | {found.summary or f'See {link(headers[found.header])}.'} |"
                  for found in types]
    lines += ["", "## Headers", "", "Paths are relative to `coppice/`.", "",
              "| Header | Description |", "|---|---|"]
    lines += [f"| {link(header)} | {header.summary} |" for _, header in sorted(headers.items())]
    return "\n".join(lines) + "\n"
