"""A stand-in for the official image of PostgreSQL, from conda-forge's build and Debian's base programs.

User, PATH, variables, volume and stop signal are those of docker-library/postgres, 18/trixie/Dockerfile.
It lacks that image's entry point, which the template does not use, and its locale sorts like C.
"""

import io
import re
import tarfile
from pathlib import Path

from sloth.applications.postgres import choose_image
from sloth.artifacts import write_oci_archive
from tests import tools

MAJOR = "18"
REFERENCE = choose_image({})
PREFIX = f"usr/lib/postgresql/{MAJOR}"
PACKAGES = ("dash", "coreutils", "util-linux", "sed", "grep", "tar", "libc-bin")
UNUSED = re.compile(r"\.a$|/(doc|gtk-doc|info|man|locale|terminfo|pgxs|cmake)$")
CONFIG = {
    "Env": [
        f"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/{PREFIX}/bin",
        "LANG=en_US.utf8",
        f"PG_MAJOR={MAJOR}",
        f"PGDATA=/var/lib/postgresql/{MAJOR}/docker",
    ],
    "Cmd": ["postgres"],
    "Volumes": {"/var/lib/postgresql": {}},
    "StopSignal": "SIGINT",
}
FILES = {
    "etc/passwd": b"root:x:0:0::/root:/bin/sh\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\n",
    "etc/group": b"root:x:0:\npostgres:x:999:\n",
}


def write_official_archive(folder: Path, reference: str = REFERENCE) -> Path:
    """Write the image into a file in the folder, and return its path."""
    server = folder / "postgres-server.tar"
    _write_server_layer(server)
    layers = [write_oci_archive.file_blob(write_oci_archive.LAYER, path) for path in (tools.debian_layer(*PACKAGES), server)]
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{layer.sha256}" for layer in layers]}
    config = {"architecture": "amd64", "os": "linux", "config": CONFIG, "rootfs": rootfs}
    archive = folder / "postgres-official.tar"
    write_oci_archive.write_archive(
        archive,
        reference,
        config=write_oci_archive.bytes_blob(write_oci_archive.CONFIG, write_oci_archive.encode_canonical_json(config)),
        layers=layers,
    )
    server.unlink()
    return archive


def _write_server_layer(target: Path) -> None:
    installed = tools.conda("postgresql", MAJOR).parent
    # conda writes the place of the time zones into the server.
    links = {str(installed).lstrip("/"): f"/{PREFIX}", "usr/lib/locale/en_US.utf8": "C.utf8"}
    with tarfile.open(target, "w") as layer:
        for name in ("bin", "lib", "share"):
            layer.add(installed / name, f"{PREFIX}/{name}", filter=lambda entry: None if UNUSED.search(entry.name) else entry)
        for name, destination in links.items():
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, destination
            layer.addfile(entry)
        for name, content in FILES.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            layer.addfile(entry, io.BytesIO(content))
