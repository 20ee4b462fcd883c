# SPDX-License-Identifier: BSD-3-Clause
"""Simulated machines on one switch. Only for use within the namespaces of run.sh."""
import contextlib
import itertools
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from cluster import DEADLINE, Failure, eventually, require

UNUSED_MAC_ADDRESS = "02:00:00:00:00:ff"


def run(*command: str | Path, cwd: Path | None = None, timeout: float = DEADLINE,
        user: int | None = None) -> str:
    """Returns the standard output of a command that must succeed."""
    try:
        done = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=timeout, user=user, check=False)
    except subprocess.TimeoutExpired as late:
        raise Failure(f"not finished after {timeout:.0f} s: {command[-1]}\n"
                      f"{(late.stderr or b'').decode()[-3000:]}") from None
    require(done.returncode == 0,
            f"exit code {done.returncode}: {command[-1]}\n{done.stdout}{done.stderr[-3000:]}")
    return done.stdout.strip()


def ip(arguments: str) -> str:
    return run("ip", *arguments.split())


@contextlib.contextmanager
def network() -> Iterator[Path]:
    """Creates the switch, and yields a folder for logs and disks. A failure leaves the logs."""
    require("FAILOVER_IN_NAMESPACES" in os.environ, "start this with tests/failover/run.sh")
    ip("link set dev lo up")
    ip("link add name switch address 02:00:00:00:00:01 up type bridge")
    ip("address add 10.0.0.254/24 dev switch")
    folder = Path(tempfile.mkdtemp(prefix="coppice-failover-"))
    folder.chmod(0o711)  # the user postgres must reach its sockets
    disks = folder / "disks"
    disks.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=8g,mode=755", "none", disks)
    try:
        yield folder
    except BaseException:
        for logs in disks.glob("*/lib/postgresql/*/log"):
            shutil.copytree(logs, folder / f"{logs.parts[-5]}-{logs.parent.name}")
        print(f"The logs are in {folder}")
        raise
    run("umount", "--lazy", disks)
    shutil.rmtree(folder)


class Host:
    """A network namespace. The process that made the switch reaches it even during a partition."""

    def __init__(self, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.prefix = ("nsenter", f"--net=/run/netns/{name}")

    def connect(self) -> None:
        ip(f"netns add {self.name}")
        ip(f"link add name {self.name} master switch up type veth peer name eth0 netns {self.name}")
        ip(f"-n {self.name} address add {self.address}/24 dev eth0")
        for device in "lo", "eth0":
            ip(f"-n {self.name} link set dev {device} up")

    def processes(self) -> set[int]:
        return set(map(int, ip(f"netns pids {self.name}").split()))

    def send(self, number: signal.Signals) -> None:
        """Signals all processes, including those that are forked meanwhile."""
        reached: set[int] = set()
        while remaining := self.processes() - reached:
            for process in remaining:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, number)
            reached |= remaining

    def kill(self) -> None:
        self.send(signal.SIGSTOP)  # so that no process reacts to the end of another
        self.send(signal.SIGKILL)
        eventually(lambda: require(not self.processes(), f"{self.name} still has processes"))


@contextlib.contextmanager
def partition(one: Sequence[Host], other: Sequence[Host]) -> Iterator[None]:
    """Drops all packets between the two sides, without an error for the sender."""
    pairs = [*itertools.product(one, other), *itertools.product(other, one)]
    for sender, receiver in pairs:
        ip(f"-n {sender.name} neighbour replace {receiver.address} dev eth0 "
           f"lladdr {UNUSED_MAC_ADDRESS} nud permanent")
    try:
        yield
    finally:
        for sender, receiver in pairs:
            ip(f"-n {sender.name} neighbour delete {receiver.address} dev eth0")


class Machine(Host):
    """A host with its own /etc, /run and /var/lib, and with the commands of bin/."""

    def __init__(self, name: str, address: str, folder: Path) -> None:
        super().__init__(name, address)
        self.disk = folder / "disks" / name
        self.home = self.disk / "home"
        self.journal = folder / f"{name}.log"

    def format_disk(self) -> None:
        disk = self.disk
        if disk.exists():
            run("umount", disk / "etc")
            shutil.rmtree(disk)
        for part in "etc", "upper/systemd/system", "work", "run", "lib", "home":
            (disk / part).mkdir(parents=True)
        (disk / "upper/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
        run("mount", "-t", "overlay", "-o",
            f"lowerdir=/etc,upperdir={disk}/upper,workdir={disk}/work", "none", disk / "etc")
        shutil.copytree(Path(__file__).parent / "bin", disk / "bin")

    def shell(self, script: str) -> str:
        """Runs a script as root. It ends at the first command that fails."""
        mounts = "".join(f"mount -n --bind ../{Path(path).name} {path}; "
                         for path in ("/etc", "/run", "/var/lib"))
        return run(*self.prefix, "unshare", "--mount", "env", "-i", f"JOURNAL={self.journal}",
                   f"POSTGRESQL_VERSION={os.environ['POSTGRESQL_VERSION']}",
                   f"PATH={self.disk}/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                   "bash", "-ec", mounts + 'eval "$1"', self.name, script, cwd=self.home)

    def boot(self) -> None:
        run("find", self.disk / "run", "!", "-type", "d", "-delete")
        self.shell("systemctl default")
