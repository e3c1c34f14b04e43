"""conda-forge's Gitea in an image with the user, folders and ports of upstream's Dockerfile.rootless."""

from __future__ import annotations

import tarfile
from pathlib import Path

from sloth.artifacts import write_oci_archive
from tests import tools

VERSION = "1.25.5"
FOLDERS = ("/var/lib/gitea", "/etc/gitea")
# Like upstream's, it writes the configuration once. Gitea then adds its generated secrets there.
_ENTRYPOINT = """#!/bin/sh -e
mkdir -p "$HOME" "$GITEA_CUSTOM"
[ -e "$GITEA_APP_INI" ] || cat >"$GITEA_APP_INI" <<END
RUN_USER = git
[server]
START_SSH_SERVER = true
SSH_LISTEN_PORT = 2222
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[database]
DB_TYPE = postgres
HOST = $DB_HOST
NAME = app
USER = ${DB_USER:-postgres}
PASSWD = $DB_PASSWORD
[log]
LEVEL = Warn
END
[ -z "${BUCKET-}" ] || grep -q minio "$GITEA_APP_INI" || cat >>"$GITEA_APP_INI" <<END
[storage]
STORAGE_TYPE = minio
MINIO_ENDPOINT = ${AWS_ENDPOINT_URL#http://}
MINIO_ACCESS_KEY_ID = $AWS_ACCESS_KEY_ID
MINIO_SECRET_ACCESS_KEY = $AWS_SECRET_ACCESS_KEY
MINIO_LOCATION = $AWS_REGION
MINIO_BUCKET = $BUCKET
END
exec "$@"
"""
_CONFIG = {
    "User": "1000:1000",
    "Env": [
        write_oci_archive.PATH,
        "USER=git",
        "HOME=/var/lib/gitea/git",
        "GITEA_WORK_DIR=/var/lib/gitea",
        "GITEA_CUSTOM=/var/lib/gitea/custom",
        "GITEA_APP_INI=/etc/gitea/app.ini",
    ],
    "Entrypoint": ["/usr/local/bin/start"],
    "Cmd": ["gitea", "web"],
    "Volumes": {folder: {} for folder in FOLDERS},
}


def write_image(folder: Path, build: str) -> Path:
    """Write an image whose file /build has this text."""
    texts = {
        "/usr/local/bin/start": _ENTRYPOINT,
        "/usr/local/bin/gitea": '#!/bin/sh\nexec /app/gitea/gitea -c "$GITEA_APP_INI" "$@"\n',
        "/etc/passwd": "root:x:0:0::/root:/bin/sh\ngit:x:1000:1000::/var/lib/gitea/git:/bin/sh\n",
        "/build": f"{build}\n",
    }
    files = {name: folder / f"gitea-file-{number}" for number, name in enumerate(texts)}
    for name, file in files.items():
        file.write_text(texts[name])
    program, own, archive = (folder / f"gitea-{name}.tar" for name in ("program", "own", "image"))
    if not program.exists():
        write_oci_archive.write_layer(program, {"/app/gitea/gitea": tools.conda("gitea", VERSION) / "gitea"})
    write_oci_archive.write_layer(own, files)
    with tarfile.open(own, "a") as tar:
        for name in FOLDERS:
            entry = tarfile.TarInfo(name.lstrip("/"))
            entry.type, entry.mode, entry.uid, entry.gid = tarfile.DIRTYPE, 0o755, 1000, 1000
            tar.addfile(entry)
    base = tools.debian_layer("dash", "bash", "coreutils", "findutils", "grep", "git")
    layers = [write_oci_archive.file_blob(write_oci_archive.LAYER, path) for path in (base, program, own)]
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{layer.sha256}" for layer in layers]}
    config = {"architecture": "amd64", "os": "linux", "config": _CONFIG, "rootfs": rootfs}
    write_oci_archive.write_archive(
        archive,
        f"sloth.test/gitea:{build}",
        config=write_oci_archive.bytes_blob(write_oci_archive.CONFIG, write_oci_archive.encode_canonical_json(config)),
        layers=layers,
    )
    return archive
