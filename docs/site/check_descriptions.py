# SPDX-License-Identifier: BSD-3-Clause
"""Checks that every public type has a description, except in the exempt headers.

Usage: check_descriptions.py XML_DIRECTORY LIST_OF_EXEMPT_HEADERS
"""
import sys
from pathlib import Path

from declarations import public_types, read_declarations


def main(xml: Path, exemptions: Path) -> None:
    exempt = {line for line in exemptions.read_text().splitlines() if line and line[0] != "#"}
    pages = read_declarations(xml)
    types = [found for found in public_types(pages) if found.header not in exempt]
    errors = [f"{found.header}: the {found.kind} {found.name} has no description; "
              "write a /// comment directly above it" for found in types if not found.description]
    errors += [f"{exemptions}: {header} is not a public header"
               for header in sorted(exempt - {page.header for page in pages})]
    if not types:
        errors.append(f"{xml} has no public type to check")
    if errors:
        raise SystemExit("\n".join(errors))
    print(f"{len(types)} public types have a description")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
