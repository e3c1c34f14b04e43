"""A real bucket: Debian's Ceph in a container, with one monitor, one disk and the S3 gateway."""

from __future__ import annotations

import json
import secrets
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests import tools
from tests.e2e.cluster import eventually
from tests.realistic_lab.network import Network, run

NAME = "backups"
FOLDER = "shop"
# At Ceph, a file belongs to the user who wrote it: without this, the bucket's owner cannot read what nodes have sent.
_OWNER_READS = {
    "Effect": "Allow",
    "Principal": {"AWS": ["arn:aws:iam:::user/owner"]},
    "Action": ["s3:GetObject", "s3:GetObjectVersion"],
    "Resource": [f"arn:aws:s3:::{NAME}/*"],
}
_SETTINGS = """[global]
fsid = {fsid}
mon_host = v2:127.0.0.1:3300
public_addr = 127.0.0.1
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
ms_mon_client_mode = crc
ms_crc_data = false
run_dir = /ceph
log_file = /ceph/$name.log
mon_cluster_log_to_file = false
mon_data = /ceph/mon
mon_data_avail_crit = 0
# Each new pool waits for the monitor's next decision.
paxos_propose_interval = 0.05
osd_data = /ceph/osd
bluestore_block_size = 100G
osd_memory_target = 1G
osd_pool_default_size = 1
osd_pool_default_pg_num = 1
osd_pool_default_pgp_num = 1
osd_crush_chooseleaf_type = 0
rgw_frontends = beast port=7480
rgw_thread_pool_size = 16
"""


@dataclass(frozen=True)
class Key:
    """A user's key for the bucket."""

    access: str = field(default_factory=lambda: secrets.token_hex(10))
    secret: str = field(default_factory=lambda: secrets.token_hex(20))

    def configure_curl(self) -> str:
        """Return the text for `curl --config` that signs requests with this key."""
        signing = 'aws-sigv4 = "aws:amz:us-east-1:s3"\nheader = "x-amz-content-sha256: UNSIGNED-PAYLOAD"\nnoproxy = "*"\n'
        return f'user = "{self.access}:{self.secret}"\n{signing}'


def describe_released_policy(cluster: str) -> dict[str, Any]:
    """Return what `sloth backup schedule --policy` of 320f558d prints. Users' buckets have it, so it never changes."""
    backup = f"arn:aws:s3:::{NAME}/{FOLDER}/{cluster}-????????T??????Z"
    files = [f"{backup}.json", f"{backup}.tar.gz.cms", f"{backup}.volume-*.tar.gz.cms"]
    add = {"Sid": "AddBackups", "Effect": "Allow", "Action": ["s3:PutObject", "s3:AbortMultipartUpload"], "Resource": files}
    return {"Version": "2012-10-17", "Statement": [add]}


class Bucket:
    """Belongs to `owner_key`. `node_key` has only the released policy."""

    def __init__(self, network: Network, folder: Path, cluster: str) -> None:
        self.owner_key = Key()
        self.node_key = Key()
        address = str(network.subnet[2])
        self.url = f"http://{address}:7480/{NAME}"
        self.place = f"s3://{NAME}/{FOLDER}?region=us-east-1&endpoint=http://{address}:7480"
        programs = tools.debian_root("radosgw", "ceph-mon", "ceph-osd")
        (folder / "osd").mkdir(parents=True)
        (folder / "ceph.conf").write_text(_SETTINGS.format(fsid=uuid.uuid4()))
        options = [f"--volume={programs}/usr:/usr:ro", f"--volume={folder}:/ceph", "--env=CEPH_CONF=/ceph/ceph.conf"]
        self._container = network.start_container("bucket", address, options, ["python3", "-c", "import signal; signal.pause()"])
        self._network, self._address = network.name, address
        self._start_ceph(self._container)
        eventually(lambda: self.request("", "--fail", "-X", "PUT"), timeout=600)
        policy = describe_released_policy(cluster)
        policy["Statement"][0]["Principal"] = {"AWS": ["arn:aws:iam:::user/nodes"]}
        policy["Statement"].append(_OWNER_READS)
        self.request("?policy=", "--fail", "-X", "PUT", "-H", "Content-Type: application/json", "-d", json.dumps(policy))

    def request(self, path: str, *options: str, key: Key | None = None) -> str:
        """Return the answer to a request of this machine, which does not cross the operator's line."""
        return run("curl", "-sS", "--config", "-", *options, self.url + path, stdin=(key or self.owner_key).configure_curl())

    @contextmanager
    def take_away(self) -> Iterator[None]:
        """Take the bucket off the network until the block ends."""
        run("docker", "network", "disconnect", self._network, self._container)
        try:
            yield
        finally:
            run("docker", "network", "connect", f"--ip={self._address}", self._network, self._container)

    def _start_ceph(self, container: str) -> None:
        inside = ("docker", "exec", container)
        detached = ("docker", "exec", "--detach", container)
        run(*inside, "ceph-mon", "--id=a", "--mkfs")
        run(*detached, "ceph-mon", "--id=a", "--foreground")
        run(*inside, "ceph", "osd", "create")
        run(*inside, "ceph-osd", "--id=0", "--mkfs")
        run(*detached, "ceph-osd", "--id=0", "--foreground")
        for user, key in (("owner", self.owner_key), ("nodes", self.node_key)):
            login = (f"--uid={user}", f"--display-name={user}", f"--access-key={key.access}", f"--secret={key.secret}")
            run(*inside, "radosgw-admin", "user", "create", *login)
        run(*detached, "radosgw", "--foreground")
