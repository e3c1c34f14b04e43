"""Reads the directory of an addon. `addon.schema.json` describes `addon.yaml`. See docs/contributing/write-an-addon.md."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Any

from sloth import registry
from sloth.errors import UsageError
from sloth.model.bundled_components import BUNDLED, Component, is_enabled
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.model.node_binary_and_image_types import Need
from sloth.model.spec import AddonSpec, ClusterSpec

STAGES = ("network", "cloud", "storage", "platform", "apps")  # installed in this order, removed in the other one
CNI = "cni"  # the capability of a pod network, and the name of an external one
UNVERSIONED = "folder"  # in place of the version of an external addon that has none
APP, POSTGRES = TEMPLATES = ("app", "postgres")  # what `use` can name
SOURCE = "source"  # folder next to the addons: Go modules that build their images
_PATCH = re.compile(r"(0|[1-9][0-9]{0,5})(\.(0|[1-9][0-9]{0,5})){2}")


@dataclass(frozen=True, kw_only=True)
class Release:
    """One version of an addon, and the first and last Kubernetes minor that it supports."""

    version: str
    kubernetes: tuple[str, str]
    oldest: str = ""  # version that can be upgraded to this one in one step; "" = any
    broken_since: str = ""  # first Kubernetes minor on which it is known to fail
    broken_reason: str = ""
    built_as: str = ""  # the version that a build from source gives, if this one has no recipe
    listed_as: str = ""  # of a patch that the catalogue does not list: the version whose entry stands for it

    def supports(self, kubernetes: str) -> bool:
        """Return whether the release is known to work on this Kubernetes version (`1.36` or `v1.36.3`)."""
        return not self.refusal(kubernetes) and _parse_minor_version(kubernetes) <= _parse_minor_version(self.kubernetes[1])

    def refusal(self, kubernetes: str) -> str:
        """Return why the release cannot work on this Kubernetes version, or "". A version above the range is only untested."""
        if _parse_minor_version(kubernetes) < _parse_minor_version(self.kubernetes[0]):
            return f"needs Kubernetes {self.kubernetes[0]} or later"
        if self.broken_since and _parse_minor_version(kubernetes) >= _parse_minor_version(self.broken_since):
            return f"fails on Kubernetes {self.broken_since} and later: {self.broken_reason}"
        return ""


@dataclass(frozen=True, kw_only=True)
class Addon:
    """The definition of an addon, as read from its `addon.yaml`."""

    name: str
    summary: str
    folder: Path
    stage: str
    releases: tuple[Release, ...]  # newest first
    namespace: str = "kube-system"
    tested: str = "unknown"  # or `run`, or `rendered`
    provides: tuple[str, ...] = ()  # capabilities, such as `metrics`
    requires: tuple[str, ...] = ()  # capabilities that must be there first
    included: Mapping[str, str] = field(default_factory=dict)  # for users' addons: distribution -> its component
    default: tuple[str, ...] = ()  # distributions whose new clusters get it unless their spec says otherwise
    images: tuple[Mapping[str, Any], ...] = ()  # as in addon.yaml
    untainted: tuple[str, ...] = ()  # names of the images whose pods tolerate no taint; `*` = all
    files: tuple[Mapping[str, Any], ...] = ()  # upstream files with objects, such as custom resource definitions
    chart: Mapping[str, Any] = field(default_factory=dict)  # values for upstream's chart, if `files` has one
    patches: tuple[Mapping[str, Any], ...] = ()  # for upstream's objects
    host: Mapping[str, Any] = field(default_factory=dict)  # packages and services on every node
    ready: tuple[Mapping[str, str], ...] = ()  # what must work besides its workloads
    values: Mapping[str, Any] = field(default_factory=dict)  # JSON Schema

    def release(self, kubernetes: str, installed: str = "") -> Release | None:
        """Choose the addon's release for a Kubernetes version, or return None if all releases are known to fail there.

        The installed release is preferred, then the newest release that supports the version, then the newest untested release.
        """
        usable = self.usable_releases(kubernetes)
        if not usable:
            return None
        best = next((release for release in usable if release.supports(kubernetes)), usable[0])
        current = self.exactly(installed)
        if current is None or current.refusal(kubernetes):
            return best
        # Releases without a common minor cannot be upgraded beforehand, so they follow Kubernetes.
        follows = _parse_minor_version(best.kubernetes[0]) > _parse_minor_version(current.kubernetes[1])
        return best if follows else current

    def choose_release_for_spec(self, addon_spec: AddonSpec, kubernetes: str) -> Release | None:
        """Return the release for an entry of the spec. A version that the user wrote is never replaced."""
        if addon_spec.version_is_kept or not addon_spec.version:
            return self.release(kubernetes, addon_spec.version)
        exact = self.exactly(addon_spec.version)
        return exact if exact and not exact.refusal(kubernetes) else None

    def usable_releases(self, kubernetes: str) -> list[Release]:
        """Return the releases that are not known to fail on a Kubernetes version, newest first."""
        return [release for release in self.releases if not release.refusal(kubernetes)]

    def refusals(self, kubernetes: str) -> str:
        """Return the reasons why the unusable releases fail on this Kubernetes version."""
        failing = [release for release in self.releases if release.refusal(kubernetes)]
        return "; ".join(f"{release.version} {release.refusal(kubernetes)}" for release in failing)

    def untested_warning(self, release: Release, kubernetes: str) -> str:
        """Return the warning for a usable release on a Kubernetes version above its range, or ""."""
        if release.supports(kubernetes):
            return ""
        minor = ".".join(map(str, _parse_minor_version(kubernetes)))
        return f"{self.name} {release.version} is untested on Kubernetes {minor}: it supports up to {release.kubernetes[1]}"

    def exactly(self, version: str) -> Release | None:
        """Return the release of that version, with or without `v`: a listed one, or any patch of a listed minor."""
        number = version.lstrip("v")
        listed = next((each for each in self.releases if each.version.lstrip("v") == number), None)
        has_upstream = any("version" not in each for each in (*self.images, *self.files))
        if listed or not has_upstream or not _PATCH.fullmatch(number):
            return listed
        line = [each for each in self.releases if parse_version_numbers(each.version)[:2] == parse_version_numbers(number)[:2]]
        if not line:
            return None
        nearest = next((each for each in line if parse_version_numbers(each.version) < parse_version_numbers(number)), line[-1])
        return replace(nearest, version=f"v{number}" if nearest.version.startswith("v") else number, listed_as=nearest.version)

    def newest(self, kubernetes: str, installed: str) -> Release | None:
        """Return the release to upgrade to. An installed patch that is ahead of the catalogue stays."""
        best, current = self.release(kubernetes), self.exactly(installed)
        is_ahead = (
            best
            and current
            and current.listed_as == best.version
            and parse_version_numbers(installed) > parse_version_numbers(best.version)
        )
        return current if is_ahead else best

    def check_upgrade_path(self, release: Release, installed: str) -> None:
        """Raise UsageError if `installed` cannot be upgraded to `release` in one step.

        Some releases can only be reached from their predecessor.
        """
        if release.oldest and installed and parse_version_numbers(installed) < parse_version_numbers(release.oldest):
            raise UsageError(
                "addons/too-far",
                f"{self.name} {installed} cannot be upgraded to {release.version} in one step",
                detail=f"{release.version} needs at least {release.oldest}",
                hint=f"sloth addons upgrade {self.name} --to {release.oldest}",
            )

    def is_included_in(self, spec: ClusterSpec) -> bool:
        """Return whether the cluster's distribution installs this addon itself."""
        if service := registry.managed(spec.kubernetes.distribution):
            return self.name in service.included
        return any(is_enabled(component, spec) for component in self.list_bundled_components(spec.kubernetes.distribution))

    def list_bundled_components(self, distribution: str) -> list[Component]:
        """Return the components of `distribution` that replace this addon, in any version of the distribution."""
        if distribution in self.included:
            return [Component(self.included[distribution], self.name, self.provides)]
        return [component for component in BUNDLED.get(distribution, ()) if component.addon == self.name]

    def secrets(self) -> frozenset[str]:
        """Return the names of the values that are references to secrets."""
        return frozenset(name for name, value in self.values.get("properties", {}).items() if value.get("secret"))

    def defaults(self) -> dict[str, Any]:
        return {name: value["default"] for name, value in self.values.get("properties", {}).items() if "default" in value}

    def needs(self, release: Release) -> list[Need]:
        """Return the images and files that `release` needs, with every method to obtain each."""
        return [
            *(self._build_image_need(image, release) for image in self.images),
            *(_build_file_need(file, release) for file in self.files),
        ]

    def _build_image_need(self, image: Mapping[str, Any], release: Release) -> Need:
        version, built = release.version, release.built_as or release.version
        if release.listed_as and "version" not in image:  # the recipe would build the listed patch under this one's name
            recipe = ("source", "sourceVersion", *(("conda", "packages") if "conda" in image else ()))
            image = {key: value for key, value in image.items() if key not in recipe}
        return Need(
            name=image["name"],
            version=image.get("version", version),
            kind="image",
            ref=image["ref"],
            path=image.get("path", ""),
            link=image.get("link", ""),
            source=_resolve_source_path(image["source"], built) if "source" in image else "",
            source_version=image.get("sourceVersion", release.built_as if "source" in image else ""),
            package=image.get("package", ""),
            tags=image.get("tags", ""),
            packages=tuple(image.get("packages", ())),
            conda=(image["conda"]["package"], image["conda"]["sha256"]) if "conda" in image else (),
            architectures=tuple(image.get("architectures", ())),
            earlier=tuple(image.get("earlier", ())),
            ldflags=image.get("ldflags", "").replace("{version}", built),
        )

    def probe(self, given: Mapping[str, str]) -> Mapping[str, Any]:
        """Return an entry of `ready`. If the entry is a dry run, load its object from the named file."""
        if "dryRun" not in given:
            return given
        import yaml

        return {"dryRun": yaml.safe_load((self.folder / given["dryRun"]).read_text(encoding="utf-8"))}

    def manifests(self) -> Iterator[tuple[str, str]]:
        """Yield the name and text of each manifest file, in order."""
        for path in sorted((self.folder / "manifests").glob("*.yaml")):
            yield f"{self.folder.name}/manifests/{path.name}", path.read_text(encoding="utf-8")


def _build_file_need(file: Mapping[str, Any], release: Release) -> Need:
    """Return the Need for an upstream file.

    A file without a URL fails only when it must be downloaded, so that the cluster can still use a mirror or be deleted.
    """
    version, url = file.get("version", release.version), file.get("url", "")
    if release.listed_as and not isinstance(url, str) and version not in url:  # a chart with numbers of its own
        version = release.listed_as
    return Need(
        name=file["name"],
        version=version,
        kind="file",
        url=url if isinstance(url, str) else url.get(version, ""),
        members=tuple(file.get("members", ())),
        sha256=file.get("sha256", {}).get(version, ""),
        revision=file.get("revision", 0),
        module=file.get("module", ""),
        roles=(),
    )


def _resolve_source_path(name: str, version: str) -> str:
    return str(get_go_sources_directory() / name.replace("{version}", version))


def get_go_sources_directory() -> Path:
    """Return the directory with the Go modules of all addons."""
    return registry.addons_folder() / SOURCE


@cache
def load_addon(name: str) -> Addon:
    """Load an addon of the catalogue. Raises UsageError for an unknown name."""
    return read_addon_definition(registry.addon(name))


@cache
def read_template(name: str) -> Addon:
    """Read one of `TEMPLATES`. Templates are not among the catalogue's addon names, which a spec cannot give to a chart."""
    return read_addon_definition(registry.addons_folder() / name, "template.yaml")


def load_addon_for_spec(addon_spec: AddonSpec) -> Addon:
    """Return the addon definition for an entry in the spec. An external addon has only a name and a version."""
    if not addon_spec.external:
        return load_addon(addon_spec.name)
    if addon_spec.use:
        template = read_template(addon_spec.use)
        release = Release(version=addon_spec.version or _get_template_version(template, addon_spec), kubernetes=("1.0", "1.999"))
        return replace(template, name=addon_spec.name, namespace=addon_spec.namespace, releases=(release,))
    release = Release(version=addon_spec.version or addon_spec.ref or UNVERSIONED, kubernetes=("1.0", "1.999"))
    found = Addon(name=addon_spec.name, summary="From the spec", folder=Path(), stage="apps", releases=(release,))
    return replace(found, stage="network", provides=(CNI,)) if addon_spec.name == CNI else found


def get_addon_namespace(addon_spec: AddonSpec) -> str:
    """Return the namespace of an entry's pods."""
    return (addon_spec.namespace or "default") if addon_spec.external else load_addon_for_spec(addon_spec).namespace


def _get_template_version(template: Addon, addon_spec: AddonSpec) -> str:
    """Return a database's version, or the tag of an application's image, or else the start of its digest."""
    values = {**template.defaults(), **addon_spec.values}
    return str(values.get("version") or parse_image_version(values["image"]))


def parse_image_version(image: str) -> str:
    name, _, digest = image.rpartition("/")[2].partition("@sha256:")
    return name.partition(":")[2] or digest[:12] or "latest"


def with_template_defaults(addon_spec: AddonSpec) -> AddonSpec:
    """Fill in `use` and `namespace` of an entry that uses a template.

    An entry without a source may be named after the template instead of setting `use`.
    """
    if addon_spec.name in TEMPLATES and not addon_spec.external:
        addon_spec = replace(addon_spec, use=addon_spec.name)
    return replace(addon_spec, namespace=addon_spec.namespace or addon_spec.name) if addon_spec.use else addon_spec


def is_in_catalogue(name: str) -> bool:
    return name in registry.names("addons")


def is_catalogue_chart(name: str) -> bool:
    """Return whether this is an addon of the catalogue that renders upstream's chart."""
    return is_in_catalogue(name) and bool(load_addon(name).chart)


def has_pods(name: str) -> bool:
    """Return whether the addon always has pods. An external addon may be only settings, and snapshots need only a CronJob."""
    return is_in_catalogue(name) and bool(load_addon(name).images) and "snapshots" not in load_addon(name).provides


def catalogue() -> list[Addon]:
    """Return all addons, in the order in which they would be installed."""
    return sorted(map(load_addon, registry.names("addons")), key=lambda each: (STAGES.index(each.stage), each.name))


def read_addon_definition(folder: Path, file: str = "addon.yaml") -> Addon:
    """Read an addon's definition from `folder`. The definition must match the schema."""
    import yaml

    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    given: dict[str, Any] = yaml.load((folder / file).read_text(encoding="utf-8"), Loader=loader)  # noqa: S506  a safe one
    return Addon(
        folder=folder,
        releases=tuple(map(_read_release, given.pop("versions"))),
        **{name: _list_to_tuple(value) for name, value in given.items()},
    )


def _read_release(given: Mapping[str, Any]) -> Release:
    broken = given.get("broken", {})
    return Release(
        version=given["version"],
        kubernetes=tuple(given["kubernetes"]),
        oldest=given.get("from", ""),
        built_as=given.get("builtAs", ""),
        broken_since=broken.get("since", ""),
        broken_reason=broken.get("reason", ""),
    )


def _list_to_tuple(value: Any) -> Any:
    return tuple(value) if isinstance(value, Sequence) and not isinstance(value, str) else value


def _parse_minor_version(kubernetes: str) -> tuple[int, ...]:
    return parse_version_numbers(kubernetes)[:2]
