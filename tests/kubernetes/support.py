# SPDX-License-Identifier: BSD-3-Clause
"""Commands, requests and waiting, for the tests in this directory."""
import http.client
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from cluster import Failure, eventually, require

MANUAL = Path(__file__).resolve().parents[2] / "docs/operating/kubernetes"
CHART = str(MANUAL / "chart")
PATIENCE_SECONDS = 240


def run(*command: str, stdin: str = "", timeout: float = 2 * PATIENCE_SECONDS) -> str:
    """Returns the standard output. The failure of a command has both of its outputs."""
    done = subprocess.run(command, input=stdin, text=True, capture_output=True, timeout=timeout)
    require(done.returncode == 0,
            f"{Path(command[0]).name} exited with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def require_refusal(action: Callable[[], object], reason: str) -> None:
    try:
        action()
    except Failure as failure:
        require(reason in str(failure), f"expected '{reason}', but {failure}")
    else:
        raise Failure(f"succeeded, but should have failed with '{reason}'")


def wait_until(what: str, condition: Callable[[], object], interval: float = 1) -> None:
    """A condition that raises a Failure counts as false."""
    try:
        eventually(lambda: require(condition(), "the condition is false"),
                   seconds=PATIENCE_SECONDS, interval=interval)
    except Failure as failure:
        raise Failure(f"timed out waiting until {what}, {failure}") from None


def require_throughout(seconds: float, what: str, condition: Callable[[], object]) -> None:
    """Watches for something that must not happen."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(1)
        require(condition(), f"no longer true: {what}")


def request(address: str, path: str, method: str = "GET") -> str:
    """Returns the body of a 2xx response."""
    connection = http.client.HTTPConnection(address, timeout=10)
    try:
        connection.request(method, path)
        response = connection.getresponse()
        body = response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        raise Failure(f"{method} {path}: {error}") from error
    finally:
        connection.close()
    require(response.status < 300, f"{method} {path}: status {response.status}: {body}")
    return body
