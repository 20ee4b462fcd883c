# SPDX-License-Identifier: BSD-3-Clause
"""Drives a headless Chromium through the W3C WebDriver protocol."""
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

from cluster import Failure, eventually, request, require
from ports import free_ports

TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"
END, HOME, LEFT, RIGHT, DOWN = "\ue010", "\ue011", "\ue012", "\ue014", "\ue015"

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
         "--disable-background-networking", "--disable-component-update", "--disable-sync",
         "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
         "--disable-dev-shm-usage", "--window-size=1400,1000"]


def is_installed() -> bool:
    return bool(shutil.which("chromium") and shutil.which("chromedriver"))


class Browser:
    """One tab. `see`, `click` and `tab_to` wait until their element appears."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.port = free_ports(1)[0]
        self.prefix = ""
        with open(folder / "chromedriver.log", "ab") as log:
            self.driver = subprocess.Popen(
                ["chromedriver", f"--port={self.port}"], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, start_new_session=True, env={**os.environ, "TMPDIR": str(folder)})

    def __enter__(self) -> "Browser":
        flags = [*FLAGS, f"--user-data-dir={self.folder / 'profile'}"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")  # Chromium refuses to run its sandbox as root
        try:
            eventually(lambda: self.command("GET", "/status"))
            session = self.command("POST", "/session", capabilities={"alwaysMatch": {
                "goog:chromeOptions": {"binary": shutil.which("chromium"), "args": flags},
                "acceptInsecureCerts": True,  # tests issue their own
                "goog:loggingPrefs": {"browser": "ALL"}}})
        except BaseException:
            self.__exit__()
            raise
        self.prefix = f"/session/{session['sessionId']}"
        return self

    def __exit__(self, *_: object) -> None:
        if self.prefix:
            request(self.port, "DELETE", self.prefix)
        os.killpg(self.driver.pid, signal.SIGKILL)
        self.driver.wait()

    def command(self, method: str, path: str, /, **body: object) -> Any:
        status, text = request(
            self.port, method, self.prefix + path, json.dumps(body) if method == "POST" else None)
        require(status == 200, f"WebDriver {path}: {status} {text[:400]}")
        return json.loads(text)["value"]

    def open(self, url: str) -> None:
        self.command("POST", "/url", url=url)
        self.run("performance.setResourceTimingBufferSize(100000)")  # tests count requests

    def run(self, script: str, *arguments: object) -> Any:
        return self.command("POST", "/execute/sync", script=script, args=arguments)

    def find(self, selector: str, *texts: str) -> dict[str, str]:
        """Returns the first element that matches the selector and contains all the texts."""
        element: dict[str, str] | None = self.run(
            """const [selector, texts] = arguments;
               return [...document.querySelectorAll(selector)].find(
                 element => texts.every(text => element.innerText.includes(text)));""",
            selector, texts)
        if not element:
            raise Failure(f"no {selector} contains {texts}. The page shows:\n"
                          + self.run("return document.body.innerText")[:3000])
        return element

    def texts(self, selector: str) -> list[str]:
        return list(self.run(
            "return [...document.querySelectorAll(arguments[0])].map(e => e.innerText)", selector))

    def see(self, selector: str, *texts: str) -> None:
        eventually(lambda: self.find(selector, *texts))

    def see_none(self, selector: str) -> None:
        eventually(lambda: require(not self.texts(selector), f"{selector} does not disappear"))

    def click(self, selector: str, *texts: str) -> None:
        def attempt() -> None:
            [element] = self.find(selector, *texts).values()
            self.command("POST", f"/element/{element}/click")
        eventually(attempt)

    def press(self, keys: str) -> None:
        """Types into the element that has the focus."""
        strokes = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self.command("POST", "/actions", actions=[{"type": "key", "id": "k", "actions": strokes}])

    def tab_to(self, selector: str, *texts: str) -> None:
        self.see(selector, *texts)
        for _ in range(40):
            self.press(TAB)
            try:
                self.find(f"{selector}:focus", *texts)
                return
            except Failure:
                continue
        raise Failure(f"the Tab key does not reach {selector} with {texts}")

    def console(self) -> list[dict[str, Any]]:
        """Returns the messages since the previous call."""
        return list(self.command("POST", "/se/log", type="browser"))
