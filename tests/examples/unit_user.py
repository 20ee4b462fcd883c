# SPDX-License-Identifier: BSD-3-Clause
"""Runs a node with the settings of its systemd unit: its user and root can operate it, but no other user.

Usage: unit_user.py BUILD_DIRECTORY
"""
import json
import os
import pwd
import re
import shutil
import subprocess
import sys
from pathlib import Path

from cluster import DEADLINE, Fixture, eventually, request, require, run_scenarios, shows
from ports import free_ports

UNIT = Path(__file__).resolve().parents[2] / "cmake/systemd/coppice@.service"
NODE_USER, OTHER_USER = "daemon", "nobody"


def as_user(name: str) -> list[str]:
    user = pwd.getpwnam(name)
    return ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]


class Machine(Fixture):
    """The node can write only to its state directory."""

    def __init__(self, build: Path) -> None:
        super().__init__()
        unit = dict(re.findall(r"^(\w+)=(.*)$", UNIT.read_text(), re.M))
        peers, self.admin, self.web = free_ports(3)
        self.folder.chmod(0o755)
        for program in ("runtime/coppice", "examples/auction/auction"):
            shutil.copy(build / program, self.folder)
        self.state, self.config = self.folder / "state", self.folder / "cluster.toml"
        self.state.mkdir(int(unit["StateDirectoryMode"], 8))
        shutil.chown(self.state, NODE_USER)
        self.config.write_text(
            f'[cluster]\nname = "test"\n[tls]\ninsecure = true\n[store]\nfile = "{self.state}/test.db"\n'
            f'[[node]]\nname = "only"\naddress = "127.0.0.1:{peers}"\nhttp = "127.0.0.1:{self.admin}"\n'
            f'program = "{self.folder}/auction"\narguments = ["--listen", "127.0.0.1:{self.web}"]\n')
        start = unit["ExecStart"].replace("%i", "only").replace("/etc/coppice", str(self.folder))
        self.add_process("node").start(
            *as_user(NODE_USER), "env", "-C", self.state, f"STATE_DIRECTORY={self.state}",
            "sh", "-c", f"umask {unit['UMask']} && exec {self.folder}/{start}")

    def coppice(self, user: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*as_user(user), self.folder / "coppice", *arguments], cwd=self.folder, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=DEADLINE)


def only_the_owner(build: Path) -> None:
    os.umask(0o022)
    with Machine(build) as machine:
        eventually(lambda: require(request(machine.admin, "GET", "/health/ready")[0] == 200, "it is not ready"))
        body = json.dumps({"id": "vase", "title": "a private title", "ends": "2099-01-01T00:00:00Z"})
        require(request(machine.web, "POST", "/auctions", body)[0] == 201, "no auction")
        for user in ("root", NODE_USER):
            shows(machine.coppice(user, "state", "get", "auctions", "vase").stdout, "a private title")
        for command in (["state", "get", "auctions", "vase"], ["drain", "only", "--yes"]):
            refused = machine.coppice(OTHER_USER, *command)
            require(refused.returncode != 0 and "private title" not in refused.stdout, refused.stdout)
            shows(refused.stdout, "token")
        shows(machine.coppice(OTHER_USER, "status").stdout, "only +ready")
        require((machine.state / "test.token").is_file(), "the token is not in the state directory")
        for file in machine.state.iterdir():
            require(file.stat().st_mode & 0o077 == 0, f"{file.name} is not private")


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("skipped, because only root can run programs as other users")
        sys.exit(77)
    sys.exit(run_scenarios({"only_the_owner": lambda: only_the_owner(Path(sys.argv[1]))}, None))
