# SPDX-License-Identifier: BSD-3-Clause
"""Checks that every public type has a description, except in the headers of old_headers.txt.

Usage: check_descriptions.py XML_DIRECTORY
"""
import sys
from pathlib import Path

from declarations import public_types, read_declarations
from public_headers import old_headers


def main(xml: Path) -> None:
    exempt = old_headers()
    pages = read_declarations(xml)
    types = [found for found in public_types(pages) if found.header not in exempt]
    errors = [f"{found.header}: the {found.kind} {found.name} has no description; "
              "write a /// comment directly above it" for found in types if not found.description]
    errors += [f"docs/site/old_headers.txt: {header} is not a public header"
               for header in sorted(exempt - {page.header for page in pages})]
    if not types:
        errors.append(f"{xml} has no public type to check")
    if errors:
        raise SystemExit("\n".join(errors))
    print(f"{len(types)} public types have a description")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
