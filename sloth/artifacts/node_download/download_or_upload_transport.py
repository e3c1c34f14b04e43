"""A transport that lets each node download the files of `Upload` steps, and uploads files if the download fails.

Phases and stamps see the same steps in both cases, so the method is chosen again for each node in each run.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from urllib.parse import urlsplit

from sloth.artifacts.blob_store import Stored
from sloth.artifacts.node_download.steps import (
    FILE_REFUSED,
    SERVER_UNUSABLE,
    WRONG_CONTENT,
    Source,
    build_archive_cleanup_step,
    build_probe_step,
    build_stop_if_absent_step,
    list_sources,
)
from sloth.contracts.artifact_install_steps import describe_wrong_download
from sloth.contracts.provider import Emit
from sloth.contracts.transport import Session, Transport
from sloth.engine.shell import build_upload_check, has_failed
from sloth.model.node import Login
from sloth.model.node_binary_and_image_types import Artifact
from sloth.model.node_step_types import Result, Step, Upload
from sloth.model.progress_event_types import Activity, Event
from sloth.model.spec import ClusterSpec

_TIMED_OUT = 124  # batch.sh
FetchLocally = Callable[[Sequence[Artifact]], Sequence[Stored]]  # gets these files onto this machine; raises SlothError


@dataclass
class _NodeReachability:
    """The servers and files that one node can reach, as learned during a run. The data outlasts a lost connection."""

    answered: dict[str, bool] = field(default_factory=dict)  # by server: whether it answered the probe
    unusable: set[str] = field(default_factory=set)  # servers
    refused: set[tuple[str, str]] = field(default_factory=set)  # server and file
    local_copies: dict[Artifact, Stored] = field(default_factory=dict)

    @property
    def is_offline(self) -> bool:
        """Whether several servers were probed and none responded. Probing more would only cost another timeout."""
        return len(self.answered) > 1 and not any(self.answered.values())


class DownloadingTransport:
    """Wraps a transport. One instance is shared by all threads of a run."""

    def __init__(self, real: Transport, spec: ClusterSpec, fetch_locally: FetchLocally, emit: Emit) -> None:
        self._real = real
        self._spec = spec
        self._fetch_locally = fetch_locally
        self._emit = emit
        self._reach: dict[str, _NodeReachability] = {}

    def open(self, login: Login) -> Session:
        """Open a session. Raises ConnectError."""

        def note(text: str) -> None:
            self._emit(Event(kind="note", node=login.node, title=text))

        reach = self._reach.setdefault(login.node, _NodeReachability())
        return _DownloadingSession(self._real.open(login), self._spec, self._fetch_locally, note, reach)


@dataclass(frozen=True)
class _DownloadingSession:
    real: Session
    spec: ClusterSpec
    fetch_locally: FetchLocally
    note: Callable[[str], None]
    reach: _NodeReachability

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        """Run the steps as `Session.run` does. The probe and each failed download cost one more round trip."""
        if not _list_downloads(steps):
            return self.real.run(steps)
        results: list[Result] = []
        while len(results) < len(steps):
            todo = steps[len(results) :]
            unprobed = self._list_unprobed_servers(todo)
            came = list(self.real.run([self._rewrite_upload_step(step, unprobed) for step in todo]))
            last = todo[len(came) - 1]
            if not (isinstance(last, Upload) and last.download and has_failed(last, came[-1])):
                results += came
                break
            results += came[:-1]
            if not self._prepare_next_attempt(last, last.download, came[-1], todo[len(came) - 1 :]):
                results.append(self._explain_failure(last, last.download, came[-1]))
                break
        self._remove_archives(steps, results)
        return results

    def close(self) -> None:
        self.real.close()

    def _rewrite_upload_step(self, step: Step, unprobed: Sequence[str]) -> Step:
        """Return the step to send instead of `step`: a download, a probe, a stop, or an upload of a local copy."""
        if not isinstance(step, Upload) or not step.download:
            return step
        if copy := self.reach.local_copies.get(step.download):
            return replace(step, source=str(copy.path), sha256=copy.sha256)
        source = self._choose_source(step, step.download)
        if source is None:
            return build_stop_if_absent_step(step)
        if source.server in self.reach.answered:
            return source.step
        return build_probe_step(step, unprobed, self.spec)

    def _choose_source(self, upload: Upload, artifact: Artifact) -> Source | None:
        if self.reach.is_offline:
            return None
        for source in list_sources(upload, artifact, self.spec):
            if source.server not in self.reach.unusable and (source.server, artifact.file) not in self.reach.refused:
                return source
        return None

    def _list_unprobed_servers(self, batch: Sequence[Step]) -> list[str]:
        servers = {source.server for pair in _list_downloads(batch) for source in list_sources(*pair, self.spec)}
        return sorted(servers - self.reach.answered.keys())

    def _prepare_next_attempt(self, upload: Upload, artifact: Artifact, result: Result, rest: Sequence[Step]) -> bool:
        """Record why a step stopped the batch, and prepare another attempt. Return False if the failure is final."""
        if artifact in self.reach.local_copies or result.exit not in (FILE_REFUSED, SERVER_UNUSABLE, _TIMED_OUT):
            return False
        source = self._choose_source(upload, artifact)
        if source is None:
            self._fetch_absent_files(rest)
        elif source.server not in self.reach.answered and result.exit == SERVER_UNUSABLE:
            self._record_probe(source.server, result.out)
        else:
            self.reach.refused.add((source.server, artifact.file))
            if result.exit != FILE_REFUSED:
                self.reach.unusable.add(source.server)
            problem = result.err.rpartition("\n")[2]
            instead = "" if self._choose_source(upload, artifact) else "; uploading instead"
            self.note(Activity(f"cannot download {artifact.name} from {urlsplit(source.server).netloc} ({problem}){instead}"))
        return True

    def _record_probe(self, first_server: str, output: str) -> None:
        lines = (line.partition(" ") for line in output.splitlines())
        answers = {first_server: "no response", **{server: answer for server, _, answer in lines}}
        self.reach.answered.update({server: answer == "ok" for server, answer in answers.items()})
        problems = {server: answer for server, answer in sorted(answers.items()) if answer != "ok"}
        self.reach.unusable.update(problems)
        if problems:
            hosts = ", ".join(urlsplit(server).netloc for server in problems)
            self.note(Activity(f"cannot reach {hosts} ({next(iter(problems.values()))}); uploading what no other server has"))

    def _fetch_absent_files(self, rest: Sequence[Step]) -> None:
        """Download the first step's file to this machine, with the later files that the node lacks and cannot download."""
        first, *later = _list_downloads(rest)
        later = [pair for pair in later if pair[1] not in self.reach.local_copies and not self._choose_source(*pair)]
        answers = self.real.run([build_upload_check(upload) for upload, _ in later]) if later else []
        absent = [first[1], *(artifact for (_, artifact), answer in zip(later, answers, strict=True) if not answer.ok)]
        self.reach.local_copies.update(zip(absent, self.fetch_locally(absent), strict=True))

    def _explain_failure(self, upload: Upload, artifact: Artifact, result: Result) -> Result:
        source = None if artifact in self.reach.local_copies else self._choose_source(upload, artifact)
        if source is None or result.exit != WRONG_CONTENT:
            return result
        return replace(result, err=f"{describe_wrong_download(artifact, urlsplit(source.server).netloc)}\n{result.err}")

    def _remove_archives(self, steps: Sequence[Step], results: Sequence[Result]) -> None:
        changed = [step for step, result in zip(steps, results, strict=False) if result.changed]
        if not self.reach.is_offline and any(artifact.member for _, artifact in _list_downloads(changed)):
            self.real.run([build_archive_cleanup_step()])


def _list_downloads(steps: Sequence[Step]) -> list[tuple[Upload, Artifact]]:
    return [(step, step.download) for step in steps if isinstance(step, Upload) and step.download]
