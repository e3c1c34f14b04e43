"""Lets a node unpack a volume backup: these scripts start unpack_volume.sh, poll the job, and check the result."""

from __future__ import annotations

import hashlib
import re
import secrets
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import chain
from shlex import join, quote
from typing import TYPE_CHECKING

from sloth.backup.decrypt_and_verify_stream import DamagedFileError, require_digest
from sloth.backup.install_node_programs import install_age_and_zstd
from sloth.backup.query_node_volumes import OpenedVolumeBackup
from sloth.backup.scripts import render_template
from sloth.errors import ConnectError, Interrupted, KubernetesError, SlothError, StepError, UsageError
from sloth.model.node_step_types import Do, Feed, Put, Result, Script, Step, run_step, run_steps
from sloth.model.progress_event_types import Activity
from sloth.model.secret import Secret
from sloth.net.retry_node_transfer import Reconnect
from sloth.net.stream_chunks import split_into_parts
from sloth.node_setup.wait_for_data_disks import mount_functions

if TYPE_CHECKING:
    from sloth.backup.wal.describe_batches_to_node import OpenedWal

JOBS = "/run/sloth-unpack"  # in memory
PROGRAM = f"{JOBS}/program"
_PART_BYTES = 8 << 20  # bytes that this machine passes on at once, and sends again after a break
_URL_RENEWAL_SECONDS = 600.0  # seconds after which the node gets a new address
_DELETION_TIMEOUT = 3600.0  # seconds for a step that may delete an unpacked copy
_AGAIN = "run the same command again"
# What each part of the pipe says about bad input, with its exit code. Other failures say nothing about the copy.
_BAD_INPUT = {
    "decrypt": ("1", r"failed to decrypt and authenticate|unexpected EOF|trailing data|failed to read nonce"),
    "expand": ("1", r"unsupported format|Decoding error|premature end|unexpected end of file|not in gzip|invalid compressed"),
    "tar": ("2", r"(?m)^tar: (This does not look like a tar archive|Unexpected EOF in archive|Skipping to next header)$"),
}


@dataclass(frozen=True)
class Target:
    """Where a volume backup is unpacked. Without a `folder`, the backup is only read."""

    node: str
    folder: str = ""
    inside: bool = False  # the folder is a mount point
    member: str = ""  # only this file or folder


@dataclass(frozen=True)
class SwapResult:
    """Where the volume's previous data is after a restore."""

    aside: str = ""
    older: tuple[str, ...] = ()  # names of what other restores have left within the volume


def normalize_member(path: str) -> str:
    """Return a path within a volume without needless slashes and dots. Raises UsageError."""
    names = [name for name in path.split("/") if name not in ("", ".")]
    if not names or ".." in names or "\0" in path:
        summary = f"--path must name a file or directory within the volume, without `..`: {path!r}"
        raise UsageError("volumes/path", summary, hint="sloth volumes restore --help")
    return "/".join(names)


def unpack_volume_backup(archive: OpenedVolumeBackup, target: Target) -> Script[SwapResult]:
    """Unpack a volume backup, and put the data in place only if all of it is intact. Raises SlothError."""
    # Each pod mounts a claim at another path.
    subject = archive.copy.id if target.inside else target.folder
    job = _UnpackJob(archive, target, hashlib.sha256(subject.encode()).hexdigest()[:16])
    if archive.key:
        yield install_age_and_zstd()
    if archive.base:
        job.base = _UnpackJob(archive.base, target, job.name)
        yield from job.base.choose_transfer_method()
    yield from job.choose_transfer_method()
    return (yield from job.run())


def verify_volume_backup(archive: OpenedVolumeBackup, node: str) -> Script[bool]:
    """Verify a volume backup by reading all of it on `node`. Return False if the node cannot fetch it. Raises SlothError."""
    job = _UnpackJob(archive, Target(node), secrets.token_hex(8))
    yield from job.choose_transfer_method()
    if job.way == "parts":
        return False
    yield from job.run()
    return True


@dataclass(frozen=True)
class Status:
    """The status of a job, as the `follow` subcommand reports it."""

    values: Mapping[str, str] = field(default_factory=dict)
    log: str = ""

    def __getitem__(self, name: str) -> str:
        return self.values.get(name, "")


@dataclass
class _UnpackJob:
    """One transfer on a node."""

    archive: OpenedVolumeBackup
    target: Target
    name: str
    way: str = "parts"  # passed on by this machine; or `url`, `file`
    base: _UnpackJob | None = None  # the transfer that precedes that of a difference

    @property
    def title(self) -> str:
        return f"the backup of {self.archive.copy.title}"

    def choose_transfer_method(self) -> Script[None]:
        """Install the program, and find out whether the node sees the same file as this machine."""
        install = install_unpack_program()
        key, file = self.archive.key, self.archive.file
        source = self._presign_source_url() if key else {}
        if not key or not (file or source):
            yield install
            return
        probe = Do(title=f"find {self.title}", run=self._build_command("probe", file, len(key.stored_header)), env=source)
        _, seen = yield from run_steps([install, probe])
        if seen.out.startswith(hashlib.sha256(key.stored_header).hexdigest()):
            self.way = "file" if file else "url"
        elif source and self.target.folder and not seen.predicted:
            reason = seen.err.rpartition("\n")[2] or "it gets other data"
            self.archive.note(f"{self.target.node} cannot fetch {self.title}, so this machine passes it on: {reason}")

    def run(self) -> Script[SwapResult]:
        """Transfer the data, swap it into place and clean up.

        If this machine loses the connection, the transfer is kept for the next run.
        """
        stop = Do(title="end the transfer", run=self._build_command("stop"), timeout=_DELETION_TIMEOUT, hint=_AGAIN)
        try:
            if not (yield from self._unpack_all(whole=not self.target.member)):
                self.archive.note(f"{self.target.member} has a hard link to another path, so all of {self.title} is unpacked")
                yield from self._unpack_all(whole=True)
            yield from self._add_wal()
            swapped = (yield from self._swap_into_place()) if self.target.folder else SwapResult()
        except (KubernetesError, Interrupted, StepError, UsageError):
            with suppress(SlothError):
                yield stop
            raise
        with suppress(SlothError):  # the caller must still learn where the earlier data is
            yield stop
        return swapped

    def _unpack_all(self, *, whole: bool) -> Script[bool]:
        """Unpack the full backup, if any, and then this backup. Return False if a hard link requires unpacking everything."""
        if self.base is None:
            return (yield from self._unpack({}, whole=whole))
        pair = hashlib.sha256(repr((self.archive.copy.sha256, self.target, whole)).encode()).hexdigest()
        # The base is thinned before the difference is unpacked, so the larger of the two states needs room.
        needed = max(part.unpacked for part in self.archive.copy.parts) if whole else 0
        if not (yield from self.base._unpack({"role": "base", "pair": pair, "needed": needed}, whole=whole)):
            return False
        return (yield from self._unpack({"role": "difference", "pair": pair}, whole=whole))

    def _unpack(self, settings: Mapping[str, object], *, whole: bool) -> Script[bool]:
        """Unpack only this job's own file. Return False if a hard link requires unpacking everything."""
        try:
            status = yield from self._transfer(settings, whole=whole)
            if not whole and "Cannot hard link" in status.log:
                return False
            if status["state"] != "ready":
                self._raise_if_damaged(status)
                raise self._explain_failure(status)
        except DamagedFileError as damage:
            raise self.archive.note_damage(damage) from damage
        if status.log.strip():  # such as attributes that this file system lacks
            self.archive.note(f"{self.target.node} has read {self.title} with a warning: {status.log.strip().splitlines()[-1]}")
        return True

    def _transfer(self, settings: Mapping[str, object], *, whole: bool) -> Script[Status]:
        started = yield from run_step(self._build_start_step(settings, whole=whole))
        if started.predicted or started.out == "passed":
            return Status({"state": "ready"})
        size = self.archive.copy.size
        with self.archive.show(self.target.node) as report:
            if self.way == "parts":
                yield from self._relay_parts(report)
            status = yield from self._poll_until_done(report)
            if status["state"] == "ready":
                report(size, size)
        return status

    def _build_start_step(self, more: Mapping[str, object], *, whole: bool) -> Do:
        copy, key, target = self.archive.copy, self.archive.key, self.target
        settings = {
            "folder": target.folder,
            "member": target.member,
            "inside": "yes" if target.inside else "",
            "whole": "yes" if whole else "",
            "paused": "yes" if copy.paused else "",
            "way": self.way,
            "file": self.archive.file,
            "size": copy.size,
            "sha256": copy.sha256,
            "header_size": len(key.stored_header) if key else 0,
            "needed": (copy.unpacked or copy.size) if whole else 0,
            **more,
        }
        if self.archive.log:  # a restore to another moment must not take up this one's files
            settings["moment"] = self.archive.log.replay.target
        env = {"HEADER": key.header, "IDENTITY": key.identity} if key else {}
        if self.way == "url":
            env |= self._presign_source_url()
        run = self._build_command("start", " ".join(f"{name}={quote(str(value))}" for name, value in settings.items()))
        title = f"unpack {target.folder}" if target.folder else f"read {self.title}"
        return Do(title=title, run=run, env=env, timeout=_DELETION_TIMEOUT, hint=_AGAIN)

    def _relay_parts(self, report: Callable[[int, int], None]) -> Script[None]:
        """Send the parts that the node does not have yet."""
        size = self.archive.copy.size
        status = yield from self._ask("follow", 0)
        parts = map(bytes, split_into_parts(self.archive.read(), _PART_BYTES))
        for number, part in enumerate(chain(parts, [b""])):  # an empty one ends the copy
            while status["state"] == "running" and int(status["next"]) <= number:
                report(min(number * _PART_BYTES, size - 1), size)
                status = yield from self._ask("feed", number, len(part), data=part)
            # If this computer decrypts the file, damage can make tar fail, and shows only at the end of the file.
            may_show_damage = not self.archive.key and status["exit-tar"] == "2" and not is_disk_full(status)
            if status["state"] != "running" and not may_show_damage:
                return

    def _poll_until_done(self, report: Callable[[int, int], None]) -> Script[Status]:
        size = self.archive.copy.size
        began = renewed = time.monotonic()
        last_break = ""
        while True:
            seconds = min(10, 1 + int(time.monotonic() - began) // 10)
            status = yield from self._ask("follow", seconds)
            if status["state"] != "running":
                return status
            if status["bytes"] and self.way != "parts":
                report(min(int(status["bytes"]), size - 1), size)
            has_broken = status["break"] != last_break
            last_break = status["break"]
            if has_broken:
                self.archive.note(Activity(f"{self.target.node} resumes the download {last_break}"))
            if self.way == "url" and (has_broken or time.monotonic() - renewed > _URL_RENEWAL_SECONDS):
                yield from self._run_with_reconnect(
                    Do(title="renew the volume backup's URL", run=self._build_command("renew"), env=self._presign_source_url())
                )
                renewed = time.monotonic()

    def _add_wal(self) -> Script[None]:
        """Put the WAL batches beside the unpacked base backup, if the disk has room to replay them. Raises SlothError."""
        wal = self.archive.log
        if wal is None:
            return
        room = (wal.replay.working_size // 1024, wal.replay.size // 1024)
        yield from self._run_wal_step(wal, "begin-wal", *room)
        with self.archive.show(self.target.node) as report:
            for data, done in wal.build_step_inputs(self.way):
                yield from self._run_wal_step(wal, "add-wal", data=data)
                report(done, wal.replay.size)
        yield from self._run_wal_step(wal, "end-wal", *room, wal.target)

    def _run_wal_step(self, wal: OpenedWal, verb: str, *words: object, data: bytes = b"") -> Script[None]:
        step = Feed(
            title="fetch the WAL", run=self._build_command(verb, *words), data=data, check=False, timeout=_DELETION_TIMEOUT
        )
        answer = yield from self._run_with_reconnect(step)
        wal.require_undamaged(answer.out)
        if not answer.ok:
            raise self._explain_failure(Status(log=answer.err))

    def _swap_into_place(self) -> Script[SwapResult]:
        step = Do(
            title=f"put {self.title} in place",
            run=self._build_command("swap"),
            timeout=_DELETION_TIMEOUT,
            hint="sloth volumes list",
        )
        done = yield from self._run_with_reconnect(step)
        aside = re.search(r"(?m)^aside (.*)", done.out)
        return SwapResult(aside[1] if aside else "", tuple(sorted(re.findall(r"(?m)^older (.*)", done.out))))

    def _ask(self, verb: str, *words: object, data: bytes = b"") -> Script[Status]:
        answer = yield from self._run_with_reconnect(
            Feed(title=f"fetch {self.title}", run=self._build_command(verb, *words), data=data, check=False)
        )
        return parse_job_status(answer)

    def _run_with_reconnect(self, step: Step) -> Script[Result]:
        return run_with_reconnect(step, self.target.node, self.archive.note)

    def _raise_if_damaged(self, status: Status) -> None:
        """Raise DamagedFileError if the transfer is complete but the received data is corrupt."""
        key = self.archive.key
        if status["exit-read"] != "0" or (key and not (status["exit-split"] == "0" and status["digest"])):
            return
        if key:
            require_digest(self.title, self.archive.copy.sha256, status["digest"].split()[0])
        first = next((part for part in _BAD_INPUT if status[f"exit-{part}"] not in ("", "0")), None)
        if first:
            code, words = _BAD_INPUT[first]
            if status[f"exit-{first}"] == code and re.search(words, status.log):
                raise DamagedFileError(f"cannot read {self.title}: it is not a complete archive", status.log)

    def _explain_failure(self, status: Status) -> SlothError:
        node, member = self.target.node, self.target.member
        if is_disk_full(status):
            summary = f"{node}: the disk has no room for {self.title}; nothing was changed"
            return StepError("node/disk-full", summary, detail=status.log, where=node, hint=f"sloth ssh {node} -- df -h")
        if member and status["exit-read"] == status["exit-expand"] == "0" and "Not found in archive" in status.log:
            summary = f"{member} is not in {self.title}: nothing was changed"
            detail = f"{self.archive.copy.file}\npaths begin at the top of the volume; --backup NAME takes an older backup"
            return UsageError("volumes/path", summary, detail=detail, hint="sloth backup list")
        summary = f"{node} could not read {self.title}: nothing was changed"
        return StepError("volumes/not-read", summary, detail=status.log or "its transfer was ended", where=node, hint=_AGAIN)

    def _presign_source_url(self) -> dict[str, Secret]:
        url = self.archive.presign()
        return {"SOURCE": Secret(f'url = "{url.reveal()}"', known=False)} if url else {}

    def _build_command(self, verb: str, *words: object) -> str:
        return build_job_command(self.name, verb, *words)


def install_unpack_program() -> Put:
    parts = [
        render_template("use_proxy.sh"),
        mount_functions(),
        *map(render_template, ("unpack_difference.sh", "wal/unpack_log.sh", "unpack_volume.sh")),
    ]
    return Put(path=PROGRAM, content="\n".join(parts), mode=0o600)


def build_job_command(job: str, verb: str, *words: object) -> str:
    """Return the shell command that runs a subcommand of unpack_volume.sh."""
    return join(["sh", PROGRAM, verb, f"{JOBS}/{job}", *map(str, words)])


def parse_job_status(answer: Result) -> Status:
    if not answer.ok:
        return Status(log=answer.err)
    lines, _, log = answer.out.partition("\n\n")
    return Status(dict(re.findall(r"(?m)^(\S+) (.*)", lines)), log)


def run_with_reconnect(step: Step, node: str, note: Callable[[str], None]) -> Script[Result]:
    """Run a step. If the node becomes unreachable, wait for the node and run the step again."""
    reconnect = Reconnect(lambda: note(Activity(f"{node} is unreachable; sloth waits for it, and the transfer is kept")))
    while True:
        try:
            return (yield from run_step(step))
        except ConnectError as error:
            reconnect.wait_or_raise(error)


def is_disk_full(status: Status) -> bool:
    return bool(re.search(r"No space left on device|Disk quota exceeded|Wrote only \d+ of", status.log))
