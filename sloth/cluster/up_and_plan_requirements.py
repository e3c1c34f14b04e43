"""Declares the requirements of `up` and of the commands that preview `up`."""

from dataclasses import replace

from sloth.model.command_preconditions import ALL_SECRETS, CHANGING_NODES, READING, Command

UP = Command(
    "up",
    CHANGING_NODES,
    lifecycle="creates",
    artifacts="fetched",
    secrets=ALL_SECRETS,
    applies_nodes=True,
    applies_addons=True,
    inspects_first=True,
)
PLAN = UP.as_preview()
# Compares part of the cluster with the spec. This is allowed even while `up` would have to wait.
COMPARE = replace(PLAN, gate=READING, inspects_first=False)
