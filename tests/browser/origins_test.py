# SPDX-License-Identifier: BSD-3-Clause
"""Uses origins_service.cpp in Chromium: from another origin, and behind the manual's nginx configuration.

Usage: origins_test.py BUILD_DIRECTORY cross_origin|nginx
"""
import contextlib
import http.client
import socket
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

from cluster import DEADLINE, Process, eventually, require, run_scenarios, shows
from ports import free_ports
from webdriver import Browser, is_installed

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(sys.argv[1]).resolve()

CLIENT = """
  const base = arguments[0];
  window.call = (path, options) => fetch(base + path, {credentials: 'include', ...options}).then(
    r => [r.status, r.headers.get('Retry-After'), r.headers.get('WWW-Authenticate')].filter(Boolean).join(' '),
    () => 'network error');
  window.publish = text => call('/news?token=t', {method: 'PUT', body: JSON.stringify({text})});
  window.reconnects = path => new Promise(done => {
    const stream = new EventSource(base + path);
    stream.onerror = () => { done(stream.readyState == EventSource.CONNECTING); stream.close(); };
  });
  window.fromSocketToStream = text => new Promise(done => {
    const stream = new EventSource(base + '/news?token=t');
    stream.onerror = () => done('no stream');
    stream.onmessage = e => { done(JSON.parse(e.data).text); stream.close(); };
    stream.onopen = () => {
      const socket = new WebSocket(base.replace('http', 'ws') + '/socket?token=t');
      socket.onerror = () => done('no socket');
      socket.onopen = () => socket.send(JSON.stringify({text}));
    };
  });
"""


def skip(why: str) -> NoReturn:
    print(f"skipped: {why}")
    sys.exit(77)


def expect(page: Browser, script: str, value: object) -> None:
    got = page.run(f"return {script}")
    require(got == value, f"{script} is {got!r}, not {value!r}")


class Service(Process):
    def __init__(self, parent: Path, *arguments: str | Path) -> None:
        super().__init__("service", Path(tempfile.mkdtemp(dir=parent)))
        self.port = free_ports(1)[0]
        self.address = f"127.0.0.1:{self.port}"
        self.url = f"http://{self.address}"
        self.command = [BUILD / "tests/browser/origins_service", "--listen", self.address,
                        "--data", self.folder / "origins.db", *arguments]

    def wait_for_log(self, text: str) -> None:
        eventually(lambda: shows((self.folder / "service.log").read_text(), text))


@contextlib.contextmanager
def service(folder: Path, *arguments: str | Path) -> Iterator[Service]:
    with contextlib.closing(Service(folder, *arguments)) as started:
        started.start()
        started.wait_for_log("listens")
        yield started


def use_cross_origin(folder: Path, page: Browser, home: Service) -> None:
    page.open(f"{home.url}/page")
    with service(folder) as api:  # it does not list the page's origin
        page.run(CLIENT, api.url)
        expect(page, "publish('x')", "network error")
        expect(page, "call('/news', {method: 'POST', body: 'x'.repeat(1.1e6)})", "network error")

    with service(folder, "--origin", home.url) as api:
        page.open(f"{api.url}/page")  # caches a response to a request without an Origin
        page.open(f"{home.url}/page")
        page.run(CLIENT, api.url)
        expect(page, "call('/page')", "200")
        expect(page, "fromSocketToStream('rain')", "rain")
        expect(page, "publish('x'.repeat(1.1e6))", "413")
        expect(page, "publish('x'.repeat(20e6))", "413")
        expect(page, "call('/news', {headers: {Authorization: 'Bearer old'}})",
               '401 Bearer realm="coppice", error="invalid_token"')

    with service(folder, "--origin", home.url, "--deadline", "1000") as api:
        page.run(CLIENT, api.url)
        expect(page, "call('/hang')", "504")

    for limit in ("--in-flight", "--connections"):
        with (service(folder, "--origin", home.url, limit, "1") as api,
              socket.create_connection(("127.0.0.1", api.port), DEADLINE) as occupant):
            occupant.sendall(b"GET /hang HTTP/1.1\r\nHost: x\r\n\r\n")
            api.wait_for_log("a request hangs")
            page.run(CLIENT, api.url)
            # At the connection limit, a browser that is starved of CPU can send its header too late.
            eventually(lambda: expect(page, "publish('x')", "503 1"))
            eventually(lambda: expect(page, "reconnects('/news?token=t')", True))


def nginx_configuration(port: int, first: Service, second: Service) -> str:
    """The manual's example with other addresses, and with all of nginx's files in its prefix."""
    example = (ROOT / "docs/concepts/http.md").read_text().split("```nginx\n")[1].split("```")[0]
    for old, new in {"listen 443": f"listen 127.0.0.1:{port}", "127.0.0.1:8080": first.address,
                     "127.0.0.1:8081": second.address}.items():
        require(example.count(old) == 1, f"the manual's example must contain '{old}' once")
        example = example.replace(old, new)
    paths = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "scgi", "uwsgi"))
    return f"daemon off; master_process off; pid nginx.pid; events {{}} http {{ access_log off; {paths}\n{example} }}"


def check_scheme(folder: Path, port: int) -> None:
    """On a port with TLS, only https is the service's own origin."""
    tls = ssl.create_default_context(cafile=folder / "shop.pem")
    for scheme, expected in {"https": 200, "http": 403}.items():
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=DEADLINE, context=tls)) as client:
            client.request("PUT", "/news?token=t", '{"text":"x"}', {"Origin": f"{scheme}://127.0.0.1:{port}"})
            status = client.getresponse().status
            require(status == expected, f"a page from {scheme} gets {status}")


def use_nginx(folder: Path, page: Browser, home: Service) -> None:
    unpacked = subprocess.run([ROOT / "cmake/unpacked.sh", BUILD / "servers", "/usr/sbin/nginx", "nginx"],
                              stdout=subprocess.PIPE, text=True, check=False)
    if unpacked.returncode != 0:
        skip("nginx is not installed, and its Debian package cannot be downloaded")
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=shop "
                   "-addext subjectAltName=IP:127.0.0.1 -keyout shop.key -out shop.pem".split(),
                   cwd=folder, check=True, capture_output=True)
    port = free_ports(1)[0]
    url = f"https://127.0.0.1:{port}"
    with service(folder, "--origin", home.url) as api, contextlib.closing(Process("nginx", folder)) as nginx:
        stopped = Service(folder)  # nginx must try the other node
        (folder / "nginx.conf").write_text(nginx_configuration(port, stopped, api))
        nginx.start(unpacked.stdout.strip() + "/usr/sbin/nginx", "-p", folder, "-c", "nginx.conf")
        eventually(lambda: require((folder / "nginx.pid").exists(), (folder / "nginx.log").read_text()))
        for origin in (url, home.url):
            page.open(f"{origin}/page")
            page.run(CLIENT, url)
            expect(page, "publish('x')", "200")
            expect(page, "fromSocketToStream('rain')", "rain")
            expect(page, "publish('x'.repeat(1.1e6))", "413")
        check_scheme(folder, port)
    with service(folder, "--certificate", folder / "shop.pem", "--key", folder / "shop.key") as api:
        check_scheme(folder, api.port)


def run_scenario() -> None:
    with tempfile.TemporaryDirectory(prefix="coppice-test-", ignore_cleanup_errors=True) as name:
        folder = Path(name)
        with service(folder) as home, Browser(folder) as page:
            {"cross_origin": use_cross_origin, "nginx": use_nginx}[sys.argv[2]](folder, page, home)


if not is_installed():
    skip("chromium and chromedriver are not on the PATH; run ./dev check browser")
sys.exit(run_scenarios({sys.argv[2]: run_scenario}, None))
