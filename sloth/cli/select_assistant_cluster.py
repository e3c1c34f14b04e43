"""Selects the cluster for `ask`, `approve` and similar commands as `sloth kube` does, and opens the cluster as a Scope."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, TypeVar

import typer

from sloth.model.common_command_options import Options

if TYPE_CHECKING:
    from sloth.assistant.answer_type import Answer
    from sloth.fleet.cluster_sources import Source
    from sloth.fleet.plans.plan import Plan
    from sloth.fleet.request_scope import Scope

T = TypeVar("T")
Context = Annotated[str, typer.Option("--context", metavar="NAME", help="Context of the kubeconfig.", show_default=False)]
Namespace = Annotated[
    str, typer.Option("--namespace", "-n", metavar="NAME", help="Look in this namespace. Default: all.", show_default=False)
]
Kubeconfig = Annotated[
    Path | None,
    typer.Option("--kubeconfig", help="Kubeconfig file. Default: $KUBECONFIG, else ~/.kube/config.", show_default=False),
]


def run_in_scope(
    options: Options, context: str, namespace: str, work: Callable[[Scope], Awaitable[T]], kubeconfig: Path | None = None
) -> T:
    """Select the cluster, open it as a Scope, and run `work` in a new event loop. Raises SlothError."""
    return run_in_cluster(*choose_cluster(options, context, kubeconfig), namespace, work)


def run_in_cluster(options: Options, source: Source, name: str, namespace: str, work: Callable[[Scope], Awaitable[T]]) -> T:
    import asyncio

    from sloth.fleet.request_scope import open_owner_scope

    async def run() -> T:
        async with open_owner_scope(options, source, name, namespace) as scope:
            return await work(scope)

    return asyncio.run(run())


def choose_cluster(options: Options, context: str, kubeconfig: Path | None = None) -> tuple[Options, Source, str]:
    """Select the cluster, and return the options, the cluster's source and its name in that source.

    If spec files selected the cluster, the options list those files. Raises SlothError.
    """
    from sloth.runtime.find_spec_files import is_cluster_selected

    if kubeconfig:
        os.environ["KUBECONFIG"] = str(kubeconfig)
    if context or kubeconfig or not is_cluster_selected(options):
        from sloth.kube.kubeconfig import load

        return options, "context", load(kubeconfig).connection(context).name
    from sloth.runtime.list_and_connect_clusters import Fleet
    from sloth.runtime.load_spec_and_state import load as load_spec
    from sloth.runtime.load_spec_and_state import load_selected_spec

    if options.cluster:
        fleet = Fleet(options)
        if options.cluster in fleet.managed:
            return options, "record", options.cluster
        if options.cluster not in fleet.stored:
            load_selected_spec(options)  # raises, with the names that are known
        return options, "stored", options.cluster
    loaded = load_spec(options)
    return replace(options, files=tuple(map(Path, loaded.files)), env=""), "record", loaded.spec.name


def format_plans(plans: Sequence[Plan], options: Options) -> str:
    """Format each plan together with the command that approves the plan."""
    from shlex import quote

    from sloth.fleet.plans.plan import format_plan

    is_default = not options.state_dir or os.environ.get("SLOTH_DATA_DIR") == str(options.state_dir)
    command = "sloth approve" if is_default else f"sloth approve --state-dir {quote(str(options.state_dir))}"
    return "\n\n".join(format_plan(each, command) for each in plans)


def format_answer(answer: Answer, options: Options) -> str:
    """Format the assistant's answer: the text, followed by the proposed plans."""
    return "\n\n".join(filter(None, (answer.text.rstrip("\n"), format_plans(answer.plans, options))))
