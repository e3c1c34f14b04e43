"""The defaults that let a site without data survive the loss of a node."""

from __future__ import annotations

import copy
from collections.abc import Sequence

from sloth.applications.application import Application
from sloth.applications.marker import Configuration
from sloth.applications.pods import find_web
from sloth.catalogue.source import Object


def leaves_dead_node(deployment: Object) -> bool:
    """Return whether the pods have their own tolerations, instead of the five minutes that Kubernetes gives them."""
    return "tolerations" in deployment["spec"]["template"]["spec"]


def without_tolerations(objects: Sequence[Object]) -> list[Object]:
    stripped = copy.deepcopy(list(objects))
    for item in stripped:
        if item["kind"] == "Deployment":
            item["spec"]["template"]["spec"].pop("tolerations", None)
    return stripped


def keeps_pods(written: Application, objects: Sequence[Object], before: Configuration | None) -> bool:
    """Return whether the site has the image and the pod template of the stored configuration. True if none is stored."""
    if before is None:
        return True
    old, new = ((find_web(written.name, each) or {}).get("spec", {}) for each in (before.workloads, objects))
    return before.application.image == written.image and old.get("template") == new.get("template")
