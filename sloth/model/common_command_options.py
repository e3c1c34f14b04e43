"""The common options of all commands, and their result."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from sloth.model.dry_run_report import DryRunReport
from sloth.model.lock_wait import LockWait
from sloth.model.user_interaction import User

Form = Literal["text", "json"]
YAML_SUFFIXES = (".yaml", ".yml")
SPEC_NAMES = ("sloth.yaml", "sloth.yml")  # the first wins
OVERLAY_FOLDER = "sloth.d"


@dataclass(frozen=True)
class Environment:
    """An overlay file that selects a different cluster than the preceding spec files."""

    file: str = ""
    label: str = ""  # the overlay's name in sloth.d, or else its cluster's name
    # Maps each variable and file that the environment reads to the reference of the main spec that it replaces.
    replaced: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    own_options: tuple[str, ...] = ()  # the values that the overlay sets, such as `providers.hcloud.token.env`

    def inherits_option(self, option: str) -> bool:
        """Tell whether this is an environment whose overlay does not set a provider's option."""
        return bool(self.file) and not any(own.startswith(f"{option}.") for own in self.own_options)


@dataclass(frozen=True)
class Options:
    """The values of the options that all commands share, and the user who runs the command."""

    files: tuple[Path, ...] = ()
    env: str = ""  # name of an overlay beside the first file: sloth.d/ENV.yaml
    selects_main: bool = False  # only to fetch the main cluster's state: an overlay without a name selects that cluster
    cluster: str = ""  # instead of files: a cluster that the state knows
    output: Form = "text"
    no_color: bool = False
    log_format: Form = "text"
    debug: bool = False
    verbose: bool = False  # also with `--debug`
    state_dir: Path | None = None  # sloth's directory on this machine
    state: str = ""  # of --state or its variable only: `sloth.runtime.load_spec_and_state.state_address` says where a record is
    timeout_factor: str = ""  # as typed; empty = that of the environment
    lock_wait: LockWait = field(default_factory=LockWait, compare=False, repr=False)  # servers never wait
    command: tuple[str, ...] = ()  # the words after `sloth`, as typed
    log_file: bool = True  # off in a server: a run's log takes over the logging of its whole process
    log_name: str = ""  # in place of the verb, so that runs of a timer displace only their own logs
    user: User = field(default_factory=User, compare=False, repr=False)  # sees progress and answers questions
    shown_losses: frozenset[str] | None = None  # digests of what a plan or the run itself has listed: no flag allows another loss
    askable_flags: frozenset[str] = frozenset()  # of the command, if a person on a terminal can be asked in their place
    repeats_deploys: bool = True  # off in `reconcile`, which leaves a deploy that was rolled back until its entry changes
    takes_cluster_state: bool = False  # `state refresh --yes`
    has_saved_plan: bool = False  # the run applies one, which the user has reviewed
    restored_secrets: frozenset[str] = frozenset()  # `--put-back`
    dry_run: DryRunReport | None = field(default=None, compare=False, repr=False)

    @property
    def colorless(self) -> bool:
        """Whether colours are disabled by the option or by NO_COLOR (https://no-color.org)."""
        return self.no_color or bool(os.environ.get("NO_COLOR"))


@dataclass(frozen=True, eq=False)
class Outcome:
    """Result of a command: data for `--output json`, and either text or a function that prints."""

    kind: str
    data: Any = None
    text: str = ""
    show: Callable[[Options], None] | None = None
    exit: int = 0
    warnings: tuple[str, ...] = ()
    # What is wrong with what was looked at: a SlothError or ManyErrors for the envelope; the data is shown all the same.
    failure: Any = None
    reports_failure: bool = False  # as text, `failure` follows the result, which does not show it
    brief_failure: Callable[[Options], str] | None = None  # the text in its place, unless with `--verbose`
