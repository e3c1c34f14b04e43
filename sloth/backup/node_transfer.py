"""Scripts that copy a folder from one node to another, over the mesh. Both ends are jobs of unpack_volume.sh.

The stream is encrypted for a key of its own, because the mesh does not encrypt on trusted networks. age also proves that all
of it has arrived unchanged; the sender's exit code proves that it had all files.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from shlex import quote

from sloth.backup.age_header import make_key_pair
from sloth.backup.node_files import install_packers
from sloth.backup.scripts import fill
from sloth.backup.unpack import JOBS, Status, call_job, insist, install_program, is_full, read_status
from sloth.backup.volumes import ask_for_users
from sloth.errors import Interrupted, SlothError, StepError
from sloth.model.node import Node
from sloth.model.secret import Secret
from sloth.model.step import NO_ENV, Ask, Do, Feed, Put, Result, Script, Step, run_step
from sloth.model.volume import Move, Volume

PORT = 658  # chosen like `node_files.VOLUMES_PORT`, which a schedule keeps in use
_SENDER = "send"  # one job for all volumes, so that a new transfer ends one that still has the port
_APT_MIB = 256  # mostly for the lists of packages
_WALK = 3600.0  # seconds for a step that visits every file
_POLL = 3  # seconds
Report = Callable[[int, int], None]


@dataclass(frozen=True)
class TransferView:
    """Callbacks for a transfer's output. `show` opens a progress display for a title and a node, and `note` prints a message."""

    show: Callable[[str, str], AbstractContextManager[Report]]
    note: Callable[[str], None]


UNSEEN = TransferView(show=lambda _title, _node: nullcontext(lambda _done, _total: None), note=lambda _text: None)


def install_steps() -> list[Step]:
    """Install what a node needs to send or receive a folder."""
    return [install_packers(), install_program(), Put(path=f"{JOBS}/pack", content=fill("pack_volume.sh"), mode=0o600)]


def ask_for_full_disk() -> Ask:
    """Return a step that prints `full` if a full or read-only disk would make `install_steps` fail."""
    has_room = f"""[ -w /var/lib ] && [ "$(($(stat -f -c '%f * %S' /var/lib) / 1048576))" -ge {_APT_MIB} ]"""
    run = f"command -v age >/dev/null && command -v zstd >/dev/null || {{ {has_room}; }} || echo full"
    return Ask(title="check the free space for age and zstd", run=run)


def discard_step(path: str, fingerprint: str) -> Do:
    """Return a step that deletes the copy at `path`, unless its contents no longer match `fingerprint`."""
    return Do(title=f"delete the unused copy {path}", run=call_job("-", "discard", path, fingerprint), timeout=_WALK)


@dataclass
class Transfer:
    """The scripts that move one volume between nodes, in the order in which they run. Each raises SlothError."""

    move: Move
    source: Node
    receiver: Node
    view: TransferView
    _keys: tuple[str, Secret] = field(default_factory=make_key_pair)
    _fingerprint: str = ""  # of the source, before it was read

    def offer(self) -> Script[bool]:
        """Start the sender, which waits for the receiver. Return False in a dry run, where the drain has evicted no pod."""
        volume = self.move.volume
        before = yield from self._insist(self.source, self._read_source(f"hand {volume.title} over"))
        if before.predicted:
            return False
        self._fingerprint = before.out
        yield from require_unused(volume, partial(self._insist, self.source))
        yield from self._insist(self.source, self._start(f"send {volume.title}", _SENDER, {"way": "send", "sent": volume.path}))
        return True

    def receive(self) -> Script[Status]:
        """Unpack the stream on the receiver, next to the directory's final path."""
        title, size = f"receive {self.move.volume.title}", self.move.size
        settings = {"way": "peer", "folder": self.move.path, "needed": size}
        try:
            yield from self._insist(self.receiver, self._start(title, self._job, settings, {"IDENTITY": self._keys[1]}))
            with self.view.show(title, self.receiver.name) as report:
                while (status := (yield from self._follow(self.receiver, self._job)))["state"] == "running":
                    report(min(int(status["bytes"] or 0), max(0, size - 1)), size)
                if status["state"] == "ready":
                    report(size, size)
        except Interrupted:
            with suppress(SlothError):
                yield from self.stop_receiver()
            raise
        return status

    def confirm(self, received: Status) -> Script[None]:
        """Require on the source that both ends have succeeded."""
        sent = yield from self._follow(self.source, _SENDER)
        while sent["state"] == "running" and received["state"] == "ready":
            sent = yield from self._follow(self.source, _SENDER)
        ends = ((self.source, sent), (self.receiver, received))
        said = [f"{node.name}: {line}" for node, status in ends for line in status.log.splitlines()]
        volume, receiver, detail = self.move.volume, self.receiver.name, "\n".join(said)
        if is_full(received):
            raise explain_failure(volume, f"{receiver} has no room", detail, f"sloth ssh {receiver} -- df -h")
        if sent["state"] != "ready" or received["state"] != "ready":
            raise explain_failure(volume, f"the copy to {receiver} failed", detail, "sloth explain volumes/not-copied")
        for line in said:  # such as attributes that the receiver's file system lacks
            self.view.note(line)

    def require_unchanged(self) -> Script[None]:
        """Require on the source that the volume has not changed since the sender started, and that nothing can write to it."""
        volume = self.move.volume
        after = yield from self._insist(self.source, self._read_source(f"compare {volume.title}"))
        yield from require_unused(volume, partial(self._insist, self.source))
        if after.out != self._fingerprint:
            raise explain_failure(self.move.volume, "it changed while it was copied")

    def swap(self) -> Script[None]:
        """Rename the copy to its final path on the receiver. An existing directory at that path is moved aside."""
        step = Do(title=f"put {self.move.volume.title} in place", run=call_job(self._job, "swap"), timeout=_WALK)
        yield from self._insist(self.receiver, step)

    def stop_receiver(self) -> Script[None]:
        """End the receiver's job, and delete a copy that is not in place."""
        yield Do(title="end the transfer", run=call_job(self._job, "stop"), timeout=_WALK)

    def stop_sender(self) -> Script[None]:
        yield Do(title="stop sending", run=call_job(_SENDER, "stop"))

    @property
    def _job(self) -> str:
        return hashlib.sha256(self.move.path.encode()).hexdigest()[:16]

    def _read_source(self, title: str) -> Do:
        return Do(title=title, run=call_job("-", "fingerprint", self.move.volume.path), timeout=_WALK)

    def _start(self, title: str, job: str, settings: Mapping[str, object], env: Mapping[str, Secret] = NO_ENV) -> Do:
        # With the new key among its settings, no job takes up an earlier transfer, whose data may be outdated.
        way = {"sender": self.source.mesh_address, "receiver": self.receiver.mesh_address, "port": PORT}
        values = {**settings, **way, "recipient": self._keys[0]}
        text = " ".join(f"{name}={quote(str(value))}" for name, value in values.items())
        return Do(title=title, run=call_job(job, "start", text), env=env, timeout=_WALK)

    def _follow(self, node: Node, job: str) -> Script[Status]:
        step = Feed(title=f"copy {self.move.volume.title}", run=call_job(job, "follow", _POLL), check=False)
        return read_status((yield from self._insist(node, step)))

    def _insist(self, node: Node, step: Step) -> Script[Result]:
        """Run a step, and wait for a lost connection to return. A new run would copy all of the pod's volumes again."""
        return insist(step, node.name, self.view.note)


def require_unused(volume: Volume, run: Callable[[Step], Script[Result]] = run_step) -> Script[None]:
    """Require on a drained node that no container has the volume mounted. Raises StepError."""
    if processes := (yield from run(ask_for_users(volume.path))).out.split():
        raise explain_failure(volume, "a container still uses it", f"processes: {', '.join(processes)}")


def explain_failure(volume: Volume, why: str, detail: str = "", hint: str = "") -> StepError:
    """Return the error for a move that has stopped after the drain. The default hint lists the pods that are left."""
    [name] = volume.nodes
    return StepError(
        "volumes/not-copied",
        f"cannot move {volume.title}: {why}; its data stays on {name}, which is drained",
        detail=detail,
        where=name,
        hint=hint or f"sloth kube get pods --all-namespaces --field-selector spec.nodeName={name}",
    )
