"""Reboots nodes one at a time, draining each node first and then waiting until it is healthy again."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd
from sloth.errors import ConnectError, InternalError, KubernetesError
from sloth.etcd.member_and_snapshot_steps import wait_healthy
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Login, Machine, Node
from sloth.model.node_step_types import Ask, Do, Script, Step, Wait, run_steps, script_from_steps
from sloth.model.phase_and_request_types import (
    Each,
    MakeMachines,
    PhaseRequest,
    PhaseRun,
    Say,
    SurveyMachines,
    Together,
    UseLogins,
)
from sloth.model.progress_event_types import Activity
from sloth.model.saved_cluster_state import Record
from sloth.node_setup import admin_kubectl_commands
from sloth.node_setup.kubectl.api_and_node_readiness import (
    KUBELET_PORT,
    create_node_not_found_error,
    wait_for_api,
    wait_for_node_ready,
)
from sloth.node_setup.kubectl.uncordon import uncordon_step
from sloth.node_setup.restart_wait import READ_BOOT, wait_for_restarted_nodes
from sloth.phases.build_ssh_logins import Logins
from sloth.phases.drain import drain_if_alive
from sloth.phases.find_control_plane_node import get_kubectl_command, require_running, require_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import guard_temporary_stop
from sloth.phases.machines.create import build_machine_request, build_node

LoginFor = Callable[[Node, Record], Login]
OWN_REBOOT_DELAY = 30  # seconds for a sloth process on the node itself to save its state and release the lock
CORDON_REASON = "reboot"  # the reason in the cordoned node's annotation
# The timeout of each successive login attempt, in seconds. Between attempts, the provider is asked whether the machine is off,
# because some machines (containers) do not restart by themselves. The last timeout allows for a slow server to boot.
_LOGIN_TIMEOUTS = (2.0, 5.0, 15.0, 60.0, 420.0)
_BOOTING_ERROR_CODES = {"connect/unreachable", "connect/lost", "connect/refused", "connect/no-banner"}
# By default, a systemd timer can fire up to a minute late (systemd.timer(5), AccuracySec).
_REBOOT_COMMAND = "systemd-run --quiet --collect --on-active={}s --timer-property=AccuracySec=100ms systemctl reboot"


@dataclass(frozen=True)
class Reboot:
    """A phase that checks the quorum, then cordons, drains, reboots, waits for and uncordons each node.

    A node that was already cordoned stays cordoned.
    """

    distribution: Distribution
    login_for: LoginFor  # the logins must include the accepted host keys
    names: tuple[str, ...]
    seconds: float = 0.0  # the timeout for each drain; 0 uses the pool's setting
    force: Collection[str] = field(default_factory=tuple)  # disruption budgets to override, as `NAMESPACE/NAME`
    accept_outage: bool = False
    title: str = "Reboot"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Reboot the nodes one after another, and stop at the first failure. Raises SlothError."""
        from sloth.phases.nodes.uncordon import uncordon_on_failure  # imported late, because an idle `up` does not need it

        require_running(cluster, self.names)
        for name in dict.fromkeys(self.names):
            node, server = cluster.node(name), require_working_server(cluster, avoid=(name,))
            if node.is_control_plane:
                yield from self._guard_quorum(node, server, cluster)
            node_reboot = self._reboot_node(node, server, cluster)
            cluster = yield from uncordon_on_failure(
                node_reboot, [name], server, cluster, kubectl=get_kubectl_command(self.distribution), why=CORDON_REASON
            )
        return cluster

    def _guard_quorum(self, node: Node, server: Node, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
        is_alone = sum(lease.role == "control-plane" for lease in cluster.record.leases) == 1
        hint = "add --accept-outage" if is_alone else "bring the others back first, or add --accept-outage"
        try:
            yield from guard_temporary_stop(self.distribution, server, [node.name], cluster, accept=self.accept_outage, hint=hint)
        except KubernetesError as error:
            if cluster.silent_servers:  # the user should first find out why the servers are unreachable
                error.detail, error.hint = f"{error.detail}\n{hint}", "sloth health"
            raise

    def _reboot_node(self, node: Node, server: Node, cluster: Cluster) -> PhaseRun:
        kubectl = get_kubectl_command(self.distribution)
        yield from self._drain_node(node.name, server, cluster)
        begun = yield Each(title=f"reboot {node.name}", scripts={node.name: schedule_reboot()})
        before, time = begun[node.name]
        booted = partial(wait_for_boot, node, before, self.distribution.kubelet_unit(node.role))
        node, boot = yield from log_in_again(node, cluster, self.login_for, booted)
        nodes = tuple(node if each.name == node.name else each for each in cluster.nodes)
        cluster = replace(cluster, nodes=nodes, changed=cluster.changed | {node.name})
        steps = [*build_health_wait_steps(self.distribution, node, boot, time), uncordon_step(node.name, kubectl)]
        yield Each(title=f"wait for {node.name}", scripts={server.name: script_from_steps(steps)})
        yield Say(text=Activity(f"{node.name} was rebooted"))
        return cluster

    def _drain_node(self, name: str, server: Node, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
        from sloth.phases.nodes.temporary_drain import TemporaryDrain  # imported late, because an idle `up` does not need it

        work = TemporaryDrain(reboots=True)
        lives = yield from drain_if_alive(
            self.distribution,
            server,
            name,
            cluster,
            ready=False,
            seconds=self.seconds,
            budgets=self.force,
            why=CORDON_REASON,
            work=work,
        )
        if lives is None:
            raise create_node_not_found_error(name)


def reboot_new_host(node: Node, cluster: Cluster, login_for: LoginFor) -> PhaseRun:
    """Reboot a host that has not joined yet, and wait until it has started its services."""
    begun = yield Each(title=f"reboot {node.name}", scripts={node.name: schedule_reboot()})
    before, _ = begun[node.name]
    node, _ = yield from log_in_again(node, cluster, login_for, partial(_wait_for_system, before))
    return replace(cluster, nodes=tuple(node if each.name == node.name else each for each in cluster.nodes))


def _wait_for_system(before: str) -> Script[str]:
    yield Wait(
        title="wait for the reboot",
        until=f"[ \"$({READ_BOOT})\" != '{before}' ] && systemctl is-system-running | grep -qxE 'running|degraded'",
        timeout=300.0,
        diagnose="uptime; systemctl list-jobs --no-pager",
        hint="check the machine's console, then run the same command again",
    )
    return ""


def log_in_again(
    node: Node, cluster: Cluster, login_for: LoginFor, script: Callable[[], Script[str]]
) -> Generator[PhaseRequest, Any, tuple[Node, str]]:
    """Retry logging in to a rebooting machine until the script succeeds. The provider starts the machine if it stays off.

    Returns the node, whose address may have changed, and the script's result.
    """
    error: Exception = InternalError("engine/no-login", f"{node.name} was not attempted", hint="sloth up --debug")
    for patience in _LOGIN_TIMEOUTS:
        yield UseLogins(logins=(replace(Logins(cluster, login_for).build(node), patience=patience, is_booting=True),))
        answers = yield Each(title=f"wait for {node.name}", scripts={node.name: _tolerate_unreachable(script())}, gather=True)
        if isinstance(answers[node.name], str):
            return node, answers[node.name]
        error = answers[node.name]
        if not isinstance(error, ConnectError) or error.code not in _BOOTING_ERROR_CODES:
            break
        started = yield from start_if_off(node.lease, cluster)
        node = started or node
    raise error


def _tolerate_unreachable(script: Script[str]) -> Script[str | ConnectError]:
    """Return the connection error of a rebooting machine as a result, so that it is not displayed as a failure."""
    try:
        return (yield from script)
    except ConnectError as error:
        if error.code not in _BOOTING_ERROR_CODES:
            raise
        return error


def build_health_wait_steps(distribution: Distribution, node: Node, boot: str, time: str) -> list[Step]:
    """Return the steps that wait, on a control-plane node, until a rebooted node is healthy again.

    `boot` is the node's new boot ID, and `time` is the time of the reboot according to the node's clock.
    """
    kubectl = get_kubectl_command(distribution)
    steps: list[Step] = [wait_for_api(kubectl, 180.0)]
    if node.is_control_plane and isinstance(distribution, HasEtcd):
        steps.append(wait_healthy(distribution.etcd_access(), node.mesh_address, node.name))
    # A container keeps its boot ID, so the node must also report after `time`. This is a `Wait` step, because a dry run would
    # execute an `Ask` step and wait for a reboot that it only predicted.
    questions = wait_for_restarted_nodes({node.name: time}, kubectl)
    steps += [Wait(title=ask.title, until=ask.run, timeout=ask.timeout) for ask in questions if isinstance(ask, Ask)]
    return [*steps, wait_for_node_ready(node.name, kubectl, unit=distribution.kubelet_unit(node.role), boot=boot)]


def schedule_reboot(delay: int = 1) -> Script[tuple[str, str]]:
    """Schedule a reboot, and return the node's boot ID and time from before the reboot.

    The reboot starts after `delay` seconds, so that the node can still send its response.
    """
    questions: list[Step] = [Ask(title="read the boot id", run=READ_BOOT), Ask(title="read the clock", run="date -u +%FT%TZ")]
    boot, time = (result.out for result in (yield from run_steps(questions)))
    # A batch is sent again if its connection is lost, and by then the node may already have rebooted.
    yield Do(
        title="reboot", unless=f"[ \"$({READ_BOOT})\" != '{boot}' ]", run=_REBOOT_COMMAND.format(delay), hint="systemctl reboot"
    )
    return boot, time


def wait_for_boot(node: Node, before: str, unit: str) -> Script[str]:
    """Wait until the node has rebooted and its kubelet is up. Returns the kernel's boot id."""
    kubelet = f"curl -sk -m 2 -o /dev/null https://{node.mesh_address}:{KUBELET_PORT}/healthz"
    wait = Wait(
        title="wait for the reboot",
        until=f"[ \"$({READ_BOOT})\" != '{before}' ] && {kubelet}",
        timeout=300.0,
        diagnose=f"{admin_kubectl_commands.WHY}; uptime; systemctl --failed --no-pager; "
        f"journalctl -u {unit} -n 20 --no-pager -o cat",
        hint="check the machine's console, then run the same command again",
    )
    _, boot = yield from run_steps([wait, Ask(title="read the boot id", run="cat /proc/sys/kernel/random/boot_id")])
    return boot.out


def start_if_off(lease: Lease, cluster: Cluster) -> Generator[PhaseRequest, Any, Node | None]:
    """Start the machine through its provider if it is off, and return its node, whose address or port may have changed.

    A deleted machine is not recreated here, because that would be a different node.
    """
    (survey,) = yield Together(orders=(SurveyMachines(provider=lease.provider),))
    machines: dict[str, Machine] = {machine.name: machine for machine in survey}
    seen = machines.get(lease.name)
    if seen is None or seen.running:
        return None
    (made,) = yield MakeMachines(provider=lease.provider, wanted=(build_machine_request(lease, cluster),))
    return build_node(lease, made, cluster.spec)
