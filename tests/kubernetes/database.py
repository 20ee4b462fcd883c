# SPDX-License-Identifier: BSD-3-Clause
"""The PostgreSQL server of servers.sh."""
from support import run

HOST = "10.244.0.1"
PASSWORD = "it's \"quoted\": $(HOME) \\n {{ x }} #1"


def execute(statement: str) -> None:
    run("psql", "--host", HOST, "--username", "trusted", "postgres", "--command", statement)


def create_role() -> None:
    execute(f"CREATE ROLE coppice LOGIN PASSWORD $text${PASSWORD}$text$")


def create(name: str, role: str = "coppice") -> str:
    """Returns the URL of the new database."""
    execute(f'CREATE DATABASE "{name}" OWNER {role}')
    return f"postgresql://{role}@{HOST}/{name}"
