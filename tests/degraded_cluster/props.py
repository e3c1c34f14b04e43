"""What single rows need beside the cluster: a host to invite, a repository, a signer of certificates, and volumes on work-2."""

from __future__ import annotations

import base64
import hashlib
import re
import shlex
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding

from sloth.backup.generate_keys_and_sign import append_signature
from sloth.backup.install_node_programs import install_age_and_zstd
from sloth.backup.manifest import split_signature
from sloth.backup.names import MANIFEST, build_volume_filename
from sloth.backup.unpack_volume_on_node import PROGRAM
from sloth.kube import Client
from sloth.model.local_volume_types import VolumeCopy
from tests.assistant.repository import Repository
from tests.cli.test_invite import HOSTS, answer_for_invitations
from tests.cli.volumes.conftest import Storage, affinity
from tests.degraded_cluster.toy import dismiss
from tests.unit.backup.material import keys, line_with_volumes
from tests.unit.backup.test_volumes import pack

STRAY = "/opt/local-path-provisioner/pvc-00000001-0000-0000-0000-000000000000_default_old"
ORDERS = "/opt/local-path-provisioner/pvc-00000002-0000-0000-0000-000000000000_default_orders"
_REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"


def add_home_host(world):
    world.spec.write_text(world.spec.read_text() + HOSTS)
    for host in world.living().values():
        answer_for_invitations(host)


def remove_home_host(world):
    """It never calls, and `up` would wait for it."""
    world.edit(HOSTS, "")


def add_repository(world):
    """Put the spec into a repository. Returns `commit(old, new)`, which edits it there, and not in the checkout."""
    spec, lock = world.spec.read_text(), world.spec.with_name("sloth.lock").read_text()
    world.repository = Repository(world, world.monkeypatch)
    world.repository.commit({"prod/sloth.yaml": spec, "prod/sloth.lock": lock})
    world.repository.pull()
    return lambda old, new: world.repository.commit({"prod/sloth.yaml": spec.replace(old, new)})


def add_signer(world):
    """Sign each request as soon as it is approved, as the controller manager does."""
    fake = world.api.fake
    names = {"plural": "certificatesigningrequests", "kind": "CertificateSigningRequest"}
    version = {"name": "v1", "served": True, "storage": True, "subresources": {"status": {}}}
    spec = {"group": "certificates.k8s.io", "scope": "Cluster", "names": names, "versions": [version]}
    definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": spec}
    with Client(fake.connection) as client:
        client.create({**definition, "metadata": {"name": "certificatesigningrequests.certificates.k8s.io"}})
    answer = fake.answer

    def sign_at_approval(method, target, headers, body):
        if not (found := re.match(rf"{_REQUESTS}/([^/]+)/approval", target)):
            return answer(method, target, headers, body)
        (item,) = [each for each in fake.state.objects.values() if each["metadata"]["name"] == found[1]]
        item["status"] = {"certificate": _sign(item["spec"])}
        return answer("GET", f"{_REQUESTS}/{found[1]}", headers, b"")

    fake.answer = sign_at_approval


def _sign(spec):
    request, now = x509.load_pem_x509_csr(base64.b64decode(spec["request"])), datetime.now(UTC)
    end = now + timedelta(seconds=spec["expirationSeconds"])
    builder = x509.CertificateBuilder(request.subject, request.subject, request.public_key(), 1, now, end)
    signed = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    return base64.b64encode(signed.public_bytes(Encoding.PEM)).decode()


def add_volumes(world):
    """Give work-2 a stray folder, and the claim `orders`, whose folder is gone."""

    def list_folders(_host, match):
        words = shlex.split(match[0])
        states = [f"{'present' if path == STRAY else 'missing'} {path}" for path in words[4 : words.index("--")]]
        return "\n".join([*states, f"listed {STRAY}", "end"])

    def delete_node(host, match):
        with Client(world.api.fake.connection) as client:
            if match[1] in Storage(client, None).names("nodes"):
                client.delete("nodes", match[1])
        return dismiss(host, match)

    own = [(r"sh -c '# Prints the state of each path .*", list_folders), (r"du -sxk .*", lambda *_: "4")]
    for host in world.living().values():
        host.handlers.insert(0, (re.compile(r"at=.*; df -Pk .*"), lambda *_: "1000 900"))
        host.handlers.insert(0, (re.compile(r"toy dismiss (work-2)"), delete_node))
    world.host("work-2").handlers[:0] = [(re.compile(pattern, re.DOTALL), handler) for pattern, handler in own]
    with Client(world.api.fake.connection) as client:
        storage = Storage(client, None)
        if "work-2" not in storage.names("nodes"):
            storage.create("Node", "work-2", {})
        storage.volume("orders", {"local": {"path": ORDERS}, **affinity("work-2")})
        storage.create("PersistentVolumeClaim", "orders", {"volumeName": "pv-orders", "storageClassName": "local-path"})


def add_volume_backup(world):
    """Add a copy of the claim `orders` to the cluster's backup."""
    add_volumes(world)
    folder = world.directory / "data/backups/shop"
    (manifest,) = folder.glob(f"*{MANIFEST}")
    (world.directory / "orders").mkdir()
    (world.directory / "orders/rows").write_text("rows")
    packed, file = pack(world.directory / "orders").stdout, build_volume_filename(manifest.name.removesuffix(MANIFEST), 1)
    (folder / file).write_bytes(packed)
    stored = {"file": file, "size": len(packed), "sha256": hashlib.sha256(packed).hexdigest(), "taken": 1}
    copy = VolumeCopy(volume="pv-orders", claim="default/orders", node="work-2", path=ORDERS, **stored)
    manifest.write_bytes(
        append_signature(
            line_with_volumes(split_signature(manifest.read_bytes()).line, [copy], [], volume_scope="chosen"), keys().signing_key
        )
    )

    def unpack(host, match):
        """Answer as unpack_volume.sh does after a transfer; tests/unit/backup/unpack runs the real one."""
        if match[1] == "start":
            host.facts["restored volume"] = re.search(r"folder=(\S+)", match[0])[1]
        return "state ready" if match[1] == "follow" else ""

    own = [(rf"sh {PROGRAM} (\w+) .*", unpack), (re.escape(install_age_and_zstd().unless), lambda *_: 0)]
    for host in world.living().values():
        host.handlers[:0] = [(re.compile(pattern, re.DOTALL), handler) for pattern, handler in own]
