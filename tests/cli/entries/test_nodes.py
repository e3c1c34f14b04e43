"""Something is wrong with a node: it is found while the node joins, mended by hand, and the entry is followed."""

import json
import re
import time

import pytest

from sloth.errors import KubernetesError, StepError
from sloth.kube.wire import Answer
from sloth.model.node import Login
from sloth.model.node_step_types import Result
from sloth.ssh.failures_to_errors import timeout_error, too_much_output_error
from tests.unit.commands import member_flow, toy_api
from tests.unit.commands.toy import HANDLERS

COVERS = (
    "sloth/phases/hosts/preflight.py",
    "sloth/phases/host_requirements.py",
    "sloth/phases/host_ownership.py",
    "sloth/phases/mesh/check_etcd_latency.py",
    "sloth/ssh/failures_to_errors.py",
)

NEW = "work-3"
LOOK = r"uname -s -r -m.*cat toy-probe.*"
LOGIN = Login(node=NEW, address="10.0.0.9")
FACTS = {
    "node/cgroups": lambda: "cgroups=v2 cpu cpuset pids",
    "node/clock-skew": lambda: f"clock={time.time() + 100}",
    "node/disk-full": lambda: "disk_free=100",
    "node/file-system": lambda: "mount./opt/cni/bin=ext4 1 rw,noexec /opt",
    "node/kernel": lambda: "module.overlay=missing",
    "node/firewall": lambda: "firewall.ufw=51820/udp wg0 cni0",
    "node/in-use": lambda: "host.uses.etcd=/var/lib/etcd/member",
    "node/network-overlap": lambda: "host.route.10.42.7.0/24=tun0",
    "node/other-owner": lambda: "host.owner=shop work-1 0123",
    "node/port-taken": lambda: "port.10250=nginx",
}


@pytest.fixture
def joining(demo):
    """A third worker was asked for."""
    demo.world.write(workers=3)
    return demo


def ill(world, monkeypatch, pattern, answer, name=NEW):
    """What matches on that node is answered like this while `state["ill"]`; an exception is raised."""
    state, real = {"ill": True}, world.host

    def handler(host, match):
        if not state["ill"]:
            return next(each for found, each in host.handlers if each is not handler and found.fullmatch(match[0]))(host, match)
        said = answer(host, match) if callable(answer) else answer
        if isinstance(said, Exception):
            raise said
        return said

    def host(each):
        found = real(each)
        if each == name and not any(known is handler for _, known in found.handlers):
            found.handlers.insert(0, (re.compile(pattern, re.DOTALL), handler))
        return found

    monkeypatch.setattr(world, "host", host)
    return state


def inspected(more):
    """What a look at the host says, and this."""
    look = next(answer for pattern, answer in HANDLERS if pattern == LOOK)
    return lambda host, match: f"{look(host, match)}\n{more()}"


def heals(somebody, state, code, **given):
    """The join fails with the code; the cause is taken away; what the entry tells goes on."""
    somebody.fails("sloth up", code)
    state["ill"] = False
    somebody.follow(code, NODE=NEW, **given)
    somebody.works("sloth up")
    assert NEW in somebody.world.living()


@pytest.mark.parametrize("code", FACTS)
def test_a_host_that_is_not_fit(joining, monkeypatch, code):
    heals(joining, ill(joining.world, monkeypatch, LOOK, inspected(FACTS[code])), code)


@pytest.mark.parametrize(
    ("code", "answer"),
    [
        ("step/failed", 7),
        ("step/timed-out", 124),
        ("step/overdue", timeout_error(LOGIN, "join", 60, b"")),
        ("step/too-much-output", too_much_output_error(LOGIN, "join", 1 << 26)),
        ("artifacts/digest-mismatch", Result(exit=66, err="sloth-error artifacts/digest-mismatch runc/v1/runc is another file")),
        ("artifacts/missing-in-mirror", Result(exit=66, err="sloth-error artifacts/missing-in-mirror runc/v1/runc is not there")),
        ("kubeadm/no-join-token", KubernetesError("kubeadm/no-join-token", "no token", hint="sloth up")),
        ("kubernetes/no-join-token", KubernetesError("kubernetes/no-join-token", "no token", hint="sloth up")),
        ("node/evicts-itself", KubernetesError("node/evicts-itself", "cp-1 cannot remove itself", hint="sloth status")),
        ("kubernetes/port-taken", StepError("kubernetes/port-taken", "10250 is taken", hint="sloth up")),
    ],
    ids=str,
)
def test_a_step_that_fails(joining, monkeypatch, code, answer):
    heals(joining, ill(joining.world, monkeypatch, "toy join", answer), code, PID="1")


def test_host_keys_that_were_not_made(joining, monkeypatch):
    heals(joining, ill(joining.world, monkeypatch, r"cat /var/lib/sloth/host-keys/.*", ""), "connect/no-host-keys")


@pytest.mark.parametrize(
    ("code", "answer"),
    [("mesh/no-report", ""), ("mesh/pair-unreachable", "self key 51820\npeer cp-1 silent 0 never 0 0 none\nend")],
)
def test_the_mesh_does_not_come_up(joining, monkeypatch, code, answer):
    heals(joining, ill(joining.world, monkeypatch, r"PATIENCE=\$\(\(.*\)\) \S+/sloth-mesh check.*", answer), code)


def test_a_machine_that_does_not_answer(joining):
    joining.world.refused.add(NEW)
    joining.fails("sloth up", "connect/unreachable")
    joining.follow("connect/unreachable")
    joining.world.refused.clear()
    joining.works("sloth up")


def test_a_node_that_kubernetes_does_not_know(demo):
    demo.world.host("work-1").files.pop("/var/lib/toy/member")
    demo.fails("sloth nodes cordon work-1", "node/not-joined")
    demo.follow("node/not-joined")
    demo.works("sloth nodes cordon work-1")


def test_a_member_that_etcd_cannot_spare(place, somebody, monkeypatch):
    somebody.world = member_flow.standing(place, monkeypatch)
    somebody.fails("sloth nodes reboot cp-1", "etcd/quorum")
    somebody.follow("etcd/quorum")
    somebody.works("sloth nodes reboot cp-1")


def test_control_planes_that_are_far_apart(demo, monkeypatch):
    """Two regions, 200 ms apart: longer timeouts are given to etcd before the first run."""
    demo.works("sloth down")
    pool = "{name: cp, role: control-plane, provider: local, count: 1}"
    far = pool.replace("cp,", "far,").replace("count: 1", "count: 2, labels: {topology.kubernetes.io/region: far}")
    text = demo.world.spec.read_text().replace(pool, f"{pool}\n    - {far}")
    demo.world.spec.write_text(text)
    pings = "\n".join(f"{name} rtt min/avg/max/mdev = 200.0/200.0/200.0/1.0 ms" for name in ("cp-1", "far-1", "far-2"))
    for name in ("cp-1", "far-1", "far-2"):
        ill(demo.world, monkeypatch, "for peer in .*", pings, name)
    demo.fails("sloth up", "etcd/latency")
    longer = "  kubernetes: {etcd: {args: {election-timeout: '5000', heartbeat-interval: '500'}}}\n"
    demo.world.spec.write_text(text.replace("spec:\n", f"spec:\n{longer}"))
    demo.follow("etcd/latency")


def test_a_budget_that_lets_no_pod_go(demo):
    facts = demo.world.host("cp-1").facts
    facts["pods"], facts["budgets"] = [["shop", "web-0", "work-1", "web", "ReplicaSet/web"]], [["shop", "web", "web"]]
    demo.fails("sloth nodes drain work-1", "node/drain-blocked")
    demo.follow(
        "node/drain-blocked",
        leave=("sloth upgrade apply --resume", "sloth kube drain"),
        NODE="work-1",
        NAMESPACE="shop",
        NAME="web",
    )


def test_nodes_that_are_not_well(demo):
    demo.world.machines.stop("work-1")
    ended, said = demo.document("sloth status")
    assert ended == 15 and {error["code"] for error in said["errors"]} == {"health/critical", "health/unknown"}
    demo.follow("health/critical")
    demo.follow("health/unknown")


@pytest.mark.parametrize("code", ["kubernetes/not-ready", "kubernetes/not-led"])
def test_a_control_plane_that_is_not_ready_for_a_drain(demo, monkeypatch, code):
    held = {"holderIdentity": "cp-1", "renewTime": "2020-01-01T00:00:00.000000Z"}
    lease = json.dumps({"metadata": {"name": "kube-scheduler", "resourceVersion": "1"}, "spec": held}).encode()
    path, answer = ("/readyz", Answer(500, b"no")) if code.endswith("ready") else (r"/apis/coordination.*", Answer(200, lease))
    with monkeypatch.context() as patch:
        patch.setattr(toy_api, "ROUTES", [("GET", path, lambda *_: answer), *toy_api.ROUTES])
        demo.fails("sloth nodes drain work-1", code)
    demo.follow(code)
    demo.works("sloth nodes drain work-1")
