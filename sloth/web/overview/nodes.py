"""Describes the nodes from the data of Kubernetes and of their machines, and the mesh between the nodes."""

from __future__ import annotations

from contextlib import suppress

from pydantic import BaseModel, Field

from sloth.errors import ManyErrors, SlothError
from sloth.health.machine_readable_result import Link, Probe, ProbedNode
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import Tone, summarize_state
from sloth.kube.workloads.typed_view_base import part, text
from sloth.web.failures import Refusal
from sloth.web.overview.cpu_memory_usage import sample_usage
from sloth.web.overview.data_sources import PAGE_WAIT_SECONDS, Sources
from sloth.web.overview.find_problems_in_kube_data import read_allocatable
from sloth.web.overview.list_visible_objects import Inventory


class Amount(BaseModel):
    """An amount of cores, bytes or pods. Null means unknown."""

    total: float | None = None
    requested: float | None = None
    used: float | None = None


class NodeRow(BaseModel):
    """A row of the node table. `recorded` means that the node is in sloth's state.

    `registered` means that the node exists in Kubernetes, and that you may read the Node object.
    """

    name: str
    tone: Tone = "neutral"
    state: str = ""
    role: str = "worker"
    provider: str = ""
    region: str = ""
    version: str = ""
    cordoned: bool = False
    recorded: bool = False
    registered: bool = False
    cpu: Amount = Field(default_factory=Amount)
    memory: Amount = Field(default_factory=Amount)
    disk: Amount = Field(default_factory=Amount)
    pods: Amount = Field(default_factory=Amount)


class Mesh(BaseModel):
    """The WireGuard network at the time `at`, in Unix seconds. Above 51 nodes, `links` are a sample."""

    at: float
    nodes: list[ProbedNode]
    links: list[Link]


async def list_node_rows(sources: Sources) -> list[NodeRow]:
    """Build the node table from the Kubernetes API and the SSH probe, whichever responds. Raises SlothError or ManyErrors."""
    api = await sources.read_inventory(patience=PAGE_WAIT_SECONDS if sources.has_machines else None)
    below = await sources.peek_probe(urgent=bool(api.error))
    probe: Probe | None = below.value if below else None
    rows: dict[str, NodeRow] = {}
    if api.value and "nodes" not in api.value.unread:
        rows = {each["metadata"]["name"]: _describe_node(each, api.value) for each in api.value.objects["nodes"]}
    elif below:
        probe = probe or await sources.await_probe()
    elif api.value:
        hint = "ask an administrator for a ClusterRole with the verb list on nodes"
        raise Refusal(403, "web/forbidden", f"{sources.caller.name} may not list nodes", hint=hint)
    elif api.error:
        raise api.error.with_traceback(None)
    else:
        await sources.read_inventory(patience=None)
        return await list_node_rows(sources)
    for node in probe.nodes if probe else ():
        _add_probe_data(rows.setdefault(node.name, NodeRow(name=node.name)), node)
    with suppress(SlothError, ManyErrors):  # the rows stand without it
        history = await sample_usage(sources, "")
        for name, row in rows.items() if history.samples and history.source != "requests" else ():
            if reading := history.samples[-1].read(name):
                row.cpu.used, row.memory.used = reading.cpu, reading.memory
    return sorted(
        rows.values(), key=lambda row: (row.role != "control-plane", row.name.rstrip("0123456789"), len(row.name), row.name)
    )


def _describe_node(node: Object, found: Inventory) -> NodeRow:
    name, labels, spec = node["metadata"]["name"], part(node["metadata"], "labels"), part(node, "spec")
    tone, words = summarize_state(node)
    counted = found.namespace == EVERYWHERE and "pods" not in found.unread
    cpu, memory, pods = (
        Amount(total=read_allocatable(node, each) or None, requested=found.requests[name][each] if counted else None)
        for each in ("cpu", "memory", "pods")
    )
    return NodeRow(
        name=name,
        tone=tone,
        state=words.replace("SchedulingDisabled", "cordoned").replace(",", ", "),
        role="control-plane" if "node-role.kubernetes.io/control-plane" in labels else "worker",
        provider=text(labels, "sloth.dev/provider") or text(spec, "providerID").partition(":")[0],
        region=text(labels, "topology.kubernetes.io/region"),
        version=text(part(part(node, "status"), "nodeInfo"), "kubeletVersion"),
        cordoned=bool(spec.get("unschedulable")),
        registered=True,
        cpu=cpu,
        memory=memory,
        pods=pods,
    )


def _add_probe_data(row: NodeRow, node: ProbedNode) -> None:
    row.recorded, row.role, row.provider = True, node.role, node.provider
    row.region, row.version = row.region or node.region, row.version or node.version
    row.cpu.total, row.memory.total = row.cpu.total or node.cpu, row.memory.total or node.memory
    row.disk = Amount(total=node.disk, used=node.disk_used)
    if node.machine not in ("running", "unknown"):
        row.tone, row.state = "bad", f"Machine {node.machine}"
    elif not node.answers:
        row.tone, row.state = "bad", ", ".join(filter(None, (row.state, "SSH does not respond")))
    elif not row.registered:
        known: dict[str, tuple[Tone, str]] = {"Ready": ("good", "Ready"), "NotReady": ("bad", "NotReady")}
        row.tone, row.state = known.get(node.ready, ("neutral", "Responds over SSH"))
