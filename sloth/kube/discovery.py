"""Discovers the kinds that a server serves, by aggregated discovery or (before Kubernetes 1.26) group by group.

Format: k8s.io/api/apidiscovery/v2 (APIGroupDiscoveryList); KEP-3352 (content negotiation, ETag).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec

from sloth.kube.resource import Resource
from sloth.kube.wire import Answer, Request, loads, ok

_LIST = "as=APIGroupDiscoveryList"
ACCEPT = (
    ",".join(f"application/json;g=apidiscovery.k8s.io;v={version};{_LIST}" for version in ("v2", "v2beta1")) + ",application/json"
)


class Found(msgspec.Struct, frozen=True):
    """The discovered resources, preferred versions first, and the ETags with which to check that they are still current."""

    resources: tuple[Resource, ...]
    etags: tuple[str, str] = ("", "")


def build_discovery_requests(before: Found | None = None) -> list[Request]:
    """The two requests that ask for all kinds, or whether anything has changed since `before`."""
    etags = before.etags if before else ("", "")
    return [_build_root_request(path, tag) for path, tag in zip(("/api", "/apis"), etags, strict=True)]


def parse_aggregated_responses(answers: Sequence[Answer], requests: Sequence[Request]) -> Found | None:
    """Parse the responses of aggregated discovery. Return None if the server has only per-group lists. Raises ApiError."""
    for answer, request in zip(answers, requests, strict=True):
        ok(answer, request)
    if not all(_LIST in answer.headers.get("content-type", "") for answer in answers):
        return None
    tags = (answers[0].headers.get("etag", ""), answers[1].headers.get("etag", ""))
    resources = [each for answer in answers for each in parse_discovery_list(loads(answer.body))]
    return Found(tuple(resources), tags if all(tags) else ("", ""))


def _build_root_request(path: str, tag: str) -> Request:
    headers = {"Accept": ACCEPT, **({"If-None-Match": tag} if tag else {})}
    return Request("GET", path, headers=headers, what="read which kinds there are")


def parse_discovery_list(listing: Mapping[str, Any]) -> Iterable[Resource]:
    """The resources of an APIGroupDiscoveryList, in the server's order: preferred versions first."""
    for group in listing.get("items") or ():
        name = group.get("metadata", {}).get("name", "")
        for version in group.get("versions") or ():
            if version.get("freshness") == "Stale":
                continue  # its server does not answer: better unknown than as it was
            for each in version.get("resources") or ():
                yield Resource(
                    group=name,
                    version=version["version"],
                    plural=each["resource"],
                    kind=(each.get("responseKind") or {}).get("kind", ""),
                    namespaced=each.get("scope") == "Namespaced",
                    singular=each.get("singularResource", ""),
                    short=tuple(each.get("shortNames") or ()),
                    categories=tuple(each.get("categories") or ()),
                    verbs=tuple(each.get("verbs") or ()),
                    subresources=tuple(sub["subresource"] for sub in each.get("subresources") or ()),
                )


def build_group_version_requests(core: Answer, groups: Answer) -> list[Request]:
    """A request for each group version, the preferred one of each group first."""
    paths = [f"/api/{version}" for version in loads(core.body).get("versions") or ()]
    for group in loads(groups.body).get("groups") or ():
        preferred = (group.get("preferredVersion") or {}).get("groupVersion", "")
        listed = [each["groupVersion"] for each in group.get("versions") or ()]
        paths += [f"/apis/{each}" for each in sorted(listed, key=lambda each: each != preferred)]
    return [Request("GET", path, what=f"read the kinds of {path}") for path in paths]


def parse_legacy_responses(answers: Sequence[Answer]) -> Found:
    """Parse the resource lists of the group versions. A group whose own server does not respond is left out."""
    return Found(tuple(each for answer in answers if answer.status < 400 for each in parse_resource_list(loads(answer.body))))


def parse_resource_list(listing: Mapping[str, Any]) -> Iterable[Resource]:
    """The resources of an APIResourceList."""
    group, _, version = str(listing.get("groupVersion", "")).rpartition("/")
    entries = listing.get("resources") or ()
    for each in entries:
        if "/" not in each["name"]:
            yield Resource(
                group=each.get("group") or group,
                version=each.get("version") or version,
                plural=each["name"],
                kind=each["kind"],
                namespaced=bool(each.get("namespaced")),
                singular=each.get("singularName", ""),
                short=tuple(each.get("shortNames") or ()),
                categories=tuple(each.get("categories") or ()),
                verbs=tuple(each.get("verbs") or ()),
                subresources=tuple(sub["name"].split("/", 1)[1] for sub in entries if sub["name"].startswith(f"{each['name']}/")),
            )
