"""The node's program under test, with a toy etcd: the shell, tar, gzip, openssl and sha256sum are real."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
from dataclasses import asdict, dataclass
from functools import cache
from pathlib import Path

from sloth.backup.generate_keys_and_sign import append_signature, generate_backup_keys
from sloth.backup.names import ARCHIVE, MANIFEST, build_backup_name, parse_cluster_name
from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.scripts import RUN, Origin, program, render_template
from sloth.backup.state_entries import Keys
from sloth.node_setup import state_copy
from tests.tools import system

CHANGED = 3  # exit code of `pack_command`: files changed while they were read
_ETCDCTL = """#!/bin/sh
case "$*" in
  *"endpoint status"*) [ -z "$ETCD_DOWN" ] || { echo 'connection refused' >&2; exit 1; }
    printf '"MemberID" : 7\\n"Revision" : 42\\n"Version" : "3.6.8"\\n'
    printf '"DBSize" : %s\\n"Leader" : %s\\n' "${ETCD_SIZE:-20480}" "${ETCD_LEADER:-7}" ;;
  *"snapshot save"*) for word in "$@"; do case $word in */etcd.db) cp "$ETCD_DATA" "$word" ;; esac; done ;;
  *"endpoint hashkv"*) # each line of `compacts` is what one more question hears
    [ ! -s "$ETCD_DATA.compacts" ] || { at=$(head -n 1 "$ETCD_DATA.compacts"); sed -i 1d "$ETCD_DATA.compacts"; }
    case "$*" in *--rev=42*) hash=123456 ;; *) hash=1 ;; esac
    printf '[{"Endpoint":"x","HashKV":{"header":{"revision":50},"hash":%s,' $hash
    printf '"compact_revision":%s,"hash_revision":42}}]\n' "${at:-11}" ;;
  *"get /sloth/lineage --print-value-only --rev=42") cat "$ETCD_DATA.lineage" 2>/dev/null || true ;;
  *"get /sloth/replaced-backup-keys/"*) [ -z "$ETCD_NO_QUORUM" ] || exit 1
    for word in "$@"; do case $word in /sloth/*) grep -sx "$word" "$ETCD_DATA.replaced" || true ;; esac; done ;;
  *"--count-only --rev=42"*) printf '"Revision" : 42\\n"Count" : 9\\n' ;;
  *) echo "unexpected: $*" >&2; exit 9 ;;
esac
"""
_ETCDUTL = """#!/bin/sh
case "$*" in
  "snapshot status "*) echo '{"hash":1,"revision":42,"totalKey":9,"totalSize":20480}' ;;
  *) echo "unexpected: $*" >&2; exit 9 ;;
esac
"""


@cache
def keys() -> Keys:
    return generate_backup_keys("shop")


@dataclass
class Site:
    """A control-plane node, as far as its backup program sees it."""

    root: Path

    def __post_init__(self) -> None:
        (self.root / "bin").mkdir(parents=True)
        for name, text in (("etcdctl", _ETCDCTL), ("etcdutl", _ETCDUTL)):
            path = self.root / "bin" / name
            path.write_text(text)
            path.chmod(0o755)
        self.own, self.run = self.root / "own", self.root / "run"
        self.own.mkdir(mode=0o700)
        (self.own / "certificate.pem").write_text(keys().certificate)
        (self.own / "sign.pem").write_text(keys().signing_key.reveal())
        self.data = self.root / "data"
        self.data.write_bytes(os.urandom(30000))
        secret = self.root / "pki" / "ca.key"
        secret.parent.mkdir()
        secret.write_text("the very secret key of the authority")
        origin = Origin(
            cluster="shop",
            node="control-1",
            distribution="kubeadm",
            kubernetes="v1.36.3",
            etcd_flags="--endpoints=none",
            paths=[str(secret), str(self.root / "pki" / "absent")],
        )
        text = program(origin).replace(OWN, str(self.own)).replace(RUN, str(self.run))
        text = text.replace(state_copy.FOLDER, str(self.root / "state-copy"))
        self.program = self.own / "backup"
        self.program.write_text(text.replace("PATH=/usr/local/bin:", f"PATH={self.root}/bin:/usr/local/bin:"))

    @property
    def spool(self) -> Path:
        return self.run / "spool"

    def make(self, *words: str, code: int = 0, **env: str) -> subprocess.CompletedProcess[str]:
        """Run the program, and hold it to its exit code."""
        done = subprocess.run(
            ["sh", str(self.program), *words],
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
            env={**os.environ, "ETCD_DATA": str(self.data), **env},
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done


def list_opened(place: Path, held: Keys) -> list[str]:
    """Name the backup of each file that openssl or age decrypts with this key."""
    system("age", "age")
    by_format = 'if [ "$(head -c 3 "$0")" = age ]; then age -d -i - "$0"'
    words = ["sh", "-c", f'{by_format}; else openssl cms -decrypt -inform DER -inkey /dev/stdin -in "$0"; fi']
    key = held.key.reveal().encode()
    files = sorted(place.glob("*.cms"))
    done = {file: subprocess.run([*words, str(file)], input=key, capture_output=True, check=False) for file in files}
    return [file.name.partition(".")[0] for file in files if done[file].returncode == 0]


def forge_backup(place: Path, source: str, held: Keys, taken: int) -> str:
    """Store a backup again with another time, as the holder of its key can. Returns the new name."""
    name = build_backup_name(parse_cluster_name(source), taken)
    values = json.loads((place / f"{source}{MANIFEST}").read_bytes().splitlines()[0])
    line = json.dumps({**values, "name": name, "taken": taken}).encode() + b"\n"
    (place / f"{name}{ARCHIVE}").write_bytes((place / f"{source}{ARCHIVE}").read_bytes())
    (place / f"{name}{MANIFEST}").write_bytes(append_signature(line, held.signing_key))
    return name


def line_with_volumes(line: bytes, volumes, missing=(), **more) -> bytes:
    """Add copies to the line of a node's manifest."""
    added = {"volumes": [asdict(each) for each in volumes], "missing_volumes": list(missing), **more}
    return json.dumps({**json.loads(line), **added}).encode() + b"\n"


def pack_command(path, certificate):
    """Return shell text that prints the copy of a folder."""
    return shlex.join(["sh", "-c", render_template("pack_volume.sh"), "sh", path, certificate])
