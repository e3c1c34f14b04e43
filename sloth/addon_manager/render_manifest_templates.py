"""Renders an addon's manifests into Kubernetes objects. Values are substituted by structure, never as text templates.

`${values.replicas}` alone is replaced by the value with its type; in quotes or within a longer text, by its text. An object with
the annotation `sloth.dev/if` is left out if that is false or empty, and so is a map within an object that has this key. An
optional item of a list is `{sloth.dev/if: CONDITION, value: ITEM}`, and `{sloth.dev/items: LIST}` stands for that list's items.
In a map, `sloth.dev/items: MAP` stands for that map's entries.
Pods restart when a ConfigMap or Secret of the addon that they use changes: their template has its digest.
"""

from __future__ import annotations

import hmac
import json
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from sloth.addon_manager.definition import Addon, Release
from sloth.errors import ConfigError

LABEL = "sloth.dev/addon"
MANAGED_BY = "app.kubernetes.io/managed-by"
RELEASE_NAME, RELEASE_NAMESPACE = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"
IF = "sloth.dev/if"
ITEMS = "sloth.dev/items"
KEEP = "sloth.dev/keep"  # as `sloth.kube` reads it: pruning leaves the object
CONFIG = "sloth.dev/config"  # annotation of pods: digest of their ConfigMaps and Secrets
MARKER_SUFFIX = "-deployed"  # follows an application's name in the ConfigMap that describes its deploy
DATABASE = "sloth.dev/postgres"  # label of all objects of a database: its name
MAJOR = "sloth.dev/postgres-major"  # label of a database's claim
_REFERENCE = re.compile(r"\$\{((?:values|images|addon|cluster)\.[^}]*)\}")
WORKLOADS = ("Deployment", "DaemonSet", "StatefulSet")  # their pods restart when the template changes
_PODS = ("Deployment", "DaemonSet", "StatefulSet", "Job", "CronJob", "Pod")
_CLUSTER_WIDE = {
    "APIService", "CSIDriver", "ClusterRole", "ClusterRoleBinding", "CustomResourceDefinition", "GatewayClass", "IngressClass",
    "MutatingWebhookConfiguration", "Namespace", "PriorityClass", "RuntimeClass", "StorageClass", "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding", "ValidatingWebhookConfiguration",
}  # fmt: skip
_NAMED = {"configMapRef": "ConfigMap", "configMapKeyRef": "ConfigMap", "secretRef": "Secret", "secretKeyRef": "Secret"}
_VOLUMES = {"configMap": "ConfigMap", "secret": "Secret"}
Scope = Mapping[str, Any]  # `values.replicas` -> 2


def build_reference_scope(
    addon: Addon, release: Release, values: Mapping[str, Any], images: Mapping[str, str], cluster: Mapping[str, str]
) -> Scope:
    """Return the value of each `${...}` reference in manifests. `images` maps an image's name to its reference on the nodes."""
    return {
        **{f"cluster.{name}": value for name, value in cluster.items()},
        "addon.name": addon.name,
        "addon.version": release.version,
        "addon.namespace": addon.namespace,
        **{f"images.{name}": ref for name, ref in images.items()},
        **{f"values.{name}": value for name, value in {**addon.defaults(), **values}.items()},
    }


def render_addon_manifests(addon: Addon, scope: Scope) -> list[dict[str, Any]]:
    """Render all objects of the addon, in the order of the files. Raises ConfigError."""
    return [with_addon_labels(each, addon.name) for name, text in addon.manifests() for each in render_file(name, text, scope)]


class _Quoted(str):
    """A string that is quoted in the YAML file."""


@cache
def _build_yaml_loader() -> Any:
    """Return PyYAML's safe loader (the fast one, if available), extended to mark quoted strings."""
    import yaml

    class Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]
        """A loader that distinguishes quoted strings."""

    def text(_loader: Any, node: Any) -> str:
        return _Quoted(node.value) if node.style in {"'", '"'} else str(node.value)

    Loader.add_constructor("tag:yaml.org,2002:str", text)
    return Loader


def render_file(name: str, text: str, scope: Scope) -> Iterator[dict[str, Any]]:
    """Yield the objects of one file of manifests. Raises ConfigError."""
    import yaml

    unknown = next((found for found in _REFERENCE.finditer(text) if found[1] not in scope), None)
    if unknown:
        line = text.count("\n", 0, unknown.start()) + 1
        raise ConfigError(
            "addons/unknown-reference",
            f"`{unknown[0]}` is not defined",
            where=f"{name}:{line}",
            detail=f"defined: {', '.join(sorted(scope))}",
            hint="declare it in addon.yaml, or correct the reference",
        )
    for document in yaml.load_all(text, Loader=_build_yaml_loader()):
        item = substitute_references(document, scope)
        notes = item["metadata"].get("annotations", {})
        if is_condition_true(notes.pop(IF, True)):
            if not notes:
                item["metadata"].pop("annotations", None)
            yield item


def is_condition_true(condition: Any) -> bool:
    """Return whether a condition is true: anything but false, "false", "" or an empty list."""
    return condition not in (False, "", "false", [])


def substitute_references(value: Any, scope: Scope) -> Any:
    """Return `value` with all references replaced, and without the maps whose `sloth.dev/if` is false or empty."""
    if isinstance(value, dict):
        found = {substitute_references(key, scope): substitute_references(item, scope) for key, item in value.items()}
        if isinstance(found.get(ITEMS), dict):
            found = found.pop(ITEMS) | found
        # In annotations it decides about the whole object.
        inner = [key for key, item in found.items() if key != "annotations" and isinstance(item, dict) and IF in item]
        values = {key: found[key]["value"] for key in inner if _is_optional(found[key])}
        return {key: values.get(key, item) for key, item in found.items() if key not in inner or is_condition_true(item.pop(IF))}
    if isinstance(value, list):
        return [each for item in value for each in _expand_list_item(substitute_references(item, scope))]
    if not isinstance(value, str):
        return value
    whole = None if isinstance(value, _Quoted) else _REFERENCE.fullmatch(value)
    return scope[whole[1]] if whole else _REFERENCE.sub(lambda found: _format_value(scope[found[1]]), value)


def _expand_list_item(item: Any) -> list[Any]:
    """Return the items that one item of a list stands for."""
    if _is_optional(item):
        return [item["value"]] if is_condition_true(item[IF]) else []
    if isinstance(item, dict) and (isinstance(item.get(ITEMS), list | tuple) or item.get(ITEMS) == ""):
        return list(item[ITEMS])
    return [item]


def _is_optional(item: Any) -> bool:
    return isinstance(item, dict) and set(item) == {IF, "value"}


def _format_value(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def with_addon_labels(item: dict[str, Any], addon: str) -> dict[str, Any]:
    """Return the object with the labels by which `health` and a removal find it. Mark a PVC so that a removal keeps its data."""
    meta = dict(item["metadata"])
    meta["labels"] = {**(meta.get("labels") or {}), MANAGED_BY: "sloth", LABEL: addon}
    if item["kind"] == "PersistentVolumeClaim":
        meta["annotations"] = {**(meta.get("annotations") or {}), KEEP: "true"}
    return {**item, "metadata": meta}


def with_default_namespace(item: dict[str, Any], namespace: str) -> dict[str, Any]:
    """Set `namespace` on a namespaced upstream object that has none. Upstream leaves the namespace to the installer."""
    if item["metadata"].get("namespace") or item["kind"] in _CLUSTER_WIDE:
        return item
    return {**item, "metadata": {**item["metadata"], "namespace": namespace}}


def with_images(
    objects: Sequence[dict[str, Any]], images: Mapping[str, str], addon: str, theirs: Collection[str] = (), *, strict: bool = True
) -> list[dict[str, Any]]:
    """Replace the objects' images with the references on the nodes. Match by repository, as upstream's files use their own tags.

    `theirs`: texts of the user's values. An image that the user names stays as it is, and nodes pull it.
    If `strict`, raises ConfigError for another image that is not listed: nodes would not have it.
    """
    known = {parse_image_repository(ref): ref for ref in images.values()}

    def replaced(value: Any) -> Any:
        if isinstance(value, list):
            return [replaced(item) for item in value]
        if not isinstance(value, dict):
            return value
        if value.get("imagePullPolicy") == "Always" and value.get("image") not in theirs:
            value = {**value, "imagePullPolicy": "IfNotPresent"}  # else nodes would ask the registry, past mirror and lock
        return {key: image(item) if key == "image" and isinstance(item, str) else replaced(item) for key, item in value.items()}

    def image(given: str) -> str:
        if given in theirs or not (strict or parse_image_repository(given) in known):
            return given
        if parse_image_repository(given) not in known:
            raise ConfigError(
                "addons/unlisted-image",
                f"{addon} uses an image that its addon.yaml does not list: {given}",
                detail="\n".join(sorted(known)),
                hint="add it to `images` in addon.yaml",
            )
        return known[parse_image_repository(given)]

    pods = [each["kind"] in _PODS and each.get("spec") for each in objects]
    return [{**each, "spec": replaced(spec)} if spec else each for each, spec in zip(objects, pods, strict=True)]


def parse_image_repository(ref: str) -> str:
    """Return an image reference without tag and digest, and with Docker Hub's full name."""
    name = ref.partition("@")[0]
    head, colon, tail = name.rpartition(":")
    name = head if colon and "/" not in tail else name
    host, slash, rest = name.partition("/")
    if not slash or (host == "docker.io" and "/" not in rest):
        return f"docker.io/library/{rest or name}"
    return name if "." in host or ":" in host or host == "localhost" else f"docker.io/{host}/{rest}"


def with_config_digests(objects: Sequence[dict[str, Any]], key: str) -> list[dict[str, Any]]:
    """Annotate pod templates with a digest of the ConfigMaps and Secrets that they use, so that a change restarts the pods.

    The digest is keyed, because users who may not read the Secrets can read the annotation.
    """
    texts = {
        (each["kind"], each["metadata"]["name"]): json.dumps(each, sort_keys=True)
        for each in objects
        if each["kind"] in ("ConfigMap", "Secret")
    }
    return [_with_config_digest(each, texts, key) for each in objects]


def _with_config_digest(item: dict[str, Any], texts: Mapping[tuple[str, str], str], key: str) -> dict[str, Any]:
    template = (item.get("spec") or {}).get("template") if item["kind"] in WORKLOADS else None
    used = sorted(set(_find_config_references(template)) & texts.keys()) if template else []
    if not template or not used:
        return item
    digest = hmac.digest(key.encode(), "".join(texts[each] for each in used).encode(), "sha256").hex()[:16]
    meta = template.get("metadata") or {}
    notes = {**(meta.get("annotations") or {}), CONFIG: digest}
    return {**item, "spec": {**item["spec"], "template": {**template, "metadata": {**meta, "annotations": notes}}}}


def list_config_references(workload: dict[str, Any]) -> set[tuple[str, str]]:
    """Return the kind and name of each ConfigMap and Secret that the workload's pods use."""
    return set(_find_config_references((workload.get("spec") or {}).get("template")))


def _find_config_references(value: Any) -> Iterator[tuple[str, str]]:
    """Kind and name of each ConfigMap and Secret in a pod template."""
    if isinstance(value, dict):
        for name, inner in value.items():
            if isinstance(inner, dict) and (kind := _NAMED.get(name) or _VOLUMES.get(name)):
                yield kind, str(inner.get("name") or inner.get("secretName"))
            yield from _find_config_references(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from _find_config_references(inner)
