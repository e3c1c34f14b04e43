"""Represents one Pulumi stack and its operations. All failures are raised as SlothErrors."""

from __future__ import annotations

import gc
import json
import re
import shutil
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from sloth import tracing
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import ConfigError, CredentialsError, Interrupted, MachinesError, StateError
from sloth.files.directory_helpers import private
from sloth.model.cloud_plugin_types import EMPTY
from sloth.pulumi.error_translation import is_missing_resource_error, translate_failure
from sloth.pulumi.grpc_unix_sockets import use_private_unix_sockets
from sloth.pulumi.plugins import version
from sloth.pulumi.preserve_config_errors import preserve_config_error
from sloth.pulumi.silence_failed_program_leftovers import SdkWarningFilter, ignore_log_errors
from sloth.pulumi.tracing_spans import ResourceSpans
from sloth.pulumi.translate_progress_events import SECRET_KEY, Progress, Report, get_logical_name
from sloth.pulumi.wait_for_stack_lock import LockHolders
from sloth.pulumi.workspace import Engine, open_stack, prepare_work_directory

if TYPE_CHECKING:
    from pulumi.automation import Stack as _Stack

Program = Callable[[], Awaitable[None] | None]
Name = tuple[str, str]  # type token, logical name
SCRATCH = "scratch"
# How the engine writes a secret (pulumi/pulumi, sdk/go/common/resource/sig); this one is of nothing.
_NULL_SECRET = {SECRET_KEY: "1b47061264138c4ac30d75fd1eb44270", "plaintext": "null"}


class PulumiStack:
    """One Pulumi stack, which is created on first use.

    sloth never selects the stack in the CLI, because the CLI keeps the selection in a file that parallel runs share.
    """

    def __init__(self, engine: Engine, name: str, *, refreshes: bool = False) -> None:
        self.engine = engine
        # `preview` and `up` read everything from the cloud first.
        self._refresh: dict[str, Any] = {"refresh": True} if refreshes else {}
        self.name = name
        self.failure = Report()  # of the last operation that failed

    def preview(self, program: Program, *, refresh: bool = False) -> Report:
        """Preview `up`; with `refresh`, against the cloud. Changes nothing and creates no stack. Raises SlothError."""
        how = {**self._get_common_options(), "refresh": refresh or None, **self._refresh}
        try:
            return self._preview(program, how, make=False)
        except _NoStack:
            return PulumiStack(self.engine.scratch(), SCRATCH).preview_from_scratch(program)

    def preview_from_scratch(self, program: Program) -> Report:
        """Preview the resources that a program would create in an empty stack.

        Use this only for scratch stacks, which are recreated if they are missing or damaged.

        Raises SlothError.
        """
        try:
            return self._preview(program, self._get_common_options())
        except StateError as error:
            if error.code == "engine/locked":
                raise
            shutil.rmtree(self.engine.work, ignore_errors=True)
            private(Path(self.engine.backend.removeprefix("file://")))
            return self._preview(program, self._get_common_options())

    def _preview(self, program: Program, how: Mapping[str, Any], *, make: bool = True) -> Report:
        with preserve_config_error(ignore_log_errors(program)) as run:
            return self._run("plan", lambda stack, take: stack.preview(program=run, on_event=take, **how), make=make)

    def up(self, program: Program, *, total: int = 0, targets: Sequence[str] = ()) -> Report:
        """Apply the program, or only the resources with the URNs in `targets`.

        `total` is the number of changes in the plan, or 0 if unknown. Raises SlothError, in which case the completed changes are
        still saved in the state.
        """
        progress = Progress(self.engine.emit, self.name, total)
        how = {**self._get_common_options(), **self._refresh, "target": list(targets) or None}

        def act(stack: _Stack, take: Callable[[Any], None]) -> None:
            stack.up(program=ignore_log_errors(program), on_event=_combine_handlers(take, progress.take), **how)

        report = self._run("change", act)
        progress.end()
        return report

    def refresh(self, urns: Sequence[str]) -> None:
        """Update these resources of the state from the cloud. Raises SlothError."""
        if urns:
            self._run(
                "refresh", lambda stack, take: stack.refresh(target=list(urns), on_event=take, **self._get_common_options())
            )

    @contextmanager
    def editing(self) -> Iterator[list[dict[str, Any]]]:
        """Yield the resources in Pulumi's state for editing, and save the edited state afterwards. Raises SlothError."""
        deployment = self.state()
        yield deployment.get("resources") or []
        self._write_state(deployment)

    def take_over(self, cloud: Cloud, found: Mapping[tuple[str, str], str], sealed: Mapping[str, Sequence[str]] = EMPTY) -> None:
        """Import existing resources into the state. `found` maps (token, logical name) to the ID.

        The next `up` adds their dependencies. Resources that are still listed after their deletion are skipped. Raises
        SlothError.

        A program cannot do this, because the state would briefly contain the cloud's values, including user-data, in plain text.
        Here the properties to encrypt are declared as secrets without a value: the engine takes the cloud's value and encrypts it
        (pulumi/pulumi, pkg/resource/deploy/step.go, mergeSuppliedProperties).
        """
        remaining = dict(found)
        while remaining and (gone := self._import(cloud, remaining, sealed, "--yes", "--skip-preview")):
            imported = {(resource["type"], get_logical_name(resource["urn"])) for resource in self.resources()}
            remaining = {key: ident for key, ident in remaining.items() if key not in gone | imported}

    def absent(self, cloud: Cloud, found: Mapping[Name, str]) -> set[Name]:
        """Return at least one resource of `found` that does not exist, or an empty set if all the resources exist.

        Changes no state. Raises SlothError.
        """
        return PulumiStack(self.engine.scratch(), SCRATCH)._import(cloud, found, EMPTY, "--preview-only")

    def _import(self, cloud: Cloud, found: Mapping[Name, str], sealed: Mapping[str, Sequence[str]], *options: str) -> set[Name]:
        """Run `pulumi import` once, and return the resources that stopped the import because they do not exist."""
        sealed = {**cloud.sealed, **sealed}
        about = {"version": version(cloud.sdk), "pluginDownloadUrl": cloud.sdk.server}
        wanted = [
            {"type": token, "name": name, "id": ident, "inputs": dict.fromkeys(sealed.get(token, ()), _NULL_SECRET), **about}
            for (token, name), ident in found.items()
        ]
        words = ["import", *options, "--generate-code=false", "--protect=false", "--suppress-outputs"]
        with self._temporary_json_file({"resources": wanted}) as path:
            try:
                self._run_cli([*words, "--parallel", str(self.engine.parallel), "--file", path], "importing")
            except _NoStack:
                self._create()
                return self._import(cloud, found, sealed, *options)
            except (MachinesError, CredentialsError, ConfigError) as error:
                output = str(error.__context__)  # the detail has only its end
                if gone := {key for key, ident in found.items() if is_missing_resource_error(output, ident)}:
                    return gone
                raise
        return set()

    def destroy(self, urns: Sequence[str] = ()) -> Report:
        """Delete these resources and what depends on them, or everything in the state. Raises SlothError."""
        progress = Progress(self.engine.emit, self.name)
        how = {**self._get_common_options(), **({"target": list(urns), "target_dependents": True} if urns else {})}
        report = self._run("deletion", lambda stack, take: stack.destroy(on_event=_combine_handlers(take, progress.take), **how))
        progress.end()
        return report

    def state(self) -> dict[str, Any]:
        """Return the stack's deployment, with encrypted secrets, or {} if the stack does not exist. Raises SlothError."""
        try:
            result = self._run_cli(["stack", "export"])
        except _NoStack:
            return {}
        return dict(json.loads(result).get("deployment") or {})

    def resources(self) -> list[dict[str, Any]]:
        """Return the resources in the state that have an id. Raises SlothError."""
        return [resource for resource in self.state().get("resources") or [] if resource.get("id")]

    def list_pending_creations(self) -> list[tuple[str, str, Mapping[str, Any]]]:
        """Return the token, logical name and inputs of each resource that a killed Pulumi process was creating.

        Raises SlothError.
        """
        pending = [each["resource"] for each in self.state().get("pending_operations") or [] if each["type"] == "creating"]
        return [(each["type"], get_logical_name(each["urn"]), each.get("inputs") or {}) for each in pending]

    def forget_pending(self) -> int:
        """Remove the interrupted operations from the state once their results are known, and return their number."""
        deployment = self.state()
        pending = deployment.pop("pending_operations", None) or []
        if pending:
            self._write_state(deployment)
        return len(pending)

    def take_back(self, tokens: Collection[str]) -> None:
        """Delete incompletely created resources, which Pulumi would treat as complete. Raises SlothError."""
        created = [change for change in self.failure.changes.values() if change.action == "create"]
        failed = {change.urn for change in created if change.token in tokens and change.name in self.failure.failed}
        half = [each["urn"] for each in self.state().get("resources") or [] if each["urn"] in failed] if failed else []
        if half:
            self._run("deletion", lambda stack, take: stack.destroy(target=half, on_event=take, **self._get_common_options()))

    def spare(self, things: Collection[tuple[str, str]]) -> None:
        """Mark these (token, ID) pairs so that a deletion removes them only from the state, not the cloud. Raises SlothError."""
        deployment = self.state()
        keys = {(token, ident.lower()) for token, ident in things}
        mine = [each for each in deployment.get("resources") or [] if (each["type"], each.get("id", "").lower()) in keys]
        if mine:
            for each in mine:
                each["retainOnDelete"] = True
            self._write_state(deployment)

    def seen_off(self, names: Collection[str], starts: Mapping[str, tuple[str, Any, Any]]) -> None:
        """Record in Pulumi's state that these servers are stopped.

        The state is edited directly, because a refresh would add the user data in plain text. Raises SlothError.
        """
        deployment = self.state()
        for each in deployment.get("resources") or []:
            if each["type"] in starts and get_logical_name(each["urn"]) in names:
                field, _, off = starts[each["type"]]
                for part in ("inputs", "outputs"):
                    each[part] = {**(each.get(part) or {}), to_camel_case(field): off}
        self._write_state(deployment)

    def set_state_properties(self, properties: Mapping[str, Mapping[str, Any]]) -> None:
        """Set properties that exist only in the state, by type token. Raises SlothError."""
        deployment = self.state() if properties else {}
        mine = [each for each in deployment.get("resources") or [] if each["type"] in properties]
        for each in mine:
            for part in ("inputs", "outputs"):
                each[part] = {**(each.get(part) or {}), **properties[each["type"]]}
        if mine:
            self._write_state(deployment)

    def remove(self, *, force: bool = False) -> None:
        """Delete the stack itself, which must be empty. With `force`, its resources are abandoned. Raises SlothError."""
        try:
            self._run_cli(["stack", "rm", "--yes", *(["--force"] if force else [])])
        except _NoStack:
            return

    def _write_state(self, deployment: Mapping[str, Any]) -> None:
        """Write a deployment back to the stack's state. Its secrets stay encrypted."""
        with self._temporary_json_file({"version": 3, "deployment": deployment}) as path:
            self._run_cli(["stack", "import", "--file", path])

    @contextmanager
    def _temporary_json_file(self, content: Mapping[str, Any]) -> Iterator[str]:
        """Write `content` to a temporary JSON file in the work directory, and yield the file's path for the CLI."""
        path = self.engine.work / f"{self.name}.import.json"
        prepare_work_directory(self.engine)
        path.touch(mode=0o600)
        try:
            path.write_text(json.dumps(content), encoding="utf-8")
            yield str(path)
        finally:
            path.unlink(missing_ok=True)

    def _get_common_options(self) -> dict[str, Any]:
        return {"parallel": self.engine.parallel, "color": "never", "suppress_outputs": True, "suppress_progress": True}

    def _run_cli(self, words: list[str], verb: str = "") -> str:
        from pulumi.automation.errors import CommandError, ConcurrentUpdateError, StackNotFoundError

        variables = {**self.engine.variables(), "PULUMI_HOME": str(self.engine.home)}
        holders, work = self._make_lock_handler(), str(self.engine.work)
        prepare_work_directory(self.engine)
        try:
            while True:
                try:
                    return str(
                        self.engine.command.run([*words, "--stack", self.name], work, variables, self._record_activity).stdout
                    )
                except ConcurrentUpdateError as error:
                    self._unlock(holders, str(error))
        except StackNotFoundError:
            raise _NoStack from None
        except CommandError as error:
            if self.engine.command.signals:
                raise self._build_interrupted_error() from None
            if self._use_former_settings(str(error)):
                return self._run_cli(words, verb)
            raise translate_failure(self.engine.cloud, verb or " ".join(words[:2]), [], str(error), self.engine.faults) from None

    def _make_lock_handler(self) -> LockHolders:
        return LockHolders(self.engine.cloud, self.engine.emit, sweep=lambda: self.engine.sweep(self.name))

    def _record_activity(self, line: str) -> None:
        self.engine.pulse.record_output()

    def _run(self, verb: str, act: Callable[[_Stack, Callable[[Any], None]], object], *, make: bool = True) -> Report:
        """Run one Pulumi operation, removing the lock of a dead run if necessary.

        A missing stack is created. If `make` is False, a missing stack raises _NoStack instead.
        """
        holders = self._make_lock_handler()
        while True:
            with tracing.span(f"stack {self.name}", {"cloud.provider": self.engine.cloud}), use_private_unix_sockets():
                report, failure = self._attempt(act)
            if failure is None:
                return report
            if self.engine.command.signals:
                raise self._build_interrupted_error()
            if type(failure).__name__ == "StackNotFoundError":
                if not make:
                    raise _NoStack
                self._create()
            elif type(failure).__name__ == "ConcurrentUpdateError":
                self._unlock(holders, str(failure))
            elif not self._use_former_settings("\n".join([*report.errors, str(failure)])):
                self.failure = report
                raise translate_failure(self.engine.cloud, verb, report.errors, str(failure), self.engine.faults)

    def _use_former_settings(self, output: str) -> bool:
        """Switch to the former settings that an older stack's error `output` calls for. Return whether any setting changed."""
        before = self.engine.environment
        for pattern, settings in self.engine.former_settings.items():
            if re.search(pattern, output, re.IGNORECASE):
                self.engine = replace(self.engine, environment={**before, **settings})
        return self.engine.environment != before

    def _attempt(self, act: Callable[[_Stack, Callable[[Any], None]], object]) -> tuple[Report, Exception | None]:
        from pulumi.automation.errors import CommandError

        report, spans = Report(), ResourceSpans()
        SdkWarningFilter.install()

        def take(event: Any) -> None:
            self.engine.pulse.record_output()
            report.take(event)
            spans.take(event)

        try:
            act(open_stack(self.engine, self.name), take)
        except CommandError as error:
            gc.collect()  # what the SDK left of the program, at a time when it can do no harm
            return report, error
        except RuntimeError as error:  # "summary event never found": the CLI ended without saying how it went
            raise MachinesError(
                "engine/no-summary",
                f"{self.engine.cloud}: Pulumi ended without a result",
                detail=str(error),
                hint="sloth up",
            ) from None
        return report, None

    def _unlock(self, holders: LockHolders, text: str) -> None:
        if holders.gone(text):
            try:
                self._run_cli(["cancel", "--yes"])
            except _NoStack:  # killed while it was making the stack: the engine has no command for such a lock
                holders.forget(text)

    def _build_interrupted_error(self) -> Interrupted:
        summary = f"{self.engine.cloud}: interrupted; running operations were finished and saved"
        return Interrupted("run/interrupted", summary, hint="sloth up")

    def _create(self) -> None:
        self._run_cli(["stack", "init", "--no-select"])


def to_camel_case(field: str) -> str:
    """Convert `desired_status` to Pulumi's `desiredStatus`."""
    first, *rest = field.split("_")
    return first + "".join(map(str.capitalize, rest))


class _NoStack(Exception):
    """The stack does not exist."""


def _combine_handlers(*takers: Callable[[Any], None]) -> Callable[[Any], None]:
    def take(event: Any) -> None:
        for taker in takers:
            taker(event)

    return take
