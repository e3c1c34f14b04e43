"""Scripts and paths for backups on nodes.

The format of a backup (docs/decisions/0016-backup-format.md): `tar` of `etcd.db`, `files.tar` and `state-copy/`, `gzip`, as CMS
AuthEnvelopedData (RFC 5083) with AES-256-GCM (RFC 5084) under a random key, which is encrypted with RSA-OAEP and SHA-256 for the
cluster's certificate. Nodes use `openssl cms` of OpenSSL 3.0 or newer (openssl-cms(1), “-aes-256-gcm”).
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from functools import cache
from importlib.resources import files
from itertools import product
from shlex import quote, split

from sloth.backup.names import MARK
from sloth.backup.remove_systemd_timer import OWN, SEND
from sloth.model.host_requirements import EVICTION_PERCENT, LARGE_DISK
from sloth.model.secret import Secret
from sloth.model.spec import BackupSpec, ClusterSpec
from sloth.node_setup.state_copy import FOLDER as STATE_COPY

RUN = "/var/lib/sloth/backup"
SPOOL = f"{RUN}/spool"  # the newest backup, sealed
HISTORY = f"{RUN}/history"  # `NAME NAME:DIGEST` of the last backups that this node has brought to the present place
PROTECTION = f"{RUN}/protection"  # `NAME:refused`, `NAME:versioned` or `NAME:open`: what the bucket does if a node overwrites
# What a node has sent with an earlier script may be at another place.
LIST_SENT = f"[ {SEND} -nt {HISTORY} ] || [ ! -e {HISTORY} ] || cat {HISTORY}"
BASES = f"{RUN}/bases"  # the copies that this node's next backups may name as their bases
JUDGED = f"{RUN}/judged"  # what sloth last found at the place, for the node's metrics
RESTORE = "/var/lib/sloth/restore"  # an opened backup while it is being restored or verified: 0700, deleted afterwards
PROGRAM = f"{OWN}/backup"
MANUAL = f"{OWN}/manual"
MANUAL_UNIT = "sloth-backup-manual"
JOB = f"{RUN}/manual"  # the settings and the log of the last manual backup with volumes
CERTIFICATE = f"{OWN}/certificate.pem"
SIGNING_KEY = f"{OWN}/sign.pem"
REPLACED_IN_ETCD = "/sloth/replaced-backup-keys/"  # and a fingerprint
_PLACEHOLDER = re.compile(r"@([A-Z0-9]+)@")


@dataclass(frozen=True, kw_only=True)
class Origin:
    """The cluster and node that a backup comes from, and how the node reaches its etcd."""

    cluster: str
    node: str
    distribution: str
    kubernetes: str
    etcd_flags: str
    paths: Sequence[str]  # absolute, files and folders; those that are not there are left out
    lineage: str = ""  # of data that was never restored


@cache
def _read_package_file(name: str) -> str:
    return files(__package__).joinpath(name).read_text(encoding="utf-8")


def render_template(name: str, **values: str) -> str:
    """Read a file of this package, with each `@KEY@` replaced."""
    return _PLACEHOLDER.sub(lambda found: values[found[1]], _read_package_file(name))


def program(origin: Origin, replaced_keys: Sequence[str] = ()) -> str:
    """Script that creates a backup on a control-plane node. Raises ValueError for a relative path."""
    odd = [path for path in origin.paths if not path.startswith("/") or len(path.split()) != 1]
    if odd:
        raise ValueError(f"not a valid path for a backup: {odd[0]!r}")
    return render_template(
        "backup.sh",
        CLUSTER=quote(origin.cluster),
        NODE=quote(origin.node),
        DISTRIBUTION=quote(origin.distribution),
        KUBERNETES=quote(origin.kubernetes),
        LINEAGE=quote(origin.lineage),
        REPLACES=rf", \"replaced_keys\": \"{' '.join(replaced_keys)}\"" if replaced_keys else "",
        REPLACED=REPLACED_IN_ETCD,
        STATE=STATE_COPY,
        ETCD=origin.etcd_flags,
        FILES=" ".join(quote(path.lstrip("/")) for path in origin.paths),
    )


def send_to_folder(folder: str) -> str:
    """Script that copies a backup to a folder of the node."""
    return render_template("send_folder.sh", FOLDER=quote(folder), MARK=MARK)


def render_local_storage_script(spec: ClusterSpec) -> str:
    """Return the script that stores backups on a node's own disk.

    The script keeps the free space above the highest threshold at which a kubelet evicts pods.
    """
    from sloth.kube.workloads.quantity import parse_quantity  # the package is slow to import

    percent = size = 0.0
    for kubelet in (spec.kubernetes.kubelet, *(pool.kubelet for pool in spec.pools if pool.role == "control-plane")):
        for kind, signal in product(("evictionHard", "evictionSoft"), ("nodefs.available", "imagefs.available")):
            value = str((kubelet.get(kind) or {}).get(signal, "0%"))
            if not value.endswith("%"):
                size = max(size, float(parse_quantity(value)))
            elif value != "100%":  # which turns the threshold off
                percent = max(percent, float(value.removesuffix("%")))
    defaults = {"DEFAULT": str(EVICTION_PERCENT), "LARGE": str(LARGE_DISK * 1024)}
    return render_template("on_control_plane.sh", PERCENT=f"{percent:g}", KIB=f"{size / 1024:.0f}", **defaults)


def render_s3_upload(url: str, *, proxy: bool = False) -> str:
    """Render the script that uploads a backup to a bucket.

    `url` is the URL of the target directory, and the first segment of the URL's path is the bucket.
    """
    parts = url.split("/")
    bucket_url, prefix = "/".join(parts[:4]), "".join(f"{part}%2F" for part in parts[4:])
    script = render_template(
        "send_s3.sh",
        URL=quote(url),
        BUCKET=quote(bucket_url),
        PREFIX=quote(prefix),
        SIGN=quote(_read_package_file("sign_part.pl")),
    )
    return (_read_package_file("use_proxy.sh") if proxy else "") + script


def render_parts_upload() -> str:
    """Script with which a node uploads the parts of a volume backup to signed URLs."""
    return _read_package_file("use_proxy.sh") + _read_package_file("upload_parts.sh")


def render_prune_script(cluster: str, backup: BackupSpec) -> str:
    """Script with which a node deletes its old scheduled backups."""
    settings = {"location": hashlib.sha256(backup.to.encode()).hexdigest()[:16], "keep": asdict(backup.keep)}
    return render_template("prune.sh", CLUSTER=cluster, SETTINGS=json.dumps(settings))


def rebuild_upload_script(installed: str) -> str:
    """Return this release's upload script for the backup location of an installed script, or "" if the script names none."""
    if found := re.search(r"(?m)^url=(.+)", installed):
        return render_s3_upload(split(found[1])[0], proxy="/proxy.env" in installed)
    found = re.search(r"(?m)^name=.*? to=(.+)", installed)
    return send_to_folder(split(found[1])[0]) if found else ""


def render_verify_script(folder: str, revision: int, begin: str, end: str) -> str:
    """Script that restores `folder`/etcd.db into a scratch etcd. `begin` sets `$etcd`, `end` undoes its changes."""
    return render_template("verify.sh", FOLDER=quote(folder), REVISION=str(revision), BEFORE=begin, AFTER=end or ":")


def service() -> str:
    """The systemd service that creates and uploads a backup."""
    return render_template("sloth-backup.service")


def timer(on_calendar: str) -> str:
    """The systemd timer."""
    return render_template("sloth-backup.timer", CALENDAR=on_calendar)


@dataclass(frozen=True)
class UploadSettings:
    """The script and credentials with which a node stores a backup."""

    program: str
    curl: Secret | None = None  # configuration of curl with the credentials; none for a folder
    list_risks: Callable[[], Sequence[str]] = tuple  # of giving nodes the key; it asks the bucket
