"""Simulates the facts that the demo's machines would report over SSH, and applies the real health rules to the facts."""

from __future__ import annotations

import base64
import json
import math
from collections.abc import Sequence
from dataclasses import asdict, replace
from datetime import UTC, datetime, timedelta
from functools import cache

from cryptography.hazmat.primitives.serialization import Encoding

from sloth.applications.deploy_lock_and_history_store import Journal
from sloth.backup.integrity import Row
from sloth.backup.read_newest_for_status import RecentBackups
from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.demo.fake_cluster_state import DemoRecord
from sloth.demo.kubernetes_object_store import Object, parse_timestamp
from sloth.demo.sample_app_releases import CERTIFICATE_LIFETIME, CLAIM, DEPLOYS, ENTRY, NAME
from sloth.demo.self_signed_certificates import create_certificate
from sloth.demo.shop_manifests import MACHINES, Machine
from sloth.demo.usage_history import DISK, get_disk_usage
from sloth.health.addons import judge_applications
from sloth.health.app_observation_types import Observation, Site, Visit
from sloth.health.applications.describe_workloads import describe_process
from sloth.health.applications.failing_rollout_checks import check_rollout, find_serving_image, select_live_pods
from sloth.health.applications.verdict import Verdict
from sloth.health.applications.workload_faults import identify_workload
from sloth.health.machine_readable_result import build_probe_result
from sloth.health.rule_input_types import ADDONS, MEMBERS, STATUS, View
from sloth.model.finding import Part
from sloth.model.node import Lease, Node
from sloth.model.node import Machine as NodeMachine
from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import BackupSpec, ClusterSpec

_CERTIFICATE = CertificateFile(name="apiserver", path="/etc/kubernetes/pki/apiserver.crt")
_SERVERS = [each for each in MACHINES if each.role == "control-plane"]
# Milliseconds from the middle of Europe: a round trip between two places is the sum of theirs.
_DISTANCES = {"fsn1": 5.0, "eu-west-1": 20.0, "europe-north1": 17.0}
_RELAYED, _RELAY = ("worker-1", "worker-2"), "control-1"


def simulate_probe(now: float, record: DemoRecord, objects: Sequence[Object]) -> bytes:
    """Return a simulated `Probe` as JSON. The disks are filling up, and the initial certificates expire soon."""
    leases = [
        Lease(
            name=each.name,
            pool=each.name.partition("-")[0],
            role="control-plane" if each in _SERVERS else "worker",
            provider=each.provider,
            mesh_address=each.address,
            pod_cidr=f"10.244.{number}.0/24",
        )
        for number, each in enumerate(MACHINES)
    ]
    facts = {each.name: Facts(values=_build_node_facts(each, now, record), asked_at=now) for each in MACHINES}
    backups = [Row(name=each["name"], taken=int(parse_timestamp(each["taken"]))) for each in record.backups]
    view = View(
        leases=leases,
        running=frozenset(facts),
        version=record.running,
        now=now,
        facts=facts,
        certificates=[_CERTIFICATE],
        etcd=True,
        nodes=[_describe_node(lease, number) for number, lease in enumerate(leases, 1)],
        relays=[each.name for each in _SERVERS],
        spec=ClusterSpec(name="", backup=BackupSpec(to="s3://demo")),
        record=Record(cluster=""),
        backups=RecentBackups(rows=backups, is_elsewhere=True),
    )
    found = build_probe_result(view, {each.name: each.region for each in MACHINES})
    return json.dumps(asdict(replace(found, applications=_check_application(view, objects)))).encode()


def _check_application(view: View, objects: Sequence[Object]) -> list[Verdict]:
    """Apply the real rules to the application's simulated workloads."""
    workloads = [item for item in objects if item["kind"] in ("Deployment", "StatefulSet")]
    listed = Facts(values={ADDONS: "\n".join(map(_format_workload_line, workloads)) + "\nend"}, asked_at=view.now)
    installed = {NAME: DEPLOYS[-1].version}
    with_application = replace(
        view,
        facts={_SERVERS[0].name: listed},
        kubectl=True,
        spec=ClusterSpec(name="", addons=(ENTRY,)),
        record=replace(view.record, addons=installed),
        addons=installed,
        applications={NAME: _observe_application(objects, datetime.fromtimestamp(view.now, UTC))},
    )
    # The demo has neither the files of volume backups nor a TLS server from which these facts could be read.
    backups, expires = {CLAIM: max(row.taken for row in view.backups.rows)}, view.now + CERTIFICATE_LIFETIME.total_seconds()
    return [replace(each, backups=backups, certificate_expires=expires) for each in judge_applications(with_application)]


def _format_workload_line(item: Object) -> str:
    """Return the line that a node's kubectl would print."""
    counts = item["spec"].get("replicas", 1), _count_ready_replicas(item)
    return "\t".join([NAME, item["kind"], NAME, item["metadata"]["name"], *map(str, counts)])


def _count_ready_replicas(item: Object) -> int:
    return int(item.get("status", {}).get("readyReplicas", 0))


def _observe_application(objects: Sequence[Object], now: datetime) -> Observation:
    """Return the application's simulated state. The website responds as long as one of the application's pods is ready."""
    pods = [item for item in objects if item["kind"] == "Pod"]
    workloads = {identify_workload(item): item for item in objects if item["kind"] != "Pod"}
    deployments = {about: item for about, item in workloads.items() if about.kind == "Deployment"}
    site = deployments.get(Part("Deployment", NAME, NAME))
    visit = Visit(status=200) if site and _count_ready_replicas(site) else Visit(status=503, failure="responds with 503")
    rollouts = [check_rollout(NAME, about, item, select_live_pods(item, pods), now) for about, item in deployments.items()]
    return Observation(
        namespace=NAME,
        image=find_serving_image(site, Journal(), pods) if site else "",
        site=Site(domains=[ENTRY.values["domain"]], visit=visit),
        parts=list(workloads),
        processes=[describe_process(NAME, item) for item in workloads.values()],
        faults=[finding for findings in rollouts for finding in findings],
    )


def _describe_node(lease: Lease, number: int) -> Node:
    """Build the `Node` for a lease. Workers have no public address."""
    address = f"10.0.0.{number}" if lease.name in _RELAYED else f"198.51.100.{number}"
    return Node(lease=lease, machine=NodeMachine(name=lease.name, id=lease.name, address=address, network=lease.provider))


def _build_node_facts(machine: Machine, now: float, record: DemoRecord) -> dict[str, str]:
    free = DISK - get_disk_usage(machine)
    said = {
        "clock": str(now),
        "cpus": str(machine.cpus),
        "memory": str(machine.memory_gib * 1024),
        "disk_free": str(free),
        "disk./": f"{DISK} {free}",
        **{f"evictionHard.{role}.available": "5%" for role in ("nodefs", "imagefs")},
        "kube.state": "joined",
        "kube.version": record.running,
        "mesh.public_key": machine.name,
        "mesh.applied": "ok",
    }
    for number, peer in enumerate(MACHINES):
        far = 0.6 if peer.region == machine.region else _DISTANCES[peer.region] + _DISTANCES[machine.region]
        time = far * (1 + 0.04 * math.sin(now / 40 + number))
        said[f"ping.{peer.name}"] = f"rtt min/avg/max/mdev = {time:.3f}/{time:.3f}/{time:.3f}/0.000 ms"
    if machine.name == _RELAYED[0]:
        said[f"mesh.relay.{_RELAYED[1]}"] = _RELAY
    return {**said, **_build_control_plane_facts(record.certificate_days)} if machine in _SERVERS else said


@cache
def _build_control_plane_facts(certificate_days: int) -> dict[str, str]:
    certificate, _ = create_certificate("kube-apiserver", timedelta(days=certificate_days, hours=12))
    numbered = list(enumerate(_SERVERS, 1))
    members = [{"ID": number, "name": each.name, "peerURLs": [f"https://{each.address}:2380"]} for number, each in numbered]
    return {
        "kube.nodes": " ".join(f"{each.name}:Ready" for each in MACHINES),
        f"cert.{_CERTIFICATE.path}": base64.b64encode(certificate.public_bytes(Encoding.DER)).decode(),
        MEMBERS: json.dumps({"members": members}),
        STATUS: json.dumps([{"Status": {"header": {"member_id": number}, "leader": 1}} for number, _ in numbered]),
    }
