# SPDX-License-Identifier: BSD-3-Clause
"""Builds and serves the manual's site with docs/site/build.sh, and reads it in Chromium.

Usage: tests/harness/run.sh tests/browser/site_test.py
"""
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from webdriver import ENTER, Browser, is_installed

ROOT = Path(__file__).resolve().parents[2]
RESULT = ".md-search-result__link"


@contextlib.contextmanager
def served_site(folder: Path) -> Iterator[str]:
    """Yields the site's address. The server's log of requests goes to a file in `folder`."""
    log = folder / "site.log"
    with open(log, "w") as errors:
        server = subprocess.Popen(
            [ROOT / "docs/site/build.sh", "--serve"], env={**os.environ, "COPPICE_DOCS_PORT": "0"},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, text=True,
            start_new_session=True)
    try:
        assert server.stdout
        matches = (re.search(r"http://[^/]+/", line) for line in server.stdout)
        address = next(filter(None, matches), None)
        assert address, f"the site was not built:\n{log.read_text()}"
        assert address[0].startswith("http://127.0.0.1:"), f"the site is served at {address[0]}"
        yield address[0]
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
        server.wait()


def check_requests(page: Browser, site: str) -> None:
    """Checks the open page. Chromium resolves no name, so the console reports any other request."""
    requested = page.run("return performance.getEntriesByType('resource').map(entry => entry.name)")
    assert any(url.startswith(site) for url in requested), "Chromium has recorded no request"
    foreign = [url for url in requested if not url.startswith(site)]
    assert not foreign, f"the page has requested {foreign}"
    errors = [entry["message"] for entry in page.console() if entry["level"] == "SEVERE"]
    assert not errors, f"the console shows {errors}"


def search_finds_a_metric(page: Browser, site: str) -> None:
    page.open(site)
    page.click(".md-search__input")
    page.press("coppice_queue_dead")
    page.see(f"{RESULT}[href*='concepts/monitoring.html#']", "Queues and the outbox")
    check_requests(page, site)
    page.click(f"{RESULT}[href*='concepts/monitoring.html#']", "Queues and the outbox")
    page.see("td", "coppice_queue_dead")
    check_requests(page, site)


def search_ranks_the_command_of_a_flag_first(page: Browser, site: str) -> None:
    for flag, command in ("--at-once", "chaos"), ("--watch", "restart"), ("--recovery", "chaos"):
        page.open(site)
        page.click(".md-search__input")
        page.press(flag)
        page.see(f".md-search-result__item:first-child {RESULT}[href*='commands.html']",
                 f"coppice {command}")


def reference_leads_to_durable_and_back(page: Browser, site: str) -> None:
    page.open(f"{site}docs/reference.html")
    page.see("h3 a", "runtime/durable/durable.hpp")
    check_requests(page, site)
    page.click("h3 a", "runtime/durable/durable.hpp")
    page.see(".title", "durable.hpp")
    check_requests(page, site)
    page.click(".memberdecls a[href='classcoppice_1_1durable.html']")
    page.see(".title", "coppice::durable<")
    page.see(".contents", "#include <coppice/runtime/durable/durable.hpp>", "state survives")
    page.see(".memberdecls", "change ()")
    check_requests(page, site)
    page.click("#site a", "Manual")
    page.see("h1", "Coppice manual")


def search_from_an_api_page_finds_a_qualified_name(page: Browser, site: str) -> None:
    page.open(f"{site}api/classcoppice_1_1durable.html")
    page.click("#site input")
    page.press(f"tcp::listener{ENTER}")
    page.see(RESULT, "tcp::listener (C++ class)")
    check_requests(page, site)


def main() -> int:
    if not (is_installed() and shutil.which("mkdocs") and shutil.which("doxygen")):
        print("skipped: chromium, chromedriver, mkdocs or doxygen is not on the PATH; "
              "run ./dev check browser")
        return 77
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # unwinding ends the child processes
    with tempfile.TemporaryDirectory(prefix="coppice-test-", ignore_cleanup_errors=True) as folder:
        with served_site(Path(folder)) as site, Browser(Path(folder)) as page:
            for scenario in (search_finds_a_metric, search_ranks_the_command_of_a_flag_first,
                             reference_leads_to_durable_and_back,
                             search_from_an_api_page_finds_a_qualified_name):
                scenario(page, site)
                print(f"PASSED {scenario.__name__}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
