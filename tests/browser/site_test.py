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


def first_results(page: Browser, site: str, query: str) -> list[str]:
    """Returns the pages of the first three results. A query in the URL is searched as a whole."""
    page.open(f"{site}?q={query}")
    page.see(RESULT)
    links = page.run("return [...document.querySelectorAll(arguments[0])].map(link => link.href)",
                     f".md-search-result__item:nth-child(-n + 3) > {RESULT}:first-child")
    return [re.split("[?#]", link)[0] for link in links]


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


def search_ranks_the_guide_high_for_common_words(page: Browser, site: str) -> None:
    guide = (ROOT / "docs/README.md").read_text().partition("## Guide")[2].partition("\n## ")[0]
    pages = {f"{site}docs/{name}.html"
             for name in re.findall(r"^\d+\. \[.*?\]\((.*?)\.md\)", guide, re.M)}
    for word in "supervisor", "durable", "retry", "timeout":
        first = first_results(page, site, word)
        assert pages.intersection(first), f"the first results for {word} are {first}"


def search_ranks_a_specific_page_above_the_guide(page: Browser, site: str) -> None:
    for query, expected in (("durable_ask", "api/classcoppice_1_1durable__ask.html"),
                            ("supervisor_report", "api/classcoppice_1_1supervisor__report.html"),
                            ("kafka", "docs/concepts/kafka.html")):
        first = first_results(page, site, query)
        assert site + expected in first, f"the first results for {query} are {first}"


def builder_shows_its_calls(page: Browser, site: str) -> None:
    page.open(f"{site}api/classcoppice_1_1children.html")
    page.see(".memproto", "singleton", "const group_options &")
    page.see(".fragment", ".max_in_flight = 16")
    code = " ".join(page.texts(".memproto, .memberdecls td[class*=Item], .fragment"))
    assert "any_argument" not in code, "the page shows an overload that explains a mistake"


def each_call_has_its_row_of_the_reference(page: Browser, site: str) -> None:
    for name, call, row in (("children", "subscribe_volatile", "without storing or retrying them"),
                            ("actor__base", "unlink", "Removes a link.")):
        page.open(f"{site}api/classcoppice_1_1{name}.html")
        page.see(".memitem", call, row)
        bare = [text for text in page.texts(".memitem:not(:has(.memdoc p)) .memproto")
                if "(" in text and not re.search(r"::~?(children|actor_base|operator=)\s+\(", text)]
        assert not bare, f"these calls have no description: {bare}"
        assert "Inherited by" not in page.texts(".contents")[0], f"{name} lists derived classes"


def listener_types_have_their_pages(page: Browser, site: str) -> None:
    page.open(f"{site}api/index.html")
    page.click("td a", "http::listener_state")
    page.see(".title", "http::listener_state Struct")
    page.open(f"{site}api/classcoppice_1_1http_1_1listener.html")
    page.see(".contents", "#include <coppice/runtime/http/listener.hpp>", "Errors map to statuses")


def navigation_lists_the_notes_of_each_release(page: Browser, site: str) -> None:
    page.open(f"{site}docs/upgrading.html")
    for notes in (ROOT / "docs/releases").glob("*.md"):
        page.see(".md-nav[aria-label='Release notes'] a", f"Release {notes.stem}")


def reference_links_each_listed_name(page: Browser, site: str) -> None:
    page.open(f"{site}docs/reference.html")
    page.click("p a[href*='structcoppice_1_1table.html#']", "erase")
    page.see(".memitem", "erase", "The row need not exist.")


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
                             search_ranks_the_guide_high_for_common_words,
                             search_ranks_a_specific_page_above_the_guide,
                             builder_shows_its_calls,
                             each_call_has_its_row_of_the_reference,
                             listener_types_have_their_pages,
                             navigation_lists_the_notes_of_each_release,
                             reference_links_each_listed_name, reference_leads_to_durable_and_back,
                             search_from_an_api_page_finds_a_qualified_name):
                scenario(page, site)
                print(f"PASSED {scenario.__name__}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
