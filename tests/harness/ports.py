# SPDX-License-Identifier: BSD-3-Clause
"""Ports that no other test uses. examples/tickets/ports.sh describes the leases."""
import contextlib
import fcntl
import os
import socket
import threading
from collections.abc import Iterator

FIRST_PORT, BLOCK_SIZE, BLOCKS = 20000, 100, 120


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def leased_free_ports() -> Iterator[int]:
    """Leases each block when it reaches it, until this process exits."""
    for tried in range(BLOCKS):
        first = FIRST_PORT + (os.getpid() + tried) % BLOCKS * BLOCK_SIZE
        path = f"/tmp/coppice-ports-{first}"
        with contextlib.suppress(FileExistsError):
            os.mkdir(path)
            os.chmod(path, 0o755)  # whatever the umask is
        try:
            lock = os.open(path, os.O_RDONLY)
        except PermissionError:
            continue
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(lock)
            continue
        yield from filter(is_free, range(first, first + BLOCK_SIZE))


UNUSED = leased_free_ports()
MUTEX = threading.Lock()


def free_ports(count: int) -> list[int]:
    """Returns consecutive free ports that no earlier call has returned."""
    found: list[int] = []
    with MUTEX:
        for port in UNUSED:
            found = [*found, port] if found and port == found[-1] + 1 else [port]
            if len(found) == count:
                return found
    raise RuntimeError("all ports from 20000 to 31999 are leased; end the tests that still run")


def consecutive_ports(count: int) -> int:
    """Returns the first of `count` consecutive free ports."""
    return free_ports(count)[0]
