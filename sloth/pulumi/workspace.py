"""Defines the settings, environment and working directory with which Pulumi runs for one cluster at one cloud."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from sloth.files.directory_helpers import private
from sloth.model.cloud_plugin_types import PriceList, Wanted
from sloth.model.secret import Secret
from sloth.pulumi.command import Command
from sloth.pulumi.supervise_parallel_stacks import ActivityTimer
from sloth.pulumi.translate_progress_events import Emit

if TYPE_CHECKING:
    from pulumi.automation import Stack as _Stack

SCRATCH_KEY = Secret("scratch", known=False)  # nothing is kept there
_SMALL_CLUSTER_NODES = 20  # nodes up to which the engine needs little memory
PARALLEL = 64  # resource operations at once in one stack: most of them only wait for a server to boot


@dataclass(frozen=True, kw_only=True)
class Engine:
    """The settings for running Pulumi for one cluster at one cloud."""

    cloud: str
    project: str
    command: Command
    home: Path  # PULUMI_HOME: plugins
    work: Path  # fixed for good: Pulumi.yaml and the stacks' settings
    backend: str  # URL of the state
    passphrase: Secret
    environment: Mapping[str, Secret | str] = field(default_factory=dict)  # of the cloud's plugin: credentials, region
    faults: Sequence[tuple[str, str, str]] = ()
    config: Mapping[str, str] = field(default_factory=dict)  # as in Cloud
    former_settings: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # as in Cloud
    parallel: int = PARALLEL
    nodes: int = 0  # of the cluster
    emit: Emit = lambda event: None
    pulse: ActivityTimer = field(default_factory=ActivityTimer)
    before_change: Callable[[], object] = lambda: None  # of machines; raises StateError if the record is outdated
    sweep: Callable[[str], Sequence[str]] = lambda stack: ()  # takes dead engines' locks on a stack away, answers whose
    find_prices: Callable[[Wanted], PriceList] = lambda wanted: PriceList()

    def scratch(self) -> Engine:
        """Return the same settings with a separate state that is always empty, for queries and for previews of new stacks."""
        work = self.work / "scratch"
        state = private(work / "state")
        return replace(self, work=work, backend=f"file://{state}", passphrase=SCRATCH_KEY)

    def variables(self) -> dict[str, str]:
        """Return the environment variables for the CLI. Secrets are passed only this way."""
        given = {key: value.reveal() if isinstance(value, Secret) else value for key, value in self.environment.items()}
        return {
            "PULUMI_BACKEND_URL": _without_attribute_files(self.backend),
            "PULUMI_CONFIG_PASSPHRASE": self.passphrase.reveal(),
            "PULUMI_FALLBACK_TO_STATE_SECRETS_MANAGER": "true",  # another machine has no settings file of this stack
            # Else a refresh also plans the way back to the state, and fails where there is none, as for a volume that has grown.
            "PULUMI_ENABLE_LEGACY_REFRESH_DIFF": "true",
            "PULUMI_SKIP_UPDATE_CHECK": "true",
            "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION": "true",  # plugins come with a checksum, or not at all
            "PULUMI_DIY_BACKEND_DISABLE_CHECKPOINT_BACKUPS": "true",  # the history keeps one after every update already
            # The engine writes its whole state at every step. Frequent garbage collection saves a third of its memory with 100
            # servers, but nearly doubles the CPU time of each start (go.dev/doc/gc-guide, GOGC).
            "GOGC": os.environ.get("GOGC", "25" if self.nodes > _SMALL_CLUSTER_NODES else "300"),
            **given,
        }


def _without_attribute_files(url: str) -> str:
    """Return a backend URL that stores local state without attribute files.

    Those files are not replaced atomically, so Pulumi cannot read its state if it was killed while writing one (gocloud.dev,
    blob/fileblob/attrs.go).
    """
    return f"{url}{'&' if '?' in url else '?'}metadata=skip" if url.startswith("file://") else url


def prepare_work_directory(engine: Engine) -> None:
    """Create the working directory with its project file."""
    private(engine.work)
    private(engine.home)
    project = engine.work / "Pulumi.yaml"
    text = f"name: {engine.project}\ndescription: machines of one sloth cluster at {engine.cloud}\n"
    if engine.config:
        text += f"config: {json.dumps(dict(engine.config))}\n"
    if not project.is_file() or project.read_text(encoding="utf-8") != text:
        project.write_text(text, encoding="utf-8")


def open_stack(engine: Engine, name: str) -> _Stack:
    """Open a stack of Pulumi's automation API.

    The stack skips the three processes that the API normally starts after each `up`, because sloth does not use their data.
    """
    from pulumi.automation import LocalWorkspace, Stack

    class Lean(Stack):
        def __init__(self, name: str, workspace: LocalWorkspace) -> None:
            self.name = name
            self.workspace = workspace

        def outputs(self) -> dict[str, Any]:
            return {}

        def info(self, show_secrets: bool = True) -> Any:
            return object()

    prepare_work_directory(engine)
    workspace = LocalWorkspace(
        work_dir=str(engine.work),
        pulumi_home=str(engine.home),
        env_vars=engine.variables(),
        pulumi_command=engine.command,  # type: ignore[arg-type]
    )
    return Lean(name, workspace)
