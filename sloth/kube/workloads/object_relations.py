"""Finds the controller of an object and the default container of a pod, and matches label selectors."""

from __future__ import annotations

from sloth.kube.wire import Object
from sloth.model.match_affinity_and_taints import meets_requirement

_DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"


def controller(item: Object) -> Object | None:
    """Return the owner reference of the object's controller, or None."""
    owners = (item.get("metadata") or {}).get("ownerReferences") or ()
    return next((each for each in owners if each.get("controller")), None)


def selects(selector: Object | None, labels: Object) -> bool:
    """Return whether a LabelSelector matches `labels`. An empty selector matches everything, and None matches nothing."""
    if selector is None:
        return False
    if any(labels.get(key) != value for key, value in (selector.get("matchLabels") or {}).items()):
        return False
    return all(meets_requirement(each, labels) for each in selector.get("matchExpressions") or ())


def default_container(pod: Object) -> str:
    """Return the name of the pod's default container: the annotated container, or else the first."""
    names = [str(each["name"]) for each in pod["spec"]["containers"]]
    wanted = str((pod["metadata"].get("annotations") or {}).get(_DEFAULT_CONTAINER, ""))
    return wanted if wanted in names else names[0]
