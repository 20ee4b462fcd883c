# SPDX-License-Identifier: BSD-3-Clause
"""Uses examples/fleet from another origin, and a listener with TLS, in Chromium. Usage: fleet_test.py BUILD_DIRECTORY"""
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "examples"))  # for https_site

from cluster import eventually, request, require, run_scenarios
from https_site import Site
from launched import Launched
from webdriver import Browser, is_installed

CLIENT = """
  const base = `127.0.0.1:${arguments[0]}/lockers/7`;
  window.seen = {socket: [], stream: []};
  window.command = text => fetch(`http://${base}/commands`, {
    method: 'POST', headers: {Authorization: 'Bearer a', 'Idempotency-Key': text}, body: JSON.stringify({text}),
  }).then(response => response.status, () => 0);
  new EventSource(`http://${base}/commands?token=a&after=0`).onmessage = e => seen.stream.push(JSON.parse(e.data));
  const socket = new WebSocket(`ws://${base}/socket?token=a&after=0`);
  socket.onclose = e => seen.socket.push(e.code);
  socket.onmessage = e => {
    const {event, reply} = JSON.parse(e.data);
    if (event || reply) seen.socket.push(event ?? reply);
    if (event) socket.send('{"region":"north","firmware":"1","battery":80}');
  };
"""


def use_fleet() -> None:
    cluster = Launched(Path(sys.argv[1]).resolve(), "examples/fleet/fleet", (2, 2),
                       arguments=["--origin", "ORIGIN"])
    origin, file = f"http://127.0.0.1:{cluster.door + 1}", cluster.folder / "cluster.toml"
    file.write_text(file.read_text().replace("ORIGIN", origin))
    with cluster, Browser(cluster.folder) as page:
        def expect(script: str, value: object) -> None:
            eventually(lambda: require((got := page.run(f"return {script}")) == value, f"{script} is {got}"))

        eventually(lambda: [cluster.get("/rollouts/r?token=a", node) for node in (0, 1)])
        page.open(f"{origin}/openapi.json")
        page.run(CLIENT, cluster.door)
        expect("command('one')", 202)
        expect("seen", {"socket": ["one", {}], "stream": ["one"]})
        cluster.coppice("restart", "node-0", "--watch", "0")
        expect("command('two')", 202)
        expect("seen", {"socket": ["one", {}, 1001], "stream": ["one", "two"]})

        page.open(f"http://127.0.0.1:{cluster.door}/openapi.json")  # an origin that is not listed
        page.run(CLIENT, cluster.door + 1)
        expect("command('three')", 0)
        expect("seen", {"socket": [1006], "stream": []})

        for number in range(200):
            request(cluster.door, "POST", "/lockers/7/commands?token=a", f'{{"text":"later {number}"}}')
        token = (cluster.folder / "test.token").read_text().strip()
        page.open(f"http://127.0.0.1:{cluster.admin}/#token={token}")
        page.click("nav a", "State")
        page.click("option", "twins/commands")
        page.click(".keys button", "a:7")
        page.see("pre", '"value": "two"')
        page.click("button", "Next rows")
        page.see("pre", '"value": "later 199"')


def use_tls() -> None:
    with Site(Path(sys.argv[1]).resolve()) as site, Browser(site.folder) as page:
        page.open(f"https://127.0.0.1:{site.door}/")
        page.run("""
          window.seen = {};
          const stream = new EventSource('/news'), socket = new WebSocket(`wss://${location.host}/socket`);
          stream.onmessage = e => seen.stream = JSON.parse(e.data).text;
          socket.onmessage = e => { seen.socket = JSON.parse(e.data).event.text; socket.close(1000); };
          socket.onclose = e => seen.clean = e.wasClean;
          Promise.all([stream, socket].map(each => new Promise(opened => each.onopen = opened)))
            .then(() => fetch('/news', {method: 'POST', body: '{"text":"rain"}'}));
        """)
        expected = {"stream": "rain", "socket": "rain", "clean": True}
        eventually(lambda: require((got := page.run("return seen")) == expected, str(got)))


if not is_installed():
    print("skipped: chromium and chromedriver are not on the PATH; run ./dev check browser")
    sys.exit(77)
sys.exit(run_scenarios({"fleet": use_fleet, "tls": use_tls}, None))
