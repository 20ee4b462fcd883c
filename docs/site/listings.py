# SPDX-License-Identifier: BSD-3-Clause
"""Pages that show a linked source file, which a browser would otherwise download."""
from pathlib import Path

SUFFIX = ".listing"
IMAGES = (".png", ".svg", ".jpg")
LANGUAGES = {"CMakeLists.txt": "cmake", "Dockerfile": "docker"}  # others go by their suffix


def page_for(file: str) -> str:
    """Returns the target of a link to `file` in the site."""
    return file if file.endswith((".md", *IMAGES)) else f"{file}{SUFFIX}.md"


def is_listing(url: str) -> bool:
    return f"{SUFFIX}.html" in url


def listing(name: str, source: Path) -> str:
    language = LANGUAGES.get(source.name, source.suffix[1:])
    return f"# {name}\n\n`````{language}\n{source.read_text()}`````\n"
