"""Refuses an empty value for an option or argument that selects what a command acts on.

A script passes such a value when a variable is not set, as in `sloth down --env "$STAGE"`. Commands read an empty value as
"not given", so they would act on their default target, which is often production.
"""

from __future__ import annotations

import os
from collections.abc import Iterable

from sloth.errors import UsageError

TARGET_OPTIONS = frozenset({
    # The cluster.
    "--cluster", "--clusters", "--context", "--env", "--file", "--kubeconfig", "--server", "--state", "--state-dir",
    # A part of the cluster.
    "--claim", "--into", "--namespace", "--node", "--pool", "--process", "--replace", "--selector", "--survivor",
    # Objects, in `sloth kube`.
    "--field-selector", "--filename", "--kustomize", "--pod-selector", "--set",
    # A backup or a version.
    "--at", "--backup", "--forget", "--to",
    # Whose permissions are used. The default is the administrator.
    "--as", "--tenant", "--user",
})  # fmt: skip


def refuse_empty_targets(empty: Iterable[str], *, uses_data_dir: bool, uses_kubeconfig: bool) -> None:
    """Stop a command that has `empty` targets, or that would read a target from an empty variable. Raises UsageError."""
    variables = {"SLOTH_DATA_DIR": uses_data_dir, "KUBECONFIG": uses_kubeconfig}
    names = [*empty, *(f"${name}" for name, is_used in variables.items() if is_used and os.environ.get(name) == "")]
    if names:
        verb = "is" if len(names) == 1 else "are"
        raise UsageError(
            "usage/command-line",
            f"{' and '.join(names)} {verb} empty, perhaps because a variable is not set; nothing was changed",
            detail="Set the variable, or leave the empty value out to use the default.",
            hint="sloth explain usage/command-line",
        )
