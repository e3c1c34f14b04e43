"""Defines the settings of a conformance run: the tests to run and the images to use."""

from __future__ import annotations

import re
from dataclasses import dataclass

from sloth.artifacts.registry_push import REGISTRY
from sloth.errors import UsageError

# A few from each area; all are short, and none taints a node or needs a second one.
QUICK = (
    "AdmissionWebhook .* should mutate pod and apply defaults after mutation",
    "CustomResourceDefinition creating/deleting custom resource definition objects works",
    "ResourceQuota should create a ResourceQuota and capture the life of a secret",
    "Watchers should observe add, update, and delete watch notifications on configmaps",
    "Deployment RollingUpdateDeployment should delete old pods and create new ones",
    "Job should run a job to completion when tasks sometimes fail and are locally restarted",
    "ServiceAccounts should mount an API token into pods",
    "Kubectl logs logs should be able to retrieve and filter logs",
    "DNS should provide DNS for the cluster",
    "DNS should provide DNS for services",
    "Pods should function for intra-pod communication: http",
    "Proxy version v1 should proxy through a service and a pod",
    "Services should be able to create a functioning NodePort service",
    "Services should serve a basic endpoint from pods",
    "Downward API should provide pod name, namespace and IP address as env vars",
    "Pods should support remote command execution over websockets",
    r"EmptyDir volumes should support \(root,0644,tmpfs\)",
    r"Projected secret should be consumable from pods in volume \[",
)
EVERY_TEST = r"\[Conformance\]"
OFFICIAL = "registry.k8s.io"
LOADED = "localhost/sloth/conformance"  # where images seem to come from that were copied to the nodes
NEEDS_REGISTRY = "ImageVolume should succeed with pod and pull policy of Always"


@dataclass(frozen=True, kw_only=True)
class Settings:
    """The settings of a run. `focus` and `skip` are Go regular expressions. `registry` replaces the official registry."""

    focus: str = EVERY_TEST
    skip: str = ""
    processes: int = 1
    registry: str = ""
    from_source: bool = False

    @property
    def is_quick(self) -> bool:
        return self.focus == "|".join(QUICK)

    @property
    def is_whole(self) -> bool:
        return self.focus == EVERY_TEST and not self.skip

    @property
    def is_loaded(self) -> bool:
        """Whether sloth has copied the images to the nodes."""
        return self.from_source and not self.registry

    @property
    def prefix(self) -> str:
        """The registry and path that precede the names of the images."""
        return LOADED if self.is_loaded else re.sub(r"\Ahttps?://", "", self.registry).rstrip("/") or OFFICIAL


def choose_settings(*, quick: bool, focus: str, skip: str, processes: int | None, registry: str) -> Settings:
    """Validate the command-line options, and return the settings of the run. Raises UsageError."""
    if quick and focus:
        raise UsageError("usage/not-together", "--quick and --focus cannot be combined", hint="sloth conformance --quick")
    if registry and not REGISTRY.fullmatch(registry):
        raise UsageError("conformance/no-image", "--registry is not HOST/PATH in lower case", hint="--registry ghcr.io/my-team")
    for option, expression in (("--focus", focus), ("--skip", skip)):
        try:
            re.compile(expression)
        except re.error as error:
            summary = f"{option} is no regular expression: {error}"
            raise UsageError("conformance/expression", summary, hint="write a backslash before each bracket of a name") from None
    focus = "|".join(QUICK) if quick else focus or EVERY_TEST
    return Settings(focus=focus, skip=skip, processes=processes or (4 if quick else 1), registry=registry)


def strip_version_suffix(git_version: str) -> str:
    """Return a version without its vendor suffix: `v1.36.4` for `v1.36.4+k3s1` and `v1.36.4-eks-7f9249a`."""
    return re.split(r"[-+]", git_version)[0]
