"""`sloth kube set`: image, resources and service account of a workload, the selector of a service, subjects of a binding."""

from __future__ import annotations

from fnmatch import fnmatchcase
from typing import Annotated, Any

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Argument, Option, verb
from sloth.cli.kube.report_changed_objects import name_of
from sloth.cli.kube.select_objects import Selection
from sloth.cli.kube.validate_argument_values import parse_pairs, refuse_if, split_commas
from sloth.cli.kube.verbs.create_rbac import Subjects
from sloth.cli.kube.verbs.label import Version, split_changes
from sloth.cli.kube.write_options import Local, WriteOptions, edit_objects
from sloth.errors import UsageError
from sloth.kube.label_selectors import parse_selector
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

Images = Annotated[list[str], Argument("KIND/NAME ... CONTAINER=IMAGE", "Objects, then the images.")]
What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., or KIND/NAME...")]
Containers = Annotated[str, Option("--containers", "-c", metavar="NAME", help="Only these containers; * matches any text.")]
Limits = Annotated[str, Option("--limits", metavar="cpu=1,memory=1Gi", help="New limits.")]
Requests = Annotated[str, Option("--requests", metavar="cpu=100m,memory=128Mi", help="New requests.")]

GROUPS["set"] = "Set image, environment, resources, service account, selector or subjects."
_POD_SPECS = {
    "Pod": ("spec",),
    "PodTemplate": ("template", "spec"),
    "CronJob": ("spec", "jobTemplate", "spec", "template", "spec"),
}


@verb(
    "set image",
    "sloth kube set image deploy/web web=nginx:1.29",
    "sloth kube set image deploy -l app=web '*=nginx:1.29'",
    many=True,
)
def set_image(target: KubeTarget, words: Images, *, local: Local = False, selection: Selection, writing: WriteOptions) -> Outcome:
    """Set the image of containers: CONTAINER=IMAGE, or *=IMAGE for all."""
    hint = "sloth kube set image --help"
    what, images = split_changes(words, hint)
    problems = {
        "name the images as CONTAINER=IMAGE": not images or not all(images.values()),
        "* sets all containers, so it must stand alone": "*" in images and len(images) > 1,
    }
    refuse_if(problems, hint)

    def edit(item: Object) -> str:
        chosen = [(container, image) for name, image in images.items() for container in require_containers(item, name)]
        changed = any(container.get("image") != image for container, image in chosen)
        for container, image in chosen:
            container["image"] = image
        return "image updated" if changed else ""

    return edit_objects(target, what, selection, writing, edit, hint=hint, local=local)


@verb("set resources", "sloth kube set resources deploy/web --limits cpu=1,memory=512Mi --requests cpu=100m", many=True)
def set_resources(
    target: KubeTarget,
    what: What = None,
    *,
    containers: Containers = "*",
    limits: Limits = "",
    requests: Requests = "",
    local: Local = False,
    selection: Selection,
    writing: WriteOptions,
) -> Outcome:
    """Set the resource limits and requests of containers."""
    hint = "sloth kube set resources --help"
    wanted = {key: parse_pairs(split_commas([text]), hint) for key, text in (("limits", limits), ("requests", requests)) if text}
    problems = {
        "name --limits or --requests": not wanted,
        "an amount is empty: write it like cpu=1,memory=1Gi": not all(all(each.values()) for each in wanted.values()),
    }
    refuse_if(problems, hint)

    def edit(item: Object) -> str:
        for container in require_containers(item, containers):
            resources = container["resources"] = container.get("resources") or {}
            for key, amounts in wanted.items():
                resources[key] = {**(resources.get(key) or {}), **amounts}
        return "resource requirements updated"

    return edit_objects(target, what or (), selection, writing, edit, hint=hint, local=local)


@verb("set serviceaccount", "sloth kube set serviceaccount deploy/web robot", many=True)
def set_serviceaccount(
    target: KubeTarget,
    words: Annotated[list[str], Argument("KIND/NAME ... ACCOUNT", "Objects, then the name of the service account.")],
    *,
    local: Local = False,
    selection: Selection,
    writing: WriteOptions,
) -> Outcome:
    """Set the service account of a workload's pods."""
    *what, account = words

    def edit(item: Object) -> str:
        spec = pod_spec(item)
        spec["serviceAccountName"] = account
        spec.pop("serviceAccount", None)  # the old name of the field: the server would restore an empty account from it
        return "serviceaccount updated"

    return edit_objects(target, what, selection, writing, edit, hint="sloth kube set serviceaccount --help", local=local)


@verb("set selector", "sloth kube set selector svc/web app=web,track=stable", many=True)
def set_selector(
    target: KubeTarget,
    words: Annotated[list[str], Argument("KIND/NAME ... SELECTOR", "Services, then the labels of their pods.")],
    *,
    version: Version = "",
    local: Local = False,
    selection: Selection,
    writing: WriteOptions,
) -> Outcome:
    """Replace the selector of a service."""
    hint = "sloth kube set selector --help"
    *what, text = words
    selector = parse_selector(text)
    refuse_if({"a service selects by KEY=VALUE only": "matchExpressions" in selector or not selector}, hint)

    def edit(item: Object) -> str:
        refuse_if({f"{name_of(item)} is not a service": item["kind"] != "Service"}, hint)
        item.setdefault("spec", {})["selector"] = selector["matchLabels"]
        return "selector updated"

    return edit_objects(target, what, selection, writing, edit, hint=hint, local=local, version=version)


@verb("set subject", "sloth kube set subject rolebinding/admins --user anna", many=True)
def set_subject(
    target: KubeTarget,
    what: What = None,
    *,
    subjects: Subjects,
    local: Local = False,
    selection: Selection,
    writing: WriteOptions,
) -> Outcome:
    """Add users, groups or service accounts to a RoleBinding or ClusterRoleBinding."""
    hint = "sloth kube set subject --help"
    refuse_if({"name --user, --group or --serviceaccount": subjects == Subjects()}, hint)

    def edit(item: Object) -> str:
        refuse_if({f"{name_of(item)} is not a binding": item["kind"] not in ("RoleBinding", "ClusterRoleBinding")}, hint)
        old = item.get("subjects") or []
        wanted = subjects.listed(item["metadata"].get("namespace", ""), sort=True)
        item["subjects"] = [*old, *(each for each in wanted if each not in old)]
        return "subjects updated" if item["subjects"] != old else ""

    return edit_objects(target, what or (), selection, writing, edit, hint=hint, local=local)


def pod_spec(item: Object) -> Object:
    """Return the spec of a pod, or the pod spec in a workload's template. Raises UsageError."""
    spec: Any = item
    for step in _POD_SPECS.get(item["kind"], ("spec", "template", "spec")):
        spec = spec.get(step) if isinstance(spec, dict) else None
    if not isinstance(spec, dict):
        raise UsageError("kube/target", f"{name_of(item)} has no pod template", hint="sloth kube set --help")
    return spec


def find_containers(item: Object, pattern: str) -> list[Object]:
    """The containers and init containers whose names match. Raises UsageError."""
    spec = pod_spec(item)
    containers = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    return [each for each in containers if fnmatchcase(each.get("name", ""), pattern)]


def require_containers(item: Object, pattern: str) -> list[Object]:
    found = find_containers(item, pattern)
    if not found:
        names = ", ".join(each.get("name", "") for each in find_containers(item, "*")) or "none"
        summary = f"{name_of(item)} has no container {pattern}"
        raise UsageError("kube/target", summary, detail=f"containers: {names}", hint="sloth kube set --help")
    return found
