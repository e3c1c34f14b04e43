"""Provides the adapters for a dry run, which read from nodes and providers and predict everything else.

The code calls a dry run a rehearsal. Phases run unchanged in a dry run. On an existing node, one round trip per batch runs the
`Ask` steps, the `unless` conditions of `Do` steps and the file checksums. Results that depend on a guess are marked `predicted`.
On a node that does not exist yet, an `Ask` step that is allowed to fail (`check=False`) is assumed to fail unless it has an
`expected` result.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, Protocol, runtime_checkable

from sloth.contracts.deletion_safety_protocols import HasDisks, HasProtections
from sloth.contracts.managed_service_plugin_base import Service
from sloth.contracts.measure_disk_sizes_protocol import Measures
from sloth.contracts.provider import Balanced, Balancer, ChecksSurvey, DnsProvider, Exposes, Machines, Prepares, Previews
from sloth.contracts.transport import Session, Transport
from sloth.engine.adapters import Adapters
from sloth.engine.dry_run_state import DryRunState
from sloth.engine.operation_log import NullOperationLog
from sloth.engine.shell import build_put_check, build_upload_check, has_failed
from sloth.model.api_dns_record_types import NamePlan
from sloth.model.cloud_plugin_types import Catalogue, Found, PriceList, Wanted
from sloth.model.managed_cluster_types import ManagedPlan, Seen
from sloth.model.node import Login, Machine
from sloth.model.node_step_types import Ask, Do, Put, Result, Step, Upload, Wait
from sloth.model.plan import SERVER, Action, MachineChange, MachineRequest
from sloth.model.progress_event_types import Event

_PROGRAMS = "/usr/local/bin/"
_WOULD_CHANGE = Result(changed=True, predicted=True)


class DryRunStep(NamedTuple):
    """A step that a dry run has checked or predicted. The plan lists the step if `changed` is set."""

    phase: str
    node: str
    title: str
    changed: bool
    predicted: bool


@dataclass
class DryRunAdapters:
    """The results that a dry run has collected so far."""

    planned: list[DryRunStep] = field(default_factory=list)
    existing: set[str] = field(default_factory=set)  # nodes whose machine is running and will be kept
    phase: str = ""
    leaving: Mapping[str, Sequence[str]] = field(default_factory=dict)  # provider -> nodes that the run will delete
    machines: list[MachineChange] = field(default_factory=list)  # changes at all providers, including `keep`
    warnings: dict[str, list[str]] = field(default_factory=dict)  # by phase

    def exists(self, node: str) -> bool:
        """Return whether the node has a running machine that the dry run can query."""
        return node in self.existing

    @property
    def changes(self) -> list[DryRunStep]:
        return [line for line in self.planned if line.changed]

    def hear(self, event: Event) -> None:
        """Record the phase, warning or finished step that an event reports. This is called before the event is displayed."""
        if event.kind == "phase-started":
            self.phase = event.phase
        elif event.kind == "warning":
            self.warnings.setdefault(event.phase, []).append(event.title)
        elif event.kind == "step-finished":
            self.planned.append(DryRunStep(event.phase, event.node, event.title, event.changed, event.predicted))


def wrap_for_dry_run(adapters: Adapters) -> tuple[Adapters, DryRunAdapters]:
    """Wrap adapters so that they change nothing, and collect the predicted changes."""
    dry_run = DryRunAdapters()

    def emit(event: Event) -> None:
        dry_run.hear(event)
        adapters.emit(event)

    made: dict[str, DryRunMachines] = {}

    def machines(provider: str) -> Machines:
        if provider not in made:
            made[provider] = DryRunMachines(adapters.machines(provider), dry_run, emit, provider)
        return made[provider]

    def plan_line(title: str) -> None:
        emit(Event(kind="step-finished", phase=dry_run.phase, title=title, changed=True, predicted=True))

    dns, service = adapters.dns, adapters.service
    return (
        replace(
            adapters,
            dns=(lambda name, options: RehearsalDns(dns(name, options), plan_line)) if dns else None,
            transport=DryRunTransport(adapters.transport, dry_run.exists),
            state=DryRunState(adapters.state),
            machines=machines,
            service=(lambda: RehearsalService(service(), dry_run)) if service else None,
            emit=emit,
            journal=NullOperationLog(),
            rehearsing=True,
            is_predicted=lambda node: not dry_run.exists(node),
        ),
        dry_run,
    )


class DryRunTransport:
    """A transport that reads from existing nodes through `real` and predicts all other results."""

    def __init__(self, real: Transport | None, exists: Callable[[str], bool]) -> None:
        self._real = real
        self._exists = exists
        self._host_keys: dict[str, tuple[str, ...]] = {}  # the host keys from each node's first login
        self._first: dict[str, Login] = {}  # each node's first login, including nodes that were used only as relays

    def open(self, login: Login) -> Session:
        """Open a session that changes nothing. Raises ConnectError if an existing node is unreachable."""
        # Keep expecting the node's initial host keys. A dry run installs no permanent host key, so a new machine still presents
        # the temporary key that it booted with.
        login = replace(login, host_keys=self._host_keys.setdefault(login.node, login.host_keys))
        login = self._with_first_keys(login)
        # Send nothing to an unknown machine that the user has not yet agreed to adopt. Even read-only steps reveal cluster
        # details.
        may_ask = self._exists(login.node) and not self._first[login.node].is_stranger
        real = self._real.open(login) if self._real is not None and may_ask else None
        return DryRunSession(real)

    def _with_first_keys(self, login: Login) -> Login:
        """Use the SSH keys from the node's first login, because a dry run installs no new keys on the node."""
        first = self._first.setdefault(login.node, login)
        relays = tuple(map(self._with_first_keys, login.relays))
        return replace(login, key=first.key, first_key=first.first_key, relays=relays)


class DryRunSession:
    """A dry-run session for a node.

    A dry run skips the steps that would change the node, so all results after the first such step are marked as predicted.
    """

    def __init__(self, real: Session | None) -> None:
        self._real = real
        self._changed = False
        self._replaced: set[str] = set()  # binaries that a real run would have installed by now

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        """Return the results that a real run would produce, as far as they can be known, using at most one round trip."""
        if self._real is None:
            return [predict_result(step) for step in steps]
        answers = self._ask(self._real, steps)
        results: list[Result] = []
        for step, answer in zip(steps, answers, strict=True):
            result = self._derive_result(step, answer)
            results.append(result)
            self._changed = self._changed or result.changed
            path = step.path if isinstance(step, Upload) else step.installs if isinstance(step, Do) else ""
            if result.changed and path.startswith(_PROGRAMS):
                self._replaced.add(path.removeprefix(_PROGRAMS))
            if has_failed(step, result):
                break
        return results

    def close(self) -> None:
        if self._real is not None:
            self._real.close()

    def _ask(self, real: Session, steps: Sequence[Step]) -> list[Result | None]:
        questions = [_to_read_only_check(step) for step in steps]
        questions = [None if question and self._uses_replaced_binary(question) else question for question in questions]
        if not any(questions):
            return [None] * len(steps)
        came = iter(real.run([question for question in questions if question]))
        return [next(came) if question else None for question in questions]

    def _uses_replaced_binary(self, question: Ask) -> bool:
        """Return whether a read-only step calls a binary that a real run would have installed by now.

        In a dry run, such a step would run the host's own binary of the same name instead.
        """
        commands = re.findall(rf"(?:^|[;&|(!{{]|\bthen|\bdo)\s*(?:{_PROGRAMS})?(?=([\w-]+) )", question.run, re.MULTILINE)
        return not self._replaced.isdisjoint(commands)

    def _derive_result(self, step: Step, answer: Result | None) -> Result:
        expected = predict_result(step)
        if isinstance(step, Wait):
            return expected
        if isinstance(step, Ask):
            if answer is None or (self._changed and has_failed(step, answer)):
                return expected
            return replace(answer, predicted=self._changed)
        if answer is not None and answer.ok:
            return Result(predicted=self._changed)
        return expected


def predict_result(step: Step) -> Result:
    """Return the assumed result of a step on a node that cannot be reached."""
    if isinstance(step, (Put, Upload)) or (isinstance(step, Do) and not step.expected):
        return _WOULD_CHANGE
    doubtful = isinstance(step, Ask) and not step.check and not step.expected
    return Result(exit=int(doubtful), out=step.expected, changed=isinstance(step, Do), predicted=True)


def _to_read_only_check(step: Step) -> Ask | None:
    """Convert a step to a read-only check, or return None if the step has nothing to check."""
    match step:
        case Ask():
            return replace(step, check=False)
        case Do():
            return Ask(title=step.title, run=step.unless, check=False, timeout=step.timeout) if step.unless else None
        case Put():
            return build_put_check(step)
        case Upload():
            return build_upload_check(step)
        case Wait():
            return None


@runtime_checkable
class _ComparesDnsRecords(Protocol):
    def differs(self, wanted: NamePlan) -> bool:
        """Return whether the records in the provider's DNS zone differ from `wanted`."""

    def added_records(self, published: NamePlan) -> Sequence[MachineChange]:
        """Return the DNS records that others have added under the same name. These records are kept."""


class DryRunMachines(Machines):
    """A dry-run wrapper that reads the real machines and records creations and deletions without performing them."""

    def __init__(self, real: Machines, rehearsal: DryRunAdapters, emit: Callable[[Event], None], provider: str = "") -> None:
        self._real = real
        self._rehearsal = rehearsal
        self._emit = emit
        self._provider = provider
        self._seen: dict[str, Machine] | None = None
        self._previewed: list[MachineChange] | None = None
        self._balancing = False

    def preflight(
        self, new: Sequence[str], known: Mapping[str, Mapping[str, Any]], inherited: Mapping[str, str]
    ) -> Mapping[str, Mapping[str, Any]]:
        """Run the real preflight check, which is read-only. The result is empty if the provider has no preflight check."""
        return self._real.preflight(new, known, inherited) if isinstance(self._real, Prepares) else {}

    def apply(self, wanted: Sequence[MachineRequest]) -> Sequence[Machine]:
        """Record the predicted changes, and return the existing machines along with placeholders for the new machines."""
        seen = self._survey()
        # `delete` records the changes of the leaving nodes.
        changes = [change for change in self._preview(wanted) if change.node not in self._leaving_nodes]
        for change in changes:
            self._note(change)
        born = {change.node for change in changes if change.kind == SERVER and change.action in ("create", "replace")}
        self._rehearsal.existing -= born  # a machine that does not exist yet cannot be queried
        return [
            seen[request.name] if request.name in seen and request.name not in born else _build_placeholder_machine(request)
            for request in wanted
        ]

    def delete(self, names: Sequence[str]) -> None:
        """Record the deletion of these nodes' machines."""
        if self._previewed is None:  # `apply` was not called, because no node remains at this provider
            for change in self._preview(()):
                if not change.node:
                    self._note(change)
        for name in names:
            going = [x for x in self._previewed or () if x.node == name and x.action == "delete"]
            if not any(change.kind == SERVER for change in going):
                if name in self._survey():
                    going.append(_build_server_change(name, "delete", self._provider))
                else:
                    self._plan(name, "delete machine", changed=False)
            for change in going:
                self._note(change)

    def _preview(self, wanted: Sequence[MachineRequest]) -> Sequence[MachineChange]:
        """Return the provider's own preview, and predict changes from the survey for any machines that the preview omits."""
        previewed: list[MachineChange] = []
        if isinstance(self._real, Previews):
            previewed = list(self._real.preview(wanted, self._leaving_nodes))
            self._previewed = previewed
        known = {change.node for change in previewed if change.kind == SERVER}
        return [*previewed, *(self._predict_change(request) for request in wanted if request.name not in known)]

    @property
    def _leaving_nodes(self) -> tuple[str, ...]:
        return tuple(self._rehearsal.leaving.get(self._provider, ()))

    def _predict_change(self, request: MachineRequest) -> MachineChange:
        machine = self._survey().get(request.name)
        action: Action = "create" if machine is None else "keep" if machine.running or request.may_stay_off else "start"
        return _build_server_change(request.name, action, self._provider, _describe_placement(request))

    def _note(self, change: MachineChange) -> None:
        self._rehearsal.machines.append(change)
        if change.action != "keep":
            self._plan(change.node, change.title)

    def survey(self) -> Sequence[Machine]:
        return tuple(self._survey().values())

    def measure(self, names: Sequence[str]) -> Mapping[str, Any]:
        return self._real.measure(names) if isinstance(self._real, Measures) else {}

    def disks(self) -> Sequence[Found]:
        return self._real.disks() if isinstance(self._real, HasDisks) else ()

    def protected(self, names: Sequence[str]) -> Sequence[Found]:
        return self._real.protected(names) if isinstance(self._real, HasProtections) else ()

    def refuse_unlisted(self) -> None:
        """Raise the same error as a real run if the machine of a known node still exists but is missing from `survey`."""
        if isinstance(self._real, ChecksSurvey):
            self._real.refuse_unlisted()

    def destroy(self) -> None:
        """Record the deletion of all of the cluster's resources at this provider."""
        for thing in self._real.leftovers():
            self._plan("", f"delete {thing}")

    def leftovers(self) -> Sequence[str]:
        return ()

    def balance(self, targets: Sequence[str]) -> str:
        """Record a load balancer change at most once, and return the current address. A new load balancer has no address yet."""
        new = [name for name in targets if name not in self._survey()]
        if new and isinstance(self._real, Balancer) and not self._balancing:
            self._balancing = True
            self._plan("", f"load-balance the API over {', '.join(targets)}")
        return self._real.balanced() if isinstance(self._real, Balanced) else ""

    def expose(self, targets: Sequence[str]) -> None:
        """Record that this machine's ports for the cluster's ingress would be opened or closed."""
        if isinstance(self._real, Exposes) and bool(targets) != bool(self._real.exposed()):
            self._plan("", f"{'open' if targets else 'close'} ports of this machine for the cluster's ingress")

    def exposed(self) -> Mapping[str, str]:
        return self._real.exposed() if isinstance(self._real, Exposes) else {}

    def publish(self, wanted: NamePlan | None, before: NamePlan | None) -> bool:
        """Record the change to the DNS name. The addresses of new machines are not known yet."""
        differs = wanted != before
        if wanted and wanted.targets and not differs and isinstance(self._real, _ComparesDnsRecords):
            differs = self._real.differs(wanted)
            if not differs:  # otherwise an edited record of the cluster would be mistaken for an added record
                self._rehearsal.machines += self._real.added_records(wanted)
        for title in _describe_dns_changes(wanted, before, differs=differs):
            self._plan("", title)
        return differs

    def _survey(self) -> dict[str, Machine]:
        if self._seen is None:
            self._seen = {machine.name: machine for machine in self._real.survey()}
            self._rehearsal.existing.update(name for name, machine in self._seen.items() if machine.running)
        return self._seen

    def _plan(self, node: str, title: str, *, changed: bool = True) -> None:
        phase = self._rehearsal.phase
        self._emit(Event(kind="step-finished", phase=phase, node=node, title=title, changed=changed, predicted=True))


@dataclass(frozen=True)
class RehearsalDns:
    """A dry-run wrapper that reads a DNS provider's zone and records changes without performing them."""

    real: DnsProvider
    plan_line: Callable[[str], None]

    def differs(self, wanted: NamePlan) -> bool:
        return self.real.differs(wanted)

    def publish(self, wanted: NamePlan | None, before: NamePlan | None) -> bool:
        titles = _describe_dns_changes(wanted, before, differs=wanted is not None and self.differs(wanted))
        for title in titles:
            self.plan_line(title)
        return bool(titles)


def _describe_dns_changes(wanted: NamePlan | None, before: NamePlan | None, *, differs: bool) -> list[str]:
    new = [f"DNS record {wanted.host} -> {', '.join(wanted.targets) or 'the new address'}"] if wanted and differs else []
    return [*new, *([f"delete DNS record {before.host}"] if before and (not wanted or wanted.host != before.host) else [])]


def _build_server_change(node: str, action: Action, provider: str, detail: str = "") -> MachineChange:
    return MachineChange(node=node, action=action, kind=SERVER, name=node, provider=provider, detail=detail)


def _describe_placement(request: MachineRequest) -> str:
    """Describe the machine's planned size, location and image, as far as they are known."""
    words = (str(request.placement.get(key, "")) for key in ("size", "location", "image"))
    return ", ".join(word for word in words if word)


def _build_placeholder_machine(request: MachineRequest) -> Machine:
    return Machine(name=request.name, id="", address="", host_key=request.boot_key_public)


class RehearsalService:
    """A dry-run wrapper that reads from a managed service and records changes without performing them."""

    def __init__(self, real: Service, rehearsal: DryRunAdapters) -> None:
        self._real, self._rehearsal = real, rehearsal

    def survey(self) -> Seen:
        return self._real.survey()

    def offer(self, wanted: Wanted) -> tuple[Catalogue, Mapping[str, str]]:
        return self._real.offer(wanted)

    def prices(self, wanted: Wanted) -> PriceList:
        return self._real.prices(wanted)

    def versions(self) -> Mapping[str, str]:
        return self._real.versions()

    def find_newer_images(self, pools: Sequence[str]) -> Mapping[str, str]:
        return self._real.find_newer_images(pools)

    def access(self) -> Sequence[str]:
        return self._real.access()

    def preview(self, plan: ManagedPlan, going: Collection[str]) -> Sequence[MachineChange]:
        return self._real.preview(plan, going)

    def apply(self, plan: ManagedPlan, going: Collection[str]) -> Sequence[str]:
        """Record the changes that the plan would make at the managed service, and return the names of the changed resources.

        The new preview replaces earlier previews. Each preview starts from the real cluster, and so already includes the earlier
        changes.
        """
        self._rehearsal.machines[:] = self.preview(plan, going)
        return [change.name for change in self._rehearsal.machines if change.action != "keep"]

    def select_protected(self, items: Sequence[Found]) -> Sequence[Found]:
        return self._real.select_protected(items)

    def leftovers(self, keep: Collection[str] = ()) -> Sequence[str]:
        return self._real.leftovers(keep)

    def destroy(self, keep: Collection[str]) -> Sequence[str]:
        return ()
