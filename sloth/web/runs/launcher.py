"""Starts, confirms, continues and stops runs."""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from textwrap import shorten

from msgspec.structs import replace

from sloth.cluster.write_spec_and_read_drafts import DRAFT
from sloth.errors import StateError, UsageError
from sloth.files.atomic_write import create_file, explain_write_errors
from sloth.fleet.plans import run_sloth_subprocess
from sloth.fleet.plans.allowed_operations import LOSS_CODES, Request
from sloth.fleet.plans.operation_spec_edits import compute_pool_count, list_machine_keys, open_spec_source, plan_spec_edit
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.planned_change import Command
from sloth.fleet.plans.previewed_data_losses import list_shown_losses
from sloth.fleet.plans.spec_editor import FileText, prepare_edit
from sloth.fleet.plans.store import Origin, PlanStore, StoredPlan
from sloth.fleet.spec_source import Source, list_unapplied_edits, render_overlay, write_spec_edit
from sloth.fleet.unified_plan_view import REPETITION
from sloth.model.common_command_options import Options
from sloth.model.shared_cli_flag_names import allows_data_loss
from sloth.model.user_interaction import digest_question
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.spec_location import SpecLocation, remember_spec_location
from sloth.web.failures import Refusal
from sloth.web.runs.audit import log_run_start, log_run_stop
from sloth.web.runs.request_body_models import parse_request
from sloth.web.runs.run_files import RunFolder, Start
from sloth.web.runs.store import Run, RunStore, describe_run
from sloth.web.runs.store_pending_spec_edit import load_edit, refuse_if_managed_by_git, save_edit
from sloth.web.runs.validate_and_save_new_spec import check_spec, choose_spec_path, create_spec_file

MAX_RUNNING = 8
_UP = parse_request({"verb": "up"})


class Launcher:
    """Launches and controls runs. The methods block, so call them in a thread, and they raise SlothError.

    The caller must have checked the user's permissions.
    """

    def __init__(self, options: Options, store: RunStore) -> None:
        self._options, self.store = options, store
        self._plans = PlanStore(data_root(options), queue="runs")  # of all users: whoever has the right may confirm
        self._lock = threading.Lock()

    def start(
        self,
        cluster: str,
        request: Request,
        by: str,
        *,
        with_losses: bool = False,
        approved: Command | None = None,
        continues: str = "",
    ) -> Run:
        """Start the plan of the request's command, or the command itself if the command has no plan.

        `with_losses` lets the run proceed to its confirmation question despite data losses. This is not consent: the confirmation
        still needs `lose_volumes`. `approved` is the command from a button's plan, which needs no further plan. `continues` is as
        in `Start`.
        """
        source = self._choose_source(cluster, request)
        try:
            change = plan_spec_edit(source, request)
        except UsageError as error:
            if error.code != "assistant/bad-change":
                raise
            raise Refusal(422, "web/invalid-request", error.summary, detail=error.detail, hint="choose a known one") from None
        pool_size = 0
        if request.verb == "nodes-add" and source.loaded:
            pool, pool_size = compute_pool_count(source.loaded, request)
            request = request.with_values(pool=pool)
        machines = {name: list_machine_keys(source, name) for name in request.values.nodes if request.verb == "nodes-replace"}
        with self._prepare() as folder:
            planning = request.build_plan_command(str(folder.path / "plan.json"))
            start = _build_start(cluster, request, by, planning or request.build_command(lose_volumes=with_losses))
            start = replace(start, preview=request.operation.has_preview, basis=source.basis, notes=list(change.notes))
            start = replace(start, continues=continues, pool_size=pool_size, machines=machines)
            if approved:
                losses = None if approved.shown_losses is None else list(approved.shown_losses)
                start = replace(start, words=list(approved.words), confirmed=list(approved.confirmed), shown_losses=losses)
                start = replace(start, preview=False, lose_volumes=allows_data_loss(approved.words))
            spec_location = source.place
            if spec_location and change.overlay:
                create_file(folder.path / "overlay.yaml", render_overlay(cluster, change.overlay))
                spec_location = SpecLocation([*spec_location.files, str(folder.path / "overlay.yaml")], spec_location.folder)
            return self._spawn(folder, start, spec_location)

    def offer_repetition(self, cluster: str, request: Request, by: str, plan: dict[str, list[str]], *, continues: str) -> Run:
        """Store a preview with this plan, for a verb whose command has no preview. No process is started."""
        source = self._choose_source(cluster, request)
        with self._prepare() as folder:
            start = _build_start(cluster, request, by, request.build_command())
            start = replace(start, preview=True, basis=source.basis, continues=continues)
            start = replace(start, digest=self._store_pending_plan(folder.id, start))
            result = json.dumps({"kind": REPETITION, "data": plan, "errors": []}).encode()
            for name, content in (("lock", b""), ("lines.jsonl", b""), ("result.json", result)):
                create_file(folder.path / name, content)
            folder.write_end(0)
            folder.write_start(start)
            return describe_run(folder, start)

    def start_new_cluster(self, text: str, by: str) -> Run:
        """Start the plan of a new cluster. The spec is saved when the plan is confirmed."""
        name = check_spec(text).name
        file = choose_spec_path(self._options, name)
        with self._prepare() as folder:
            create_file(folder.path / "sloth.yaml", text.encode())
            start = _build_start(name, _UP, by, _UP.build_plan_command(str(folder.path / "plan.json")))
            start = replace(
                start, title=f"Create {name}", preview=True, new_spec=str(file), notes=[f"The spec is saved as {file}"]
            )
            return self._spawn(folder, start, SpecLocation([str(folder.path / "sloth.yaml")], str(folder.path)))

    def start_spec_edit(self, cluster: str, typed: FileText, by: str, *, by_owner: bool) -> Run:
        """Start the plan of an edited spec. The spec file is written when the plan is confirmed."""
        source = self._choose_source(cluster, _UP)
        if not by_owner:  # a pull request uses the owner's token
            refuse_if_managed_by_git(source)
        edit = prepare_edit(source.spec, typed, by_owner=by_owner)
        notes = list(edit.notes)
        if earlier := list_unapplied_edits(source.spec, source.record):
            notes.append(f"The plan includes earlier edits that are not applied yet: {shorten(', '.join(earlier), 400)}")
        with self._prepare() as folder:
            save_edit(folder, typed, edit)
            start = _build_start(cluster, _UP, by, _UP.build_plan_command(str(folder.path / "plan.json")))
            title = "Propose the edit" if source.is_managed_by_git else "Save and apply the spec"
            start = replace(start, title=title, preview=True, basis=source.basis, notes=notes)
            start = replace(start, edited_spec=typed.file, needs_pull_request=source.is_managed_by_git)
            return self._spawn(folder, start, source.place)

    def confirm(self, earlier: RunFolder, then: Start, by: str, *, lose_volumes: bool, by_owner: bool) -> Run:
        """Carry out a plan, or say yes to the one question that a run asked."""
        request = parse_request(then.request)
        with self._prepare() as folder, ExitStack() as stack:
            run = describe_run(earlier, then)
            _require_confirmable(run)
            if then.continues and (later := self.store.find_successor(earlier.id, then)):
                raise Refusal(409, "web/run-state", "this work was continued already", hint=f"open the run {later.id}")
            stored = self._claim_plan(stack, then)
            start = replace(then, by=by, at=datetime.now(UTC), preview=False, new_spec="", edited_spec="")
            start = replace(start, lose_volumes=request.operation.loses_volumes and (then.lose_volumes or lose_volumes))
            if run.state == "planned":
                start = _attach_plan(start, request, earlier.read_result()["data"])
            start = replace(start, confirmed=[*then.confirmed, *(digest_question(each.detail) for each in run.errors)])
            if earlier.read_result().get("kind") != REPETITION:  # that command keeps the limits of its first run
                start = replace(start, shown_losses=[*(then.shown_losses or ()), *list_shown_losses(earlier.read_result())])
            source = self._save_spec(earlier, then, request, stored, by_owner=by_owner)
            plan_file = start.plan["saved"]["file"] if request.operation.saves_plan else ""
            words = parse_request(start.request).build_command(plan_file, lose_volumes=start.lose_volumes)
            started = self._spawn(folder, replace(start, words=words, basis=source.basis), source.place)
            create_file(earlier.path / "next", started.id.encode())
            self._plans.remove(stored.plan.digest)
        return started

    def stop(self, folder: RunFolder, start: Start, by: str) -> Run:
        """Send Ctrl-C to the run. The first Ctrl-C lets the current steps finish, and the second does not."""
        if not folder.is_running():
            raise Refusal(409, "web/run-state", "the run has ended already", hint="load it again")
        log_run_stop(data_root(self._options) / "audit", folder.id, start, by)
        folder.interrupt()
        return describe_run(folder, start)

    def _choose_program(self) -> tuple[str, ...]:
        return run_sloth_subprocess.PROGRAM

    def _choose_source(self, cluster: str, request: Request) -> Source:
        return open_spec_source(self._options, cluster, request.operation.spec)

    def _store_pending_plan(self, run: str, start: Start) -> str:
        """Store a plan by which the run can be confirmed, and return the digest. Any run can end at a question."""
        stored = StoredPlan(
            plan=Plan(digest="", cluster=start.cluster, title=start.title, lines=tuple(start.notes)),
            origin=Origin("record", start.cluster, identity=start.cluster),
            via="ui",
            changes=json.dumps({"run": run}),
            marks=[[start.basis]],
        )
        return self._plans.add(stored).digest

    def _claim_plan(self, stack: ExitStack, start: Start) -> StoredPlan:
        expired = StateError("plan/moved", "this plan has expired; nothing was changed", hint="start again for a new plan")
        if not start.digest:
            raise expired
        try:
            stored, _ = stack.enter_context(self._plans.claim(start.digest))
        except UsageError:
            raise expired from None
        return stored

    def _save_spec(self, earlier: RunFolder, then: Start, request: Request, stored: StoredPlan, *, by_owner: bool) -> Source:
        """Check that the plan still holds, and write a spec that the user has typed. Commands make all other edits."""
        if then.new_spec:
            file = Path(then.new_spec)
            create_spec_file(self._options, then.cluster, file, (earlier.path / "sloth.yaml").read_bytes())
            remember_spec_location(data_root(self._options), then.cluster, [str(file)], file.parent)
            return self._choose_source(then.cluster, request)
        source = self._choose_source(then.cluster, request)
        edit = None
        if then.edited_spec:
            refuse_if_managed_by_git(source)
            edit = load_edit(earlier, source, by_owner=by_owner)
        if stored.is_stale([source.basis]):
            summary = "the spec or the cluster has changed since this plan; nothing was changed"
            raise StateError("plan/moved", summary, hint="start again for a new plan")
        if edit:
            write_spec_edit(self._options, then.cluster, edit, "ui")
            return self._choose_source(then.cluster, request)  # a further question rests on the edit
        return source

    @contextmanager
    def _prepare(self) -> Iterator[RunFolder]:
        """Yield a directory for a new run. The directory is deleted unless the run starts."""
        with self._lock, explain_write_errors(self.store.path):
            if self.store.prune() >= MAX_RUNNING:
                raise Refusal(429, "web/rate-limit", f"{MAX_RUNNING} runs are at work", hint="wait for one of them to end")
            folder = self.store.create_folder()
            try:
                yield folder
            finally:
                if not (folder.path / "run.json").exists():
                    shutil.rmtree(folder.path)

    def _spawn(self, folder: RunFolder, start: Start, spec_location: SpecLocation | None) -> Run:
        start = replace(start, digest=self._store_pending_plan(folder.id, start))
        selection = [f"--file={name}" for name in spec_location.files] if spec_location else [f"--cluster={start.cluster}"]
        command = [
            *self._choose_program(),
            *run_sloth_subprocess.insert_options(start.words, [*selection, "--log-format=json", "--output=json"]),
        ]
        environment = run_sloth_subprocess.build_environment(self._options, start.by, start.confirmed, start.shown_losses)
        if start.edited_spec:
            environment[DRAFT] = str(folder.draft.absolute())
        with ExitStack() as stack:
            lock, result, lines = handles = [folder.create(name) for name in ("lock", "result.json", "lines.jsonl")]
            for handle in handles:
                stack.callback(os.close, handle)
            fcntl.flock(lock, fcntl.LOCK_EX)
            log_run_start(data_root(self._options) / "audit", folder.id, start)
            folder.write_start(start)
            subprocess.run(
                [sys.executable, "-P", "-m", "sloth.web.runs.supervisor", str(folder.path), str(lock), *command],
                stdin=subprocess.DEVNULL,
                stdout=result,
                stderr=lines,
                pass_fds=[lock],
                cwd=spec_location.folder if spec_location and Path(spec_location.folder).is_dir() else None,
                env=environment,
                start_new_session=True,
                check=False,
            )
        return describe_run(folder, start)


def get_question_request(run: Run, start: Start) -> Request:
    """Return the request of a preview that data losses stopped before its confirmation question. Raises Refusal."""
    request = parse_request(start.request)
    if not (start.preview and request.operation.asks and any(each.code in LOSS_CODES for each in run.errors)):
        raise Refusal(409, "web/run-state", "the run did not stop at a loss before its question", hint="load it again")
    return request


def _build_start(cluster: str, request: Request, by: str, words: list[str]) -> Start:
    return Start(cluster=cluster, title=request.title, by=by, request=request.as_dict(), words=words, at=datetime.now(UTC))


def _attach_plan(start: Start, request: Request, data: dict[str, object]) -> Start:
    start = replace(start, plan={key: data[key] for key in ("saved", "to") if key in data})
    if request.verb == "upgrade":  # from now on it has its version, also when it is continued
        exact = request.with_values(to=str(data["to"]))
        return replace(start, title=exact.title, request=exact.as_dict())
    return start


def _require_confirmable(run: Run) -> None:
    if run.next:
        raise Refusal(409, "web/run-state", "this was confirmed already", hint=f"open the run {run.next}")
    if run.state not in ("planned", "asking"):
        raise Refusal(409, "web/run-state", "the run has no plan or question to confirm", hint="load it again")
