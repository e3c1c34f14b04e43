"""Make hints name the cluster of the command: `sloth kube --context prod get pods`."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from itertools import takewhile
from typing import TYPE_CHECKING

from sloth.cli.kube.kubectl_differences import move_subcommand_first
from sloth.errors import ManyErrors, SlothError, UsageError, flat

if TYPE_CHECKING:
    from sloth.cli.kube.cluster_and_user_options import KubeTarget

_STATUS_HINT = "sloth status"  # looks at clusters that sloth made
_SELECTORS = ("--cluster", "--env", "--context", "--kubeconfig", "--state-dir", "--state", "--server", "-s")
_REFUSALS = ("usage/command-line", "kube/owned")  # besides the usage errors of the family `kube`
_NO_CLUSTER = ("kube/unknown-context", "kube/no-config", "kube/via-ssh")  # kubectl would get none either


def add_cluster_to_hints(target: KubeTarget, error: SlothError | ManyErrors) -> None:
    """Rewrite the hints of an error so that they select the same cluster as `target`."""
    for each in flat([error]):
        each.hint = _with_cluster_options(target, each.hint)


def suggest_real_kubectl(error: SlothError | ManyErrors, words: Sequence[str]) -> None:
    """Add the command for the real kubectl to a refusal. The user's arguments are not repeated, because they may hold secrets."""
    if move_subcommand_first(words)[:1] == ["with"]:
        return
    command = shlex.join(["sloth", "kube", "with", *_find_selectors(words), "kubectl"])
    for each in flat([error]):
        is_usage = isinstance(each, UsageError) and each.code.startswith("kube/") and each.code not in _NO_CLUSTER
        if is_usage or each.code in _REFUSALS:
            each.detail = f"{each.detail}\nthe real kubectl: {command} …".lstrip("\n")


def _find_selectors(words: Sequence[str]) -> list[str]:
    """Return the options that select the cluster, from a command line that may not parse."""
    own = list(takewhile(lambda word: word != "--", words))
    pairs = zip(["", *own], own, strict=False)
    return [word for before, word in pairs if before in _SELECTORS or word.partition("=")[0] in (*_SELECTORS, "--via-ssh")]


def _with_cluster_options(target: KubeTarget, hint: str) -> str:
    if hint == _STATUS_HINT:
        return _build_status_hint(target)
    before, found, behind = hint.partition("sloth kube ")
    named = _format_cluster_options(target)
    if not found or not named or "--cluster" in hint or "--context" in hint:
        return hint
    return f"{before}sloth kube {named} {behind}"


def _format_cluster_options(target: KubeTarget) -> str:
    """The options that select the cluster."""
    pairs: tuple[tuple[str, object], ...] = (
        ("--kubeconfig", target.kubeconfig),
        ("--context", target.context),
        ("--cluster", target.options.cluster),
        ("--env", target.options.env),
    )
    pairs += (("--server", target.login.server), ("--user", target.login.user))
    return " ".join(f"{option} {shlex.quote(str(value))}" for option, value in pairs if value)


def _build_status_hint(target: KubeTarget) -> str:
    """Return `sloth status` as the hint for a cluster that sloth created, or else a request to the server itself."""
    try:
        if target.is_managed_by_sloth():
            return f"{_STATUS_HINT} --cluster {target.options.cluster}" if target.options.cluster else _STATUS_HINT
        return f"curl -k {target.connection().server}/readyz"
    except SlothError:
        return "sloth kube whoami"
