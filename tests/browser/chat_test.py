# SPDX-License-Identifier: BSD-3-Clause
"""Uses examples/chat in two Chromium windows, and kills the node of one. Usage: chat_test.py BUILD_DIRECTORY"""
import json
import signal
import sys
from pathlib import Path

from cluster import Cluster, Node, eventually, request, require, run_scenarios
from webdriver import ENTER, TAB, Browser, is_installed

ROOM = "<i>a&b</i>/../?#"
ADA = "<img src=x onerror=alert(1)>"
MARKUP = "<script>alert(2)</script><b>\"&amp;'</b>"
UPGRADE = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
           "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="}


def origin_of(node: Node) -> str:
    return f"http://127.0.0.1:{node.service_port}"


class Chat(Cluster):
    """Runs the nodes without `coppice up`, so that a killed one stays down."""

    def __init__(self) -> None:
        super().__init__("")

    def start_nodes(self, build: Path) -> None:
        self.start_store(build / "runtime/coppice")
        for node in self.nodes:
            node.process.start(
                build / "examples/chat/chat", "--config", "cluster.toml", "--node", node.name,
                "--listen", f"127.0.0.1:{node.service_port}", "--origins", *map(origin_of, self.nodes))
        eventually(self.check_ready)


class Window:
    """A user's window. It is used only with the keyboard."""

    def __init__(self, browser: Browser, node: Node, user: str, room: str = ROOM) -> None:
        self.browser = browser
        self.handle = browser.command("POST", "/window/new", type="window")["handle"]
        self.page().open(origin_of(node))
        browser.command("POST", "/goog/cdp/execute", cmd="Emulation.setFocusEmulationEnabled",
                        params={"enabled": True})  # only one window has the real focus
        browser.see("[name=user]:focus")
        browser.press(user + TAB + room + ENTER)
        browser.see("#status", "Connected")

    def page(self) -> Browser:
        self.browser.command("POST", "/window", handle=self.handle)
        return self.browser

    def people(self) -> list[tuple[str, str]]:
        """The name and the node of each listed person."""
        return [(name, node) for name, node in self.page().run(
            "return [...document.querySelectorAll('#people li')]"
            ".map(person => [...person.children].map(part => part.textContent))")]

    def lists(self, *people: tuple[str, str]) -> None:
        eventually(lambda: require((got := self.people()) == list(people), f"{got} is not {people}"))

    def say(self, text: str) -> None:
        self.page().press(text + ENTER)

    def hears(self, user: str, text: str) -> None:
        self.page().see("#log .message", user, text)

    def send_frame(self, **fields: str) -> None:
        """Bypasses the checks of the page, by replacing the next frame on its socket."""
        self.page().run("""const frame = arguments[0], send = WebSocket.prototype.send;
                           WebSocket.prototype.send = function () {
                             WebSocket.prototype.send = send;
                             this.send(frame);
                           };""", json.dumps(fields))
        self.say("x")


def check_handshakes(node: Node, peer: Node) -> None:
    def status(query: str, origin: str = origin_of(peer)) -> int:
        return request(node.service_port, "GET", f"/socket?{query}", None, UPGRADE | {"Origin": origin})[0]

    require(status("room=r&user=u") == 101, "the origin of another node is refused")
    require(status(f"room={'%C3%A4' * 32}&user={'u' * 32}") == 101, "names of 32 characters are refused")
    require(status("room=r&user=u", "http://127.0.0.1:1") == 403, "an unlisted origin is accepted")
    for query in ("room=r", "user=u", "room=&user=u", "room=r&user=", "room=r&user=a%0Ab",
                  f"room={'r' * 33}&user=u", f"room=r&user={'u' * 33}"):
        require(status(query) == 400, f"{query} is accepted")


def check_messages(ada: Window, bob: Window) -> None:
    ada.say(MARKUP)
    for window in (ada, bob):
        window.hears(ADA, MARKUP)
        require(window.page().texts("#room") == [ROOM], "the room's name has changed")
        require(not window.page().texts("body :is(img, i, b, script)"), "text has become HTML")
    require(bob.page().run("try { document.body.innerHTML = ''; } catch { return true; }"),
            "the page has no Content-Security-Policy")

    ada.send_frame(text="y" * 501)
    ada.page().see("#log .note", "1 to 500 characters")
    ada.send_frame(text="z" * 500, user="bob", room="other")
    bob.hears(ADA, "z" * 500)
    require(len(bob.page().texts("#log .message")) == 2, "a refused message was published")


def use_chat() -> None:
    with Chat() as chat, Browser(chat.folder) as browser:
        chat.start_nodes(Path(sys.argv[1]).resolve())
        check_handshakes(*chat.nodes[:2])

        eve = Window(browser, chat.nodes[0], "eve", "other")
        eventually(lambda: require("bot" in dict(eve.people()), "the bot is not listed"))
        [doomed] = [node for node in chat.nodes if node.name == dict(eve.people())["bot"]]
        survivors = [node for node in chat.nodes if node is not doomed]
        ada, bob = Window(browser, doomed, ADA), Window(browser, survivors[0], "bob")
        for window in (ada, bob):
            window.lists((ADA, doomed.name), ("bob", survivors[0].name), ("bot", doomed.name))
        check_messages(ada, bob)
        bob.say("/count")
        bob.hears("bot", "People in this room: 2.")
        require(not eve.page().texts("#log .message"), "a message has reached another room")

        doomed.process.stop(signal.SIGKILL)

        def has_moved() -> None:
            people = bob.people()
            require([name for name, _ in people] == [ADA, "bob", "bot"]
                    and doomed.name not in [node for _, node in people], f"bob sees {people}")
        eventually(has_moved)
        people = bob.people()
        ada.lists(*people)
        ada.say("/where")
        bob.hears(ADA, "/where")
        ada.hears("bot", f"I run on {dict(people)['bot']}.")

        ada.page().tab_to("#leave")
        browser.press(ENTER)
        bob.lists(*people[1:])
        for node in survivors:
            node.process.stop()


if not is_installed():
    print("skipped: chromium and chromedriver are not on the PATH; run ./dev check browser")
    sys.exit(77)
sys.exit(run_scenarios({"chat": use_chat}, None))
