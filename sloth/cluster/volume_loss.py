"""The volume guard in commands: the refusal before any change, the list in a question, and the advice afterwards."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.event import Event
from sloth.model.options import Outcome
from sloth.model.record import Record
from sloth.model.volume import Volume, reset_command
from sloth.phases.looks import connect_phases, find_server_phases
from sloth.phases.survey import Survey
from sloth.phases.volume_guard import FindVolumes, refuse_loss, unknown_volumes

if TYPE_CHECKING:
    from sloth.runtime.context import RunContext


@dataclass(frozen=True)
class Loss:
    """What is lost with some nodes."""

    volumes: Sequence[Volume] = ()
    error: SlothError | None = None  # why that is not known
    kept: Sequence[Volume] = ()  # are copied to `place`, and from there to new nodes
    place: str = ""

    @property
    def text(self) -> str:
        """Lines that precede a question; "" if nothing is lost."""
        if self.error:
            return f"{self.error.summary}\n"
        kept = f"These volumes are copied through {self.place}; their pods wait for the new node"
        parts = {"The data of these volumes is lost": self.volumes, kept: self.kept}
        return "".join(f"{title}:\n" + "".join(f"  {x}\n" for x in volumes) for title, volumes in parts.items() if volumes)


def find_loss(
    context: RunContext, names: Collection[str], *, patient: bool = False, unjoined: bool = False, disks: bool = False
) -> Loss:
    """Ask the API which volumes have no copy outside these nodes. Its failure is part of the result.

    With `unjoined`, also if none has joined: a new node gets its kept volumes before that. `disks`: those of pools go too.
    """
    if context.record.kubeconfig is None or not (unjoined or any(context.record.node(name).joined for name in names)):
        return Loss()
    found: list[Volume] = []
    tools = context.tools
    phases = [
        *(find_server_phases if patient else connect_phases)(tools),
        FindVolumes(tools.distribution, names, found.extend, patient, disks),
    ]
    try:
        context.attempt(phases, context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        return Loss(error=unknown_volumes(names, flat([error])[0]))
    return Loss(found)


def check_loss(context: RunContext, names: Collection[str], *, allowed: bool) -> Loss:
    """Like `find_loss`, but raises KubernetesError unless nothing is lost, or that is `allowed`.

    An API that is down because machines are stopped is no reason: `up` starts them, and the guard asks before it drains.
    """
    if not names:
        return Loss()
    stopped = context.run([Survey()], context.cluster(as_recorded=True)).stopped
    starting = any(lease.role == "control-plane" and lease.name in stopped for lease in context.record.leases)
    loss = find_loss(context, names, patient=not starting, disks=True)
    if not allowed:
        if loss.error and not starting:
            raise loss.error
        refuse_loss(loss.volumes)
    return loss


def lost_earlier(context: RunContext, before: Record, known: Collection[str]) -> list[Volume]:
    """After a run: the volumes of members whose machine had vanished and was created again, except the `known` ones."""
    now = context.record
    names = [name for name, was in before.nodes.items() if was.joined and now.node(name).host_keys not in ((), was.host_keys)]
    loss = find_loss(context, names)
    if loss.error:
        context.adapters.emit(Event(kind="warning", title=loss.error.summary))
    start = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - context.elapsed))  # later ones are on the new disk
    return [volume for volume in loss.volumes if volume.created <= start and volume.name not in known]


def with_advice(outcome: Outcome, lost: Sequence[Volume]) -> Outcome:
    """The outcome with the lost volumes; its next command becomes the one that gives their workloads new ones."""
    if not lost:
        return outcome
    command = reset_command(lost)
    lines = [f"data is lost: {volume}" for volume in lost]
    advice = "The next command gives each of these claims a new, empty volume and restarts its pods."
    text = "\n".join([outcome.text.rpartition("\nnext: ")[0], *lines, advice, f"next: {command}"])
    data = {**outcome.data, "volumes": [volume.as_dict() for volume in lost]}
    return replace(outcome, data=data, text=text, warnings=(*outcome.warnings, *lines, f"for new, empty volumes: {command}"))
