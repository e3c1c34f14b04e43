"""Finds references to Services of other namespaces in a spec's entries, because the entries may call those Services."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from sloth.addon_manager.manifest_source_protocols import Object, ServiceCalls
from sloth.kube.pod_security_violations import get_pod_template

_HOST = re.compile(r"[-.\w]+", re.ASCII)


def find_service_references(namespace: str, content: object, *, is_complete: bool = True) -> ServiceCalls:
    """Find the Service addresses in all strings of a nested value."""
    hosts = {host for text in _list_strings(content) for host in _HOST.findall(text.lower())}
    names = (host.strip(".-").split(".") for host in hosts)
    shown = {(namespace, ".".join(labels[:2])) for labels in names if len(labels) == 2 or labels[2:3] == ["svc"]}
    return ServiceCalls(frozenset(shown), frozenset() if is_complete else frozenset([namespace]))


def find_manifest_references(namespace: str, objects: Iterable[Object]) -> ServiceCalls:
    """Find the Service addresses in manifests. `namespace` applies to the objects that have no namespace."""
    shown: set[tuple[str, str]] = set()
    services = []
    for item in objects:
        home = item["metadata"].get("namespace") or namespace
        if item["kind"] != "CustomResourceDefinition":
            content = [value for key, value in item.items() if key != "metadata"]
            shown |= find_service_references(home, [content, [*_decode_secret(item)]]).shown
        if item["kind"] == "Service":
            services.append({**item, "metadata": {"namespace": home}})
    return ServiceCalls(frozenset(shown), services=tuple(services))


def find_revision_references(namespace: str, objects: Sequence[Object]) -> ServiceCalls:
    """Find the addresses in the secrets, variables and commands of an application's revision, but not in its public names."""
    pods = [get_pod_template(item)["spec"] for item in objects if item["kind"] in ("Deployment", "CronJob")]
    texts = [each.get(key) for pod in pods for each in pod["containers"] for key in ("env", "command", "args")]
    return find_service_references(namespace, texts) | find_manifest_references(
        namespace, (item for item in objects if item["kind"] == "Secret")
    )


def _decode_secret(item: Object) -> Iterator[bytes]:
    for text in _list_strings(item.get("data") if item["kind"] == "Secret" else None):
        with suppress(ValueError):  # the API server reports invalid Base64
            yield base64.b64decode(text)


def _list_strings(value: object) -> Iterator[str]:
    if isinstance(value, bytes):
        yield value.decode(errors="replace")
    elif isinstance(value, str):
        yield value
    elif isinstance(value, (Mapping, list, tuple)):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _list_strings(item)
