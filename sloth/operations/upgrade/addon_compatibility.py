"""Known addons and the Kubernetes versions that each release supports.

Addons are identified by their images. Cilium and Calico list tested versions, cert-manager, Istio and Kyverno supported ones, and
the Cluster Autoscaler needs its own minor version. Other versions may work, but nobody has confirmed it. Sources (read in
November 2026): docs.cilium.io "Kubernetes Compatibility" of v1.18; docs.tigera.io "System requirements" of v3.31 to v3.33;
cert-manager.io "Supported Releases"; istio.io "Supported Releases"; kyverno.io "Compatibility Matrix"; kubernetes/autoscaler,
cluster-autoscaler/README.md "Releases".
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from sloth.addon_manager.definition import is_in_catalogue, load_addon
from sloth.model.finding import Finding
from sloth.model.kubernetes_version_rules import format_minor_version, minor, parse_version_numbers
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_unknown_finding, build_warning

Minor = tuple[int, int]
_TAG = re.compile(r"v?(\d+)\.(\d+)(?=[.+-]|\Z)")
_IMAGE = '{.kind}{" "}{.metadata.namespace}/{.metadata.name}{"\\t"}{.spec.template.spec.containers[*].image}'


@dataclass(frozen=True, kw_only=True)
class Addon:
    """A known addon. `images` holds suffixes of its image repositories.

    `releases` maps each minor version of the addon to the first and last supported Kubernetes minor version.
    """

    name: str
    images: tuple[str, ...]
    releases: Mapping[Minor, tuple[Minor, Minor]]
    page: str  # where its makers say it

    def spans(self) -> Mapping[Minor, tuple[Minor, Minor]]:
        """Return `releases`, plus the releases that sloth itself installs, whose ranges come from `addon.yaml`."""
        own = load_addon(self.name).releases if is_in_catalogue(self.name) else ()
        return {**self.releases, **{minor(each.version): _parse_version_range(*each.kubernetes) for each in own}}


def _parse_version_range(first: str, last: str) -> tuple[Minor, Minor]:
    """Parse the first and last minor version of a range, such as `1.33` and `1.36`."""
    return minor(f"{first}.0"), minor(f"{last}.0")


def _build_release_table(major: int, **spans: tuple[int, int]) -> dict[Minor, tuple[Minor, Minor]]:
    """Build a release table. `_build_release_table(1, r18=(30, 33))` means that release 1.18 supports Kubernetes 1.30 to 1.33."""
    return {(major, int(name[1:])): ((1, first), (1, last)) for name, (first, last) in spans.items()}


KNOWN_ADDONS = (
    Addon(
        name="Cilium",
        images=("cilium/cilium", "mirrored-cilium-cilium"),
        releases=_build_release_table(1, r18=(30, 33)),
        page="https://docs.cilium.io/en/stable/network/kubernetes/compatibility/",
    ),
    Addon(
        name="Calico",
        images=("calico/node", "mirrored-calico-node"),
        releases=_build_release_table(3, r31=(32, 35), r32=(34, 36), r33=(35, 37)),
        page="https://docs.tigera.io/calico/latest/getting-started/kubernetes/requirements",
    ),
    Addon(
        name="cert-manager",
        images=("jetstack/cert-manager-controller",),
        releases=_build_release_table(1, r18=(29, 33), r19=(31, 35)),
        page="https://cert-manager.io/docs/releases/",
    ),
    Addon(
        name="Istio",
        images=("istio/pilot", "istio-release/pilot"),
        releases=_build_release_table(1, r25=(29, 32), r26=(29, 33), r27=(29, 33), r28=(30, 34), r29=(31, 35)),
        page="https://istio.io/latest/docs/releases/supported-releases/",
    ),
    Addon(
        name="Kyverno",
        images=("kyverno/kyverno",),
        releases=_build_release_table(1, r16=(31, 34), r17=(32, 35), r18=(33, 35), r19=(33, 35)),
        page="https://kyverno.io/docs/installation/#compatibility-matrix",
    ),
    Addon(
        name="Cluster Autoscaler",
        images=("autoscaling/cluster-autoscaler",),
        releases=_build_release_table(1, r34=(34, 34), r35=(35, 35), r36=(36, 36), r37=(37, 37)),
        page="https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/README.md",
    ),
)


@dataclass(frozen=True, kw_only=True)
class Running:
    """An installed addon. `release`: its minor version; None if the image's tag does not contain one."""

    addon: Addon
    workload: str  # `Kind namespace/name`
    release: Minor | None


def build_addon_query(kubectl: str) -> str:
    """Return a read-only shell script that lists the workloads that use an image of a known addon."""
    names = "|".join(image for addon in KNOWN_ADDONS for image in addon.images)
    each = f'{{range .items[*]}}{_IMAGE}{{"\\n"}}{{end}}'
    return f"""echo '= addons'
addons=$({kubectl} get deployments,daemonsets,statefulsets -A -o jsonpath='{each}') || exit
printf '%s\\n' "$addons" | grep -E '({names})([:@ ]|$)' || true"""


def parse_running_addons(lines: Iterable[str]) -> tuple[Running, ...]:
    """Parse the output of the addon query. Raises ValueError for an invalid line."""
    found = []
    for line in lines:
        workload, images = line.split("\t")
        found += [
            Running(addon=addon, workload=workload, release=tag)
            for image in images.split()
            for addon, tag in _match_known_addons(image)
        ]
    return tuple(found)


def _match_known_addons(image: str) -> list[tuple[Addon, Minor | None]]:
    path = image.partition("@")[0]
    repository, colon, tag = path.rpartition(":")
    if not colon or "/" in tag:  # no tag: the colon was a registry's port, or there is none
        repository, tag = path, ""
    version = _TAG.match(tag)
    release = (int(version[1]), int(version[2])) if version else None
    return [(addon, release) for addon in KNOWN_ADDONS if any(f"/{repository}".endswith(f"/{name}") for name in addon.images)]


def check_unsupported_addons(installed: Iterable[str], target: str) -> list[Finding]:
    """Return a blocker for each of sloth's addons that has no release for the target version."""
    return [
        build_blocker(
            "addons",
            f"{name} has no release for Kubernetes {format_minor_version(target)}: {load_addon(name).refusals(target)}",
            f"sloth addons show {name}",
        )
        for name in sorted(installed)
        if is_in_catalogue(name) and load_addon(name).release(target) is None
    ]


def check_untested_addons(installed: Mapping[str, str], running: str, target: str) -> list[Finding]:
    """Warn about addons that are untested on the target version.

    An addon that is known to fail blocks the upgrade, if the addon can be upgraded first.
    """
    found = []
    for name in sorted(filter(is_in_catalogue, installed)):
        known = load_addon(name)
        own, after = known.exactly(installed[name]), known.release(target, installed[name])
        if own is None or after is None:
            continue
        usable = [release for release in known.usable_releases(target) if not release.refusal(running)]
        usable.sort(
            key=lambda release: parse_version_numbers(installed[name]) < parse_version_numbers(release.oldest)
        )  # one step away first
        better = next((release for release in usable if own.refusal(target) or release.supports(target)), None)
        hint = f"sloth addons upgrade {name} --to {better.version}" if better else f"sloth addons show {name}"
        if better and own.refusal(target):
            found.append(build_blocker("addons", f"{name} {own.version} {own.refusal(target)}", hint))
        elif not after.supports(target):
            found.append(build_warning("addons", known.untested_warning(after, target), hint))
    return found


def check_running_addons(running: Sequence[Running] | None, target: str) -> list[Finding]:
    """Report the addons that do not list the target version as supported. `running` is None if the addons were not read."""
    if running is None:
        return []
    return [found for each in running if (found := _check_addon_support(each, minor(target)))]


def _check_addon_support(each: Running, target: Minor) -> Finding | None:
    known, hint = each.addon, f"see {each.addon.page}"
    if each.release is None:
        return build_unknown_finding(
            "addons", f"{each.workload} runs {known.name}, but its image does not show the release", hint
        )
    what = f"{each.workload} runs {known.name} {_format_minor(each.release)}"
    releases = known.spans()
    span = releases.get(each.release)
    if span is None and each.release < min(releases):
        oldest = _format_minor(min(releases))
        return build_warning(
            "addons", f"{what}, which is older than {oldest}, the first release with known supported versions", hint
        )
    if span is None:
        return build_unknown_finding("addons", f"{what}: its supported Kubernetes versions are unknown", hint)
    if span[0] <= target <= span[1]:
        return None
    names = _format_minor(span[0]) if span[0] == span[1] else f"{_format_minor(span[0])} to {_format_minor(span[1])}"
    return build_warning(
        "addons", f"{what}, which supports Kubernetes {names}, not {_format_minor(target)}", f"upgrade it first: {hint}"
    )


def _format_minor(version: Minor) -> str:
    return f"{version[0]}.{version[1]}"
