"""Copies a directory from one node to another over the mesh. Sender and receiver are jobs of unpack_volume.sh.

The stream is encrypted with its own key, because the mesh does not encrypt on trusted networks. age also proves that the whole
stream arrived unchanged, and the sender's exit code proves that the stream contained all files.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from shlex import quote

from sloth.backup.install_node_programs import install_age_and_zstd
from sloth.backup.query_node_volumes import list_volume_users_step
from sloth.backup.rewrap_age_header import make_key_pair
from sloth.backup.scripts import render_template
from sloth.backup.unpack_volume_on_node import (
    JOBS,
    Status,
    build_job_command,
    install_unpack_program,
    is_disk_full,
    parse_job_status,
    run_with_reconnect,
)
from sloth.errors import Interrupted, SlothError, StepError
from sloth.model.local_volume_types import Volume, VolumeMove
from sloth.model.node import Node
from sloth.model.node_step_types import NO_ENV, Ask, Do, Feed, Put, Result, Script, Step, run_step
from sloth.model.secret import Secret

PORT = 658  # chosen like `node_files.VOLUMES_PORT`, which a schedule keeps in use
_SENDER = "send"  # one job for all volumes, so that a new transfer ends one that still has the port
_APT_MIB = 256  # mostly for the lists of packages
_FILE_WALK_TIMEOUT = 3600.0  # seconds for a step that visits every file
_POLL = 3  # seconds
Report = Callable[[int, int], None]


@dataclass(frozen=True)
class TransferView:
    """Callbacks for a transfer's output. `show` opens a progress display for a title and a node, and `note` prints a message."""

    show: Callable[[str, str], AbstractContextManager[Report]]
    note: Callable[[str], None]


NULL_VIEW = TransferView(show=lambda _title, _node: nullcontext(lambda _done, _total: None), note=lambda _text: None)


def install_steps() -> list[Step]:
    """Return the steps that install the programs with which a node sends or receives a directory."""
    return [
        install_age_and_zstd(),
        install_unpack_program(),
        Put(path=f"{JOBS}/pack", content=render_template("pack_volume.sh"), mode=0o600),
    ]


def check_disk_full_step() -> Ask:
    """Return a step that prints `full` if a full or read-only disk would make `install_steps` fail."""
    has_room = f"""[ -w /var/lib ] && [ "$(($(stat -f -c '%f * %S' /var/lib) / 1048576))" -ge {_APT_MIB} ]"""
    run = f"command -v age >/dev/null && command -v zstd >/dev/null || {{ {has_room}; }} || echo full"
    return Ask(title="check the free space for age and zstd", run=run)


def discard_copy_step(path: str, fingerprint: str) -> Do:
    """Return a step that deletes the copy at `path`, unless its contents no longer match `fingerprint`."""
    return Do(
        title=f"delete the unused copy {path}",
        run=build_job_command("-", "discard", path, fingerprint),
        timeout=_FILE_WALK_TIMEOUT,
    )


@dataclass
class Transfer:
    """The scripts that move one volume between nodes, in the order in which they run. Each raises SlothError."""

    move: VolumeMove
    source: Node
    receiver: Node
    view: TransferView
    _keys: tuple[str, Secret] = field(default_factory=make_key_pair)
    _fingerprint: str = ""  # of the source, before it was read

    def offer(self) -> Script[bool]:
        """Start the sender, which waits for the receiver. Return False in a dry run, where the drain has evicted no pod."""
        volume = self.move.volume
        before = yield from self._run_with_reconnect(self.source, self._fingerprint_source_step(f"hand {volume.title} over"))
        if before.predicted:
            return False
        self._fingerprint = before.out
        yield from require_volume_unmounted(volume, partial(self._run_with_reconnect, self.source))
        yield from self._run_with_reconnect(
            self.source, self._start(f"send {volume.title}", _SENDER, {"way": "send", "sent": volume.path})
        )
        return True

    def receive(self) -> Script[Status]:
        """Unpack the stream on the receiver, next to the directory's final path."""
        title, size = f"receive {self.move.volume.title}", self.move.size
        settings = {"way": "peer", "folder": self.move.path, "needed": size}
        try:
            yield from self._run_with_reconnect(
                self.receiver, self._start(title, self._job_id, settings, {"IDENTITY": self._keys[1]})
            )
            with self.view.show(title, self.receiver.name) as report:
                while (status := (yield from self._poll_job(self.receiver, self._job_id)))["state"] == "running":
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
        sent = yield from self._poll_job(self.source, _SENDER)
        while sent["state"] == "running" and received["state"] == "ready":
            sent = yield from self._poll_job(self.source, _SENDER)
        ends = ((self.source, sent), (self.receiver, received))
        said = [f"{node.name}: {line}" for node, status in ends for line in status.log.splitlines()]
        volume, receiver, detail = self.move.volume, self.receiver.name, "\n".join(said)
        if is_disk_full(received):
            raise build_move_error(volume, f"{receiver} has no room", detail, f"sloth ssh {receiver} -- df -h")
        if sent["state"] != "ready" or received["state"] != "ready":
            raise build_move_error(volume, f"the copy to {receiver} failed", detail, "sloth explain volumes/not-copied")
        for line in said:  # such as attributes that the receiver's file system lacks
            self.view.note(line)

    def require_unchanged(self) -> Script[None]:
        """Require on the source that the volume has not changed since the sender started, and that nothing can write to it."""
        volume = self.move.volume
        after = yield from self._run_with_reconnect(self.source, self._fingerprint_source_step(f"compare {volume.title}"))
        yield from require_volume_unmounted(volume, partial(self._run_with_reconnect, self.source))
        if after.out != self._fingerprint:
            raise build_move_error(self.move.volume, "it changed while it was copied")

    def swap(self) -> Script[None]:
        """Rename the copy to its final path on the receiver. An existing directory at that path is moved aside."""
        step = Do(
            title=f"put {self.move.volume.title} in place",
            run=build_job_command(self._job_id, "swap"),
            timeout=_FILE_WALK_TIMEOUT,
        )
        yield from self._run_with_reconnect(self.receiver, step)

    def stop_receiver(self) -> Script[None]:
        """End the receiver's job, and delete a copy that is not in place."""
        yield Do(title="end the transfer", run=build_job_command(self._job_id, "stop"), timeout=_FILE_WALK_TIMEOUT)

    def stop_sender(self) -> Script[None]:
        yield Do(title="stop sending", run=build_job_command(_SENDER, "stop"))

    @property
    def _job_id(self) -> str:
        return hashlib.sha256(self.move.path.encode()).hexdigest()[:16]

    def _fingerprint_source_step(self, title: str) -> Do:
        return Do(title=title, run=build_job_command("-", "fingerprint", self.move.volume.path), timeout=_FILE_WALK_TIMEOUT)

    def _start(self, title: str, job: str, settings: Mapping[str, object], env: Mapping[str, Secret] = NO_ENV) -> Do:
        # With the new key among its settings, no job takes up an earlier transfer, whose data may be outdated.
        way = {"sender": self.source.mesh_address, "receiver": self.receiver.mesh_address, "port": PORT}
        values = {**settings, **way, "recipient": self._keys[0]}
        text = " ".join(f"{name}={quote(str(value))}" for name, value in values.items())
        return Do(title=title, run=build_job_command(job, "start", text), env=env, timeout=_FILE_WALK_TIMEOUT)

    def _poll_job(self, node: Node, job: str) -> Script[Status]:
        step = Feed(title=f"copy {self.move.volume.title}", run=build_job_command(job, "follow", _POLL), check=False)
        return parse_job_status((yield from self._run_with_reconnect(node, step)))

    def _run_with_reconnect(self, node: Node, step: Step) -> Script[Result]:
        """Run a step, and wait for a lost connection to return. A new run would copy all of the pod's volumes again."""
        return run_with_reconnect(step, node.name, self.view.note)


def require_volume_unmounted(volume: Volume, run: Callable[[Step], Script[Result]] = run_step) -> Script[None]:
    """Require on a drained node that no container has the volume mounted. Raises StepError."""
    if processes := (yield from run(list_volume_users_step(volume.path))).out.split():
        raise build_move_error(volume, "a container still uses it", f"processes: {', '.join(processes)}")


def build_move_error(volume: Volume, why: str, detail: str = "", hint: str = "") -> StepError:
    """Return the error for a move that has stopped after the drain. The default hint lists the pods that are left."""
    [name] = volume.nodes
    return StepError(
        "volumes/not-copied",
        f"cannot move {volume.title}: {why}; its data stays on {name}, which is drained",
        detail=detail,
        where=name,
        hint=hint or f"sloth kube get pods --all-namespaces --field-selector spec.nodeName={name}",
    )
