"""Stores and reads a chart's revisions in Helm's own format, so that `helm list`, `history`, `get` and `test` work.

Source: helm/helm, pkg/storage/driver (secrets.go, util.go) and pkg/release/v1.
"""

from __future__ import annotations

import base64
import gzip
import hmac
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field, fields, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import delete_object, read_set_members
from sloth.addon_manager.decode_helm_release_secrets import DECODE_ERRORS, format_revision_secret_name, unpack_release
from sloth.addon_manager.detect_chart_output_changes import Baseline
from sloth.addon_manager.find_chart_generated_secrets import SecretKey, list_secret_values
from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.addon_manager.rendering_diff import Path, get_field
from sloth.addon_manager.run_helm_hooks import HookRun, list_delete_policies, list_hook_events, parse_hook_weight
from sloth.errors import KubernetesError, ManyErrors, SlothError
from sloth.files.parse_yaml_like_go import dump_yaml_safe_json
from sloth.kube.resource import format_object_title
from sloth.model.write_after_interrupt import allow_after_interrupt

if TYPE_CHECKING:
    from sloth.kube import Client

RELEASE = "Helm release"  # in plans, in place of a kind
MAX_REVISIONS = 5  # revisions, as many as in an addon's history
_MAX_SECRET_BYTES = 1 << 20  # bytes of a Secret's data (kubernetes, pkg/apis/core/types.go, MaxSecretSize)
DEPLOYED, SUPERSEDED = "deployed", "superseded"
UNINSTALLED = "uninstalled"  # as after `helm uninstall --keep-history`
_STATE = "sloth.dev/release"  # annotation of the stored chart: Helm keeps it when it rewrites the Secret, as `helm test` does
_ORIGIN = "sloth.dev/origin"  # a second such annotation, which the oldest revisions lack


@dataclass(frozen=True, kw_only=True)
class State:
    """The data that sloth adds to a Helm revision."""

    inputs: str  # keyed digest of chart, values, secrets and patches
    rendered_as: int  # the revision that the templates saw; an earlier one after a rollback
    first_apply: int = 0  # its number in the addon's history
    confidential: bool = False  # it was given secrets, or has random values
    adopted: bool = False  # its objects were there before it


@dataclass(frozen=True, kw_only=True)
class Origin:
    """Where the values of a revision's rendering came from."""

    lookups: str = ""  # keyed digest of the objects of others that it was rendered with
    generated: Sequence[SecretKey] | None = None  # also by earlier revisions, if they are still in use; None if unknown
    baseline: Baseline | None = None  # taken right after it was deployed
    version: str = ""  # of the addon: `version` or `ref` in the spec
    chart_version: str = ""  # no signature covers the one in Helm's document
    timeout: float = 0.0  # of the spec, for delete hooks: they run when the addon has left the spec


@dataclass(frozen=True)
class Fingerprint:
    """A keyed digest of a chart's output, without the fields in `random`."""

    digest: str
    random: Sequence[Path]


@dataclass(frozen=True, kw_only=True)
class Release:
    """One revision of a Helm release. If `state` is None, someone else wrote or changed it, and its objects are not read."""

    addon: str
    name: str
    namespace: str
    revision: int
    status: str = ""
    objects: Sequence[Object] = ()
    hooks: Sequence[Object] = ()
    details: Mapping[str, Any] = field(default_factory=dict)  # as in `Rendering`
    state: State | None = None
    origin: Origin = field(default_factory=Origin)
    fingerprint: Fingerprint | None = None  # only for `convert_fingerprint`, and never written
    stored: Object = field(default_factory=dict)  # Helm's document, if it was read from the cluster
    foreign: bool = False  # its Secret names no addon, as one from before an adoption

    @property
    def identity(self) -> ReleaseIdentity:
        return ReleaseIdentity(self.addon, self.name, self.namespace)

    @property
    def chart_version(self) -> str:
        return str(get_field(self.details or self.stored, ("chart", "metadata", "version")) or "")

    def make_hook_run(self, timeout: float | None = None) -> HookRun:
        """Return the settings for the revision's hooks. `timeout` defaults to the timeout that the revision was deployed with."""
        seconds = self.origin.timeout if timeout is None else timeout
        return HookRun(self.identity, self.state.inputs if self.state else "", seconds)

    @property
    def titles(self) -> set[str]:
        """The titles of the revision's objects, hooks and namespace."""
        return {*map(format_object_title, (*self.objects, *self.hooks)), f"Namespace {self.namespace}"}

    def select_foreign_lookups(self, lookups: Mapping[str, str]) -> dict[str, str]:
        """Return the lookups of a rendering that found objects outside this release."""
        own = self.titles
        return {title: digest for title, digest in lookups.items() if title not in own}

    @property
    def secret_name(self) -> str:
        return format_revision_secret_name(self.name, self.revision)

    @property
    def succeeded(self) -> bool:
        return self.status in (DEPLOYED, SUPERSEDED)

    @property
    def generated(self) -> set[SecretKey]:
        """The keys of Secrets whose values the chart generated, or all keys if that was not recorded."""
        noted = self.origin.generated
        return set(list_secret_values([*self.objects, *self.hooks]) if noted is None else noted)


def list_installed(stored: Sequence[Release]) -> list[Release]:
    """Return the revisions that are not uninstalled. `helm uninstall --keep-history` marks only the last one."""
    end = max((release.revision for release in stored if release.status == UNINSTALLED), default=0)
    return [release for release in stored if release.status != UNINSTALLED and not (release.foreign and release.revision < end)]


@dataclass(frozen=True)
class Releases:
    """Reads and writes the Helm revisions of one addon.

    The revisions are signed with `key`, so that a user who may write Secrets in the namespace cannot control which objects an
    administrator applies.
    """

    name: str
    key: str
    client: Client

    def read(self, *, uninstalled: bool = False) -> list[Release]:
        """Return the addon's revisions in all namespaces, oldest first, including Helm's earlier ones. Raises ApiError."""
        found = list(map(self._decode_release, self.client.list("secrets", "*", labels=f"owner=helm,{LABEL}={self.name}")))
        own = self._find_addon_releases(found)
        found = [release for release in found if release.identity in own]
        for release in {release.identity for release in found if release.status != UNINSTALLED}:
            found += map(
                self._decode_release,
                self.client.list("secrets", release.namespace, labels=f"owner=helm,name={release.name},!{LABEL}"),
            )
        found.sort(key=lambda release: release.revision)
        return [release for release in found if uninstalled or release.status != UNINSTALLED]

    def _find_addon_releases(self, labelled: Sequence[Release]) -> set[ReleaseIdentity]:
        """Return the releases that have a signed revision or an object of the addon.

        The addon's label is no proof, because anybody can put it on a Secret.
        """
        signed = {release.identity for release in labelled if release.state}
        others = {release.identity for release in labelled} - signed
        members = read_set_members(self.name, self.client) if others else []
        return signed | {identity for identity in others if any(map(identity.is_annotated_on, members))}

    def read_release_revisions(self, release: ReleaseIdentity) -> list[Release]:
        """Return all revisions of `release`, oldest first.

        Raises KubernetesError if the release belongs to another addon. Raises ApiError.
        """
        secrets = self.client.list("secrets", release.namespace, labels=f"owner=helm,name={release.name}")
        for secret in secrets:
            owner = secret["metadata"]["labels"].get(LABEL, self.name)
            if owner != self.name:
                raise KubernetesError(
                    "addons/installed-by-others",
                    f"{self.name}: the Helm release {release.title} belongs to the addon {owner}",
                    hint=f"rename `{self.name}` to `{owner}` in spec.addons, or give it another `releaseName`",
                )
        return sorted(map(self._decode_release, secrets), key=lambda release: release.revision)

    @contextmanager
    def track_deployment(self, release: Release, operation: str) -> Iterator[None]:
        """Store the revision as pending, and as failed if the block raises. Unlike in Helm, neither blocks the next run."""
        self.write(replace(release, status=f"pending-{operation}"))
        try:
            yield
        except (SlothError, ManyErrors):
            with suppress(SlothError), allow_after_interrupt():
                self.write(replace(release, status="failed"))
            raise

    def complete(self, release: Release, earlier: Sequence[Release]) -> None:
        """Store the revision as deployed, in place of the earlier ones."""
        self.write(replace(release, status=DEPLOYED))
        here = [each for each in earlier if each.namespace == release.namespace and each.revision < release.revision]
        by_helm = [each for each in here if each.foreign]  # not sloth's to prune
        here = [each for each in here if not each.foreign]
        last_good = [each for each in here if each.succeeded][-1:]  # a rollback needs it, however many have failed since
        kept = [*last_good, *(each for each in reversed(here) if each not in last_good)][: MAX_REVISIONS - 1]
        kept += by_helm
        for each in kept:
            if each.status == DEPLOYED:
                self.set_status(each, SUPERSEDED)
        stay = {(each.namespace, each.revision) for each in (*kept, release)}
        self.delete(each for each in earlier if (each.namespace, each.revision) not in stay)

    def write(self, release: Release) -> None:
        self._store(release, self._build_helm_document(release))

    def set_status(self, release: Release, status: str) -> None:
        """Change the status of a revision that was read from the cluster."""
        document = {**release.stored, "info": {**release.stored.get("info", {}), "status": status}}
        self._store(replace(release, status=status), document)

    def delete(self, releases: Iterable[Release]) -> None:
        for each in releases:
            delete_object(self.client, "secrets", each.secret_name, each.namespace)

    def _store(self, release: Release, document: Object) -> None:
        labels = {"owner": "helm", "name": release.name, "status": release.status, "version": str(release.revision)}
        if not release.foreign:
            labels[LABEL] = self.name
        packed = base64.b64encode(gzip.compress(json.dumps(document).encode(), mtime=0))
        if len(packed) > _MAX_SECRET_BYTES:
            raise KubernetesError(
                "addons/too-large",
                f"the release of {self.name} does not fit into a Secret",
                detail=f"its objects and values have {len(packed)} bytes when they are compressed; "
                f"the limit is {_MAX_SECRET_BYTES}",
                hint=f"switch off large parts in the values of `{self.name}`, and install them as an addon with `path`",
            )
        secret = {
            "apiVersion": "v1",
            "kind": "Secret",
            "type": "helm.sh/release.v1",
            "metadata": {"name": release.secret_name, "namespace": release.namespace, "labels": labels},
            "data": {"release": base64.b64encode(packed).decode()},
        }
        self.client.apply(secret, force=True)

    def _build_helm_document(self, release: Release) -> Object:
        assert release.state  # noqa: S101  only sloth's own revisions are written
        now = datetime.now(UTC).isoformat(timespec="seconds")
        info = {"first_deployed": now, "last_deployed": now, "status": release.status, "description": "Applied by sloth"}
        document = {
            "name": release.name,
            "namespace": release.namespace,
            "version": release.revision,
            "info": {**info, "notes": release.details.get("notes", "")},
            "config": release.details.get("config") or {},
            "manifest": "".join(map(_serialize_manifest, release.objects)),
            "hooks": [_serialize_hook(each) for each in release.hooks],
        }
        state = json.dumps(asdict(release.state))
        chart = release.details["chart"]
        annotations = {**(chart["metadata"].get("annotations") or {}), _STATE: f"{self._sign(document, state)} {state}"}
        if release.origin.generated is not None:
            origin = json.dumps(asdict(release.origin))
            annotations[_ORIGIN] = f"{self._sign(document, origin)} {origin}"
        return {**document, "chart": {**chart, "metadata": {**chart["metadata"], "annotations": annotations}}}

    def _sign(self, document: Object, state: str) -> str:
        hooks = [each["manifest"] for each in document.get("hooks") or ()]
        signed = [self.name, document["namespace"], document["version"], document.get("manifest", ""), hooks, state]
        if document["name"] != self.name:  # so that the signatures from before `releaseName` hold
            signed.append(document["name"])
        return hmac.digest(self.key.encode(), json.dumps(signed).encode(), "sha256").hex()

    def _decode_release(self, secret: Object) -> Release:
        meta = secret["metadata"]
        number = meta["labels"].get("version", "")
        revision = int(number) if number.isdigit() else 0
        found = Release(
            addon=self.name,
            name=meta["labels"].get("name", self.name),
            namespace=meta["namespace"],
            revision=revision,
            status=meta["labels"].get("status", ""),
            foreign=LABEL not in meta["labels"],
        )
        with suppress(*DECODE_ERRORS):
            document = unpack_release(secret)
            found = replace(found, stored=document)
            signature, _, state = document["chart"]["metadata"]["annotations"][_STATE].partition(" ")
            in_place = (document["name"], document["namespace"], document["version"]) == (found.name, found.namespace, revision)
            if in_place and hmac.compare_digest(signature, self._sign(document, state)):
                fields_of_state, fingerprint = _split_fingerprint(json.loads(state))
                return replace(
                    found,
                    objects=_parse_manifest(document.get("manifest", "")),
                    hooks=[item for each in document.get("hooks") or () for item in _parse_manifest(each["manifest"])],
                    details={
                        "chart": document["chart"],
                        "config": document.get("config"),
                        "notes": document["info"].get("notes"),
                    },
                    state=State(**fields_of_state),
                    fingerprint=fingerprint,
                    origin=self._decode_origin(document),
                )
        return found

    def _decode_origin(self, document: Object) -> Origin:
        signature, _, text = document["chart"]["metadata"]["annotations"].get(_ORIGIN, "").partition(" ")
        if not hmac.compare_digest(signature, self._sign(document, text)):
            return Origin()
        stored = json.loads(text)
        baseline = stored["baseline"] and Baseline(**{part.name: stored["baseline"][part.name] for part in fields(Baseline)})
        return Origin(
            lookups=stored["lookups"],
            generated=[(title, key) for title, key in stored["generated"]],
            baseline=baseline,
            version=stored.get("version", ""),
            chart_version=stored.get("chart_version", ""),
            timeout=stored.get("timeout", 0.0),
        )


def _split_fingerprint(stored: Mapping[str, Any]) -> tuple[dict[str, Any], Fingerprint | None]:
    """Return the fields of a stored `State` in their current form, and the fingerprint if the revision has one."""
    state = dict(stored)
    digest, random = state.pop("fingerprint", ""), state.pop("random", ())
    if random:
        state["confidential"] = True
    return state, Fingerprint(digest, random) if digest else None


def _serialize_manifest(item: Object) -> str:
    """Serialize an object as a manifest in JSON, which Helm accepts as YAML and which every run reads."""
    return f"---\n{dump_yaml_safe_json(item)}\n"


def _parse_manifest(manifest: str) -> list[Object]:
    return [json.loads(line) for line in manifest.split("\n") if line.startswith("{")]


def _serialize_hook(item: Object) -> Object:
    return {
        "name": name_of(item),
        "kind": item["kind"],
        "manifest": _serialize_manifest(item),
        "events": ["test" if each == "test-success" else each for each in list_hook_events(item)],
        "weight": parse_hook_weight(item),
        "delete_policies": list_delete_policies(item),
    }
