# SPDX-License-Identifier: BSD-3-Clause
"""Builds container images from local programs, and imports them into containerd."""
import hashlib
import json
import re
import shutil
import tempfile
from pathlib import Path

from support import run

PROGRAM = "/usr/local/bin/shop"
GOOD, NEXT, UNREADABLE = "shop:1", "shop:2", "shop:3"  # see build_number.hpp
WITH_UTILITIES = "shop:utilities"


def copy_with_libraries(programs: dict[str, Path], root: Path) -> None:
    libraries = re.findall(r"(/\S+) \(0x", run("ldd", *map(str, programs.values())))
    files = {f"usr/local/bin/{name}": path for name, path in programs.items()}
    for library in libraries:
        files[library.replace("/run/tools/debian/libraries", "/usr/lib")[1:]] = Path(library)
    for target, source in files.items():
        (root / target).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, root / target)


def import_image(name: str, programs: dict[str, Path], *command: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        work = Path(directory)
        copy_with_libraries(programs, work / "root")
        (work / "root/bin").symlink_to("usr/local/bin")
        run("tar", "-C", f"{work}/root", "--mode=755", "-cf", f"{work}/layer.tar", ".")
        digest = hashlib.sha256((work / "layer.tar").read_bytes()).hexdigest()
        (work / "config.json").write_text(json.dumps({
            "architecture": run("dpkg", "--print-architecture").strip(),
            "os": "linux",
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
            "config": {"User": "10000:10000", "Cmd": command, "Env": ["PATH=/usr/local/bin"]}}))
        (work / "manifest.json").write_text(json.dumps(
            [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]))
        run("tar", "-C", directory, "-cf", f"{work}/image.tar", "manifest.json", "config.json",
            "layer.tar")
        run("ctr", "--namespace", "k8s.io", "images", "import", f"{work}/image.tar")


def import_images(build: Path) -> None:
    def service(number: int) -> dict[str, Path]:
        return {"coppice": build / "runtime/coppice", "sh": Path("/bin/sh"),
                "shop": build / f"tests/kubernetes/shop_{number}"}

    utilities = {name: Path("/bin", name) for name in ("cp", "sleep")}
    import_image("pause:1", utilities, "sleep", "infinity")
    import_image(WITH_UTILITIES, service(1) | utilities)
    for number, name in enumerate((GOOD, NEXT, UNREADABLE), start=1):
        import_image(name, service(number))
