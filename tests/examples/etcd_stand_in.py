#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-3-Clause
"""Imitates what etcd 3.6 and 3.7 refuse at their start, and then runs the real, older etcd.

Linked as `etcd` into a directory that also has the link `real` and the file `version`. With the
version `broken`, it exits at once.
"""
import os
import subprocess
import sys
from pathlib import Path

FOLDER = Path(sys.argv[0]).parent
VERSION = (FOLDER / "version").read_text()
OLD_FLAG = "--experimental-peer-skip-client-san-verification"
NEW_FLAG = "--peer-skip-client-san-verification"

flags = sys.argv[1:]
if flags == ["--version"]:
    print(f"etcd Version: {VERSION}")
    sys.exit(0)
if VERSION == "broken" or (OLD_FLAG in flags and VERSION.startswith("3.7.")):
    print("flag provided but not defined", file=sys.stderr)
    sys.exit(2)
for name, _, path in (flag.partition("=") for flag in flags):
    # A real etcd would start, and then refuse every connection.
    if name.endswith("-crl-file") and (b"-----BEGIN" in Path(path).read_bytes() or subprocess.run(
            ["openssl", "crl", "-inform", "DER", "-noout", "-in", path]).returncode != 0):
        sys.exit("x509: malformed crl")
os.execv(FOLDER / "real", ["etcd", *(OLD_FLAG if flag == NEW_FLAG else flag for flag in flags)])
