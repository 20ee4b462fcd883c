# SPDX-License-Identifier: BSD-3-Clause
"""settings.py BUILD [SCENARIO]: a program's options, from flags and from [app]."""
import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import DEADLINE, eventually, request, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
PROGRAM = "tests/examples/workers/settings_service"


def started(tables: str, *flags: str, code: int = 0) -> str:
    """Runs the program once. `tables` continues the entry of its node, from line 8."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "cluster.toml").write_text(
            "[cluster]\nname = 'test'\n[tls]\ninsecure = true\n"
            f"[[node]]\nname = 'a'\naddress = 'unix:{folder}/a'\n{tables}")
        done = subprocess.run(
            [str(BUILD / PROGRAM), "--print", "--config", "cluster.toml", "--node", "a", *flags],
            cwd=folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            timeout=DEADLINE, check=False)
    require(done.returncode == code, f"{flags}: exit code {done.returncode}:\n{done.stdout}")
    require("sesame" not in done.stdout, f"a value is shown:\n{done.stdout}")
    return done.stdout


def precedence() -> None:
    tables = """app = { port = 2, retry-delays = ["3s"] }
        [app]
        port = 1
        max_batch = 7
        retry_delays = ["1s", "2s"]
        zones = ["a,b"]
        greeting = "hi"
        verbose = true
        no_cache = true
        workers = 3
        grace = "90s"
        """
    shows(started(tables), "port=2 max_batch=7 timeout=5000 verbose=1 caches=0 greeting=hi "
                           "sample=0.5 workers=3 grace=90000 delays=3000; zones=a,b;\n")
    flags = ("--port 8080 --timeout 1.5s --verbose=false -g ho --sample -0.25 --workers 1 "
             "--stop-deadline-ms 80000 --retry-delays 4ms,5ms 6ms --retry-delays 7ms --zones c,d")
    shows(started(tables, *flags.split()),
          "port=8080 max_batch=7 timeout=1500 verbose=0 caches=0 greeting=ho sample=-0.25 "
          "workers=1 grace=80000 delays=4;5;6;7; zones=c;d;\n")
    shows(started("app.zones = []", "--retry-delays", ""), "delays= zones=\n")
    shows(started(tables, "--help"), r"--port NUMBER\W+8080", r"--timeout DURATION\W+5s",
          r"--retry-delays DURATION\W+100ms,1s", r"--zones TEXT\W+north")


def mistakes() -> None:
    shows(started("app.port = 'sesame'\n[app]\nmax_batch = 0", code=2),
          "cluster.toml:8:5: node.app.port is invalid; expected a whole number from 0 to 65535",
          "cluster.toml:10:1: app.max_batch is invalid; expected a whole number from 1 to 10000")
    shows(started("[app]\ntimeuot = 'sesame'\nlog_level = 'off'\nport = -1", "--port", "1"),
          'app.timeuot is ignored.*did you mean "timeout"', "app.log_level is ignored.*`arguments`")
    for flag, text in (("--port", "-1"), ("--port", ""), ("--timeout", "1us"), ("--sample", "2"),
                       ("--retry-delays", "5")):
        shows(started("", flag, text, code=2), f"{flag}: '{text}' is not a")
    started("", "--port", "1", "--port", "2", code=2)


def literal_values() -> None:
    shows(started("", "--greeting=", "--zones=", "--retry-delays=", "--verbose"),
          "verbose=1 caches=1 greeting= .* delays= zones=;\n")
    shows(started("", "--zones", "[]", "--retry-delays", ",", "--verbose", "-g", "--port="),
          "verbose=1 caches=1 greeting=--port= .* delays= zones=\n")
    shows(started("", "-g[x]", "--retry-delays", "[1ms,2ms]", "[3ms]", "--zones=[::1],[::2]",
                  "[0-9]+-[a-z]", "[::3]", "[a,b]", "[[::4],c]", "{}", "YQ=="),
          re.escape("greeting=[x] "),
          re.escape("delays=1;2;3; zones=[::1];[::2];[0-9]+-[a-z];[::3];a;b;[::4];c;{};YQ==;\n"))
    shows(started("", "--zones", "[a]", "[db:80]", "[[a-z]]", "[fe80::1%lo]"),
          re.escape("zones=a;db:80;[a-z];[fe80::1%lo];\n"))
    shows(started("", "--verbose=", "--no-cache={}", "--tree="), "verbose=1 caches=0 ")
    shows(started("", "--greeting=", "hi", "--workers=", "2"), "greeting=hi ")
    shows(started("", "--zones=", "a"), "zones=;a;\n")
    shows(started("", "--accept-unreadable=", code=2),
          "--accept-unreadable: '' is not true or false")
    shows(started("", "--port=", "--verbose", code=2), "--port: '' is not a whole number")
    shows(started("", "--data=", "--verbose", code=2), "--data: the value after '=' is missing")


def deployment() -> None:
    with Launched(BUILD, PROGRAM, (2, 2), settings="[app]\ngreeting = 'sesame-1'") as cluster:
        file = cluster.folder / "cluster.toml"
        original = file.read_text()

        def edit(table: str) -> None:
            file.write_text(original.replace("greeting = 'sesame-1'", table))

        def expect(*greetings: str) -> None:
            def check() -> None:
                for path in "/node", "/replica":
                    found = cluster.get(path, 0), cluster.get(path, 1)
                    require(found == greetings, f"{path} has {found}, not {greetings}")
                cluster.check_healthy()
            eventually(check)

        edit("greeting = 'sesame-2'\nport = 'sesame'")
        shows(cluster.coppice("config", "check"), r"not checked: .*\[app\]")
        shows(cluster.coppice("restart", "--accept-unreadable", code=1), "app.port is invalid",
              "No node was touched")
        edit("greeting = 'sesame-2'\nprot = 1")
        shows(cluster.coppice("restart", "--check", "--program", str(BUILD / PROGRAM)),
              'warning: .*did you mean "port"')
        cluster.coppice("restart", "node-0", "--watch", "0")
        expect("sesame-2", "sesame-1")

        # Neither a crashed node nor a crashed replica picks up an edit.
        edit("greeting = 'fatal'")
        os.kill(cluster.pid_of("node-0"), signal.SIGKILL)
        shows("%d %s" % request(cluster.door + 1, "POST", "/quit", "{}"), "^500")
        eventually(lambda: shows(cluster.log(), r"the \[app\] settings of node-0 have changed"))
        expect("sesame-2", "sesame-1")

        shows(cluster.coppice("restart", code=1), "rolled back")
        expect("sesame-2", "sesame-1")
        for path in "/api/members", "/api/tree", "/metrics":
            status, text = request(cluster.admin, "GET", path)
            require(status == 200 and "sesame" not in text, f"{path}: {status} {text}")
        require("sesame" not in cluster.log(), "the log shows a value")


sys.exit(run_scenarios({f.__name__: f for f in (precedence, mistakes, literal_values, deployment)},
                       sys.argv[2] if len(sys.argv) > 2 else None))
