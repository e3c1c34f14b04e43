"""Implements `Machines` and its optional abilities for one cluster's containers."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any

from sloth.api import ClusterSpec, Emit, Event, Machine, MachineChange, MachineRequest, Machines, MachinesError

from . import balancer, ingress, isolation, limits, links, mounts, network, published
from .create import ContainerSettings, create, plan_container_settings, seed_and_start
from .docker import Docker
from .image import NodeImage
from .kernel import prepare_kernel
from .labels import CLUSTER, REMOVING_STATES, Container, container_name, list_containers
from .limits import Resources
from .profile import NFTABLES, profile

_MAX_PARALLEL = 8  # containers started at once; the engine does not get faster with more
_SHUTDOWN_TIMEOUT = 30  # seconds until a node that still runs is killed


@dataclass(frozen=True)
class LocalMachines(Machines):
    """Containers with the label of one cluster. All state is in their labels."""

    spec: ClusterSpec
    emit: Emit
    image: NodeImage
    docker: Docker = field(default_factory=Docker)
    # `expose`, `forward` and `balance` come in a row, and each changes only its own container: they share one listing.
    _listed: list[list[Container]] = field(default_factory=list, compare=False)

    def apply(self, wanted: Sequence[MachineRequest]) -> Sequence[Machine]:
        """Create missing and start stopped containers; update their limits."""
        containers = self._list_containers()
        have = _index_by_node(containers)
        self._check(wanted, containers)
        self._update_limits(wanted, have)
        todo = [request for request in wanted if request.name not in have or have[request.name].state != "running"]
        if todo:
            self._create_or_start_nodes(todo, have)
            have = self._nodes()
        lost = [request.name for request in wanted if request.name not in have or have[request.name].state != "running"]
        if lost:
            raise self._stopped(lost[0])
        for request in wanted if isolation.is_isolated(self.spec) else ():
            isolation.open_entry(self.docker, self.spec, have[request.name], self._list_containers())
        if links.follow(self.docker, self.spec, [have[request.name] for request in wanted]):
            have = self._nodes()
        return [self._machine(have[request.name], request.boot_key_public) for request in wanted]

    def preflight(
        self, new: Sequence[str], known: Mapping[str, Mapping[str, Any]], inherited: Mapping[str, str]
    ) -> Mapping[str, Mapping[str, Any]]:
        """Check that mounted directories exist, before a node is deleted to change its mounts. Containers need no placement."""
        for pool in self.spec.pools:
            if pool.provider == "local" and pool.most:
                mounts.require_host_paths(f"pool {pool.name}", mounts.mounts_of(pool.options))
        return {}

    def delete(self, names: Sequence[str]) -> None:
        """Remove these nodes' containers with their volumes."""
        have = self._nodes(gone=True)
        self._remove([have[name] for name in names if name in have])

    def survey(self) -> Sequence[Machine]:
        """Every node container of the cluster, except those that Docker is removing."""
        return [self._machine(container) for container in self._nodes().values()]

    def destroy(self) -> None:
        """Remove containers, volumes and networks with the cluster's label."""
        self._remove(self._list_containers())
        links.remove_unused_networks(self.docker, self.spec.name)
        self._disconnect_other_containers()
        for kind in ("volume", "network"):
            ids = self._labelled(kind)
            if ids:
                self._remove_ignoring_missing(kind, "rm", *ids)

    def _disconnect_other_containers(self) -> None:
        """Disconnect the user's containers from the cluster's network.

        Docker refuses to remove the network of a running container, and a stopped one cannot start without its network.
        """
        for name in self._labelled("network"):
            for container in self.docker.call("ps", "--all", "--quiet", "--filter", f"network={name}").split():
                self.docker.attempt("network", "disconnect", name, container)

    def leftovers(self) -> Sequence[str]:
        """Containers, networks and volumes with the cluster's label."""
        found = [f"container {container.name}" for container in self._list_containers()]
        return [*found, *(f"network {name}" for name in self._labelled("network")), *self._describe_volumes()]

    def _describe_volumes(self) -> list[str]:
        """Describe each of the cluster's volumes by the container that mounts the volume.

        A volume's name consists of 64 random digits, so the name is shown only for a volume without a container.
        """
        volumes, found = set(self._labelled("volume")), []
        words = ("ps", "--all", "--no-trunc", "--filter", f"label={CLUSTER}={self.spec.name}")
        for row in self.docker.rows(*words, name=".Names", mounts=".Mounts") if volumes else ():
            own = volumes.intersection(row["mounts"].split(","))
            found += [f"volume {number} of container {row['name']}" for number in range(1, len(own) + 1)]
            volumes -= own
        return [*sorted(found), *(f"volume {name}" for name in sorted(volumes))]

    def balance(self, targets: Sequence[str]) -> str:
        """Return the API's address: the published port of a single control-plane node, or of an HAProxy container for several."""
        containers = self._listed.pop() if self._listed else self._list_containers()
        return balancer.balance(self.docker, self.spec, containers, targets)

    def expose(self, targets: Sequence[str]) -> None:
        """Run an HAProxy container that forwards to ports 80 and 443 of the nodes in `targets`, which may change."""
        self._listed[:] = [self._list_containers()]
        ingress.expose(self.docker, self.spec, self._listed[0], () if isolation.is_isolated(self.spec) else targets)

    def exposed(self) -> Mapping[str, str]:
        """Return the ingress's local addresses: the HAProxy container's ports, or the ports that the spec chooses instead."""
        containers = self._list_containers()
        automatic = ingress.exposed(containers)
        return {**automatic, **published.ingress_addresses(containers)} if automatic else {}

    def forward(self, mesh_addresses: Mapping[str, str]) -> None:
        """Run an HAProxy container that publishes the ports that the spec chooses."""
        containers = self._listed[0] if self._listed else self._list_containers()
        if published.publish(self.docker, self.spec, containers, mesh_addresses, published.requested_ports(containers)):
            detail = (
                ", ".join(map(str, [*published.parse_spec_ports(self.spec), *published.requested_ports(containers)])) or "closed"
            )
            self.emit(Event(kind="machine", title="ports", detail=detail, changed=True))

    def open_port(self, node_port: int | None, mesh_addresses: Mapping[str, str]) -> str:
        """Publish one more port through the HAProxy container for the spec's ports. The container's label stores the port."""
        containers = self._list_containers()
        ports = [published.choose_port(self.spec, containers, node_port)] if node_port else []
        published.publish(self.docker, self.spec, containers, mesh_addresses, ports)
        return "".join(port.endpoint for port in ports)

    def preview(self, wanted: Sequence[MachineRequest], leaving: Sequence[str]) -> Sequence[MachineChange]:
        """List the changes of limits, networks and ports. Changes of the machines themselves are derived from `survey`."""
        containers = self._list_containers()
        self._check(wanted, containers)
        change = partial(MachineChange, provider="local")
        changes = [
            change(node=node.node, action="update", kind="limits of", name=node.node, detail=str(after))
            for node, _, after in self._find_changed_limits(wanted, _index_by_node(containers))
        ]
        for node, other, joins in links.changes(self.docker, self.spec, [x for x in containers if x.node and wanted]):
            detail = f"{'joins' if joins else 'leaves'} the network shared with {other}"
            changes.append(change(node=node.node, action="update", kind="networks of", name=node.node, detail=detail))
        before, ports = published.list_open_ports(containers), published.parse_spec_ports(self.spec) if wanted else []
        if before != ports:
            name = ", ".join(map(str, ports or before))
            changes.append(
                change(node="", action="delete" if not ports else "update" if before else "create", kind="ports", name=name)
            )
        return changes

    def stop_all(self) -> Sequence[str]:
        """Shut down all containers at once, so that no node sees the others fail and moves their pods."""
        active = [container for container in self._list_containers() if container.state in ("running", "paused", "restarting")]
        if active:
            self.docker.call(
                "stop", "-t", str(_SHUTDOWN_TIMEOUT), *(container.id for container in active), timeout=_SHUTDOWN_TIMEOUT + 300
            )
        return [container.node for container in active if container.node]

    def start_all(self) -> Sequence[str]:
        """Start the containers as they are, with the same addresses and ports."""
        stopped = [container for container in self._list_containers() if container.state in ("exited", "paused")]
        nodes = [container for container in stopped if container.node]
        for node in nodes:
            mounts.require_host_paths(node.node, mounts.from_label(node.mounts))
        if nodes:
            prepare_kernel(self.docker, nodes[0].image_ref, nodes[0].mode)
        _run_in_parallel([partial(self._resume, container) for container in stopped])
        return [node.node for node in nodes]

    def _check(self, wanted: Sequence[MachineRequest], containers: Sequence[Container]) -> None:
        """Raise MachinesError, before anything changes, if a folder is missing or a port is in use."""
        have = _index_by_node(containers)
        for request in wanted:
            if (known := have.get(request.name)) is None:
                mounts.require_host_paths(request.name, mounts.mounts_of(request.options))
            elif known.state != "running":
                mounts.require_host_paths(request.name, mounts.from_label(known.mounts))
        published.require_free_ports(self.spec, containers)

    @cached_property
    def _docker_resources(self) -> Resources:
        return limits.read_docker_resources(self.docker)

    def _limits(self, options: Mapping[str, Any]) -> Resources:
        wanted = limits.limits_of(options)
        return wanted.within(self._docker_resources) if wanted else wanted

    def _find_changed_limits(
        self, wanted: Sequence[MachineRequest], have: Mapping[str, Container]
    ) -> list[tuple[Container, Resources, Resources]]:
        """List the existing nodes whose limits differ from the spec, each with its current limits and the spec's limits."""
        asked = {have[request.name]: self._limits(request.options) for request in wanted if request.name in have}
        found = limits.read_container_limits(self.docker, [node.id for node in asked]) if asked else []
        return [(node, before, after) for (node, after), before in zip(asked.items(), found, strict=True) if before != after]

    def _update_limits(self, wanted: Sequence[MachineRequest], have: Mapping[str, Container]) -> None:
        for node, before, after in self._find_changed_limits(wanted, have):
            self.docker.call("update", *limits.docker_options(after, before, self._docker_resources), node.id)
            self.emit(Event(kind="machine", node=node.node, title="limits", detail=str(after), changed=True))

    def _create_or_start_nodes(self, todo: Sequence[MachineRequest], have: dict[str, Container]) -> None:
        missing = [request for request in todo if request.name not in have]
        where: dict[str, ContainerSettings] = {}
        if missing:
            self._remove([c for c in self._list_containers() if c.state in REMOVING_STATES])
            mode = self.image.ensure()
            proxy_mode = prepare_kernel(self.docker, self.image.ref, mode)
            subnet = network.ensure(self.docker, self.spec)
            where = plan_container_settings(
                self.docker,
                missing,
                subnet,
                list(have.values()),
                mode=mode,
                proxy_mode=proxy_mode,
                chosen=published.parse_spec_ports(self.spec),
                limited=self._limits,
            )
        else:
            stopped = have[todo[0].name]
            prepare_kernel(self.docker, stopped.image_ref, stopped.mode)
        _run_in_parallel([partial(self._create_or_start_node, request, have.get(request.name), where) for request in todo])

    def _create_or_start_node(
        self, request: MachineRequest, known: Container | None, where: dict[str, ContainerSettings]
    ) -> None:
        if known is None:
            create(self.docker, self.spec, request, self.image, where[request.name])
            detail = "created"
        elif known.state == "created":  # an earlier run was killed before it could start this one
            seed_and_start(self.docker, request, known.id)
            detail = "started"
        else:
            self._resume(known)
            return
        self.emit(Event(kind="machine", node=request.name, title="container", detail=detail, changed=True))

    def _resume(self, known: Container) -> None:
        if known.state == "paused":
            self.docker.call("unpause", known.id)
        else:
            self._start(known)
        detail = "continued" if known.state == "paused" else "started"
        self.emit(
            Event(kind="machine", node=known.node, title="container" if known.node else "balancer", detail=detail, changed=True)
        )

    def _start(self, known: Container) -> None:
        try:
            self.docker.call("start", known.id)
        except MachinesError as error:
            if "port is already allocated" not in error.detail and "address already in use" not in error.detail:
                raise
            ports = "|".join(map(str, (*known.ports, *(port.host_port for port in published.from_label(known.published)))))
            raise MachinesError(
                "local/port-taken",
                f"container `{known.name}` cannot start: another program uses one of its ports",
                detail=error.detail,
                hint=f"find the program: ss -ltunp | grep -E '{ports}'",
            ) from None

    def _stopped(self, name: str) -> MachinesError:
        container = container_name(self.spec.name, name)
        logs = self.docker.attempt("logs", "--tail", "15", container)
        return MachinesError(
            "local/node-stopped",
            f"node `{name}` exited right after its start",
            detail=(logs.stdout + logs.stderr).decode(errors="replace"),
            hint=f"docker logs {container}",
        )

    def _remove(self, containers: Sequence[Container]) -> None:
        if not containers:
            return
        with ThreadPoolExecutor(_MAX_PARALLEL) as pool:
            list(pool.map(lambda c: self._remove_ignoring_missing("rm", "--force", "--volumes", c.id), containers))
        for container in containers:
            title = "container" if container.node else "balancer"
            self.emit(Event(kind="machine", node=container.node, title=title, detail="removed", changed=True))

    def _remove_ignoring_missing(self, *args: str) -> None:
        """Run a removal; ignore resources that are already removed."""
        try:
            self.docker.call(*args)
        except MachinesError as error:
            text = error.detail.lower()
            if not any(words in text for words in ("no such", "not found", "already in progress")):
                raise

    def _list_containers(self) -> list[Container]:
        self._listed.clear()
        return list_containers(self.docker, f"{CLUSTER}={self.spec.name}")

    def _nodes(self, *, gone: bool = False) -> dict[str, Container]:
        return _index_by_node(self._list_containers(), gone=gone)

    def _labelled(self, kind: str) -> list[str]:
        return self.docker.call(kind, "ls", "--filter", f"label={CLUSTER}={self.spec.name}", "--format", "{{.Name}}").split()

    def _machine(self, container: Container, host_key: str = "") -> Machine:
        baked = bool(self.image.delivery.artifacts) and container.image == self.image.key
        pool = next((pool for pool in self.spec.pools if pool.name == container.pool), None)
        limit = self._limits(pool.options) if pool else Resources()
        reserved = limits.reserved(limit, self._docker_resources) if limit else {}
        return Machine(
            name=container.node,
            id=container.id,
            address="127.0.0.1",
            port=container.ssh,
            private_address=container.address,
            network=f"docker/{network.network_name(self.spec.name)}",
            link_addresses=links.addresses(self.docker, container),
            host_key=host_key,
            running=container.state == "running",
            profile=profile(
                container.cgroup,
                baked=baked,
                cpu_share=container.cpu_share,
                proxy_mode=container.proxy_mode or NFTABLES,
                reserved=reserved,
                ephemeral_storage=bool(container.ephemeral_storage),
            ),
            sans=("127.0.0.1", container.address),
            outdated=mounts.describe_mount_drift(mounts.from_label(container.mounts), mounts.mounts_of(pool.options))
            if pool
            else "",
        )


def _index_by_node(containers: Sequence[Container], *, gone: bool = False) -> dict[str, Container]:
    return {each.node: each for each in containers if each.node and (gone or each.state not in REMOVING_STATES)}


def _run_in_parallel(jobs: Sequence[Callable[[], None]]) -> None:
    """Run all jobs to their end, then raise the first error, with the others as its notes."""
    with ThreadPoolExecutor(_MAX_PARALLEL) as pool:
        futures = [pool.submit(job) for job in jobs]
    problems = [error for future in futures if (error := future.exception())]
    if problems:
        for other in problems[1:]:
            problems[0].add_note(str(other))
        raise problems[0]
