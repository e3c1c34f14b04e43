"""Kubernetes versions: possible upgrades, and the allowed skew.

Source of the rules: Kubernetes documentation, "Version Skew Policy" (control planes differ by one minor at most, a kubelet is
never newer than an API server and at most three minors older, kube-proxy likewise) and kubernetes/kubernetes,
cmd/kubeadm/app/phases/upgrade/policy.go (kubeadm goes up one minor at a time, never down).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

Components = Mapping[str, str]  # name -> version
RUNTIMES = ("containerd", "runc")  # components that get security fixes between upgrades

KUBELET_SKEW = 3  # minors that a kubelet may be older than an API server
# `v1.36.3`, and what distributions add to it: `v1.36.3+k3s1`, `v1.36.3+rke2r1`
_VERSION = re.compile(r"v?(\d+)\.(\d+)\.(\d+)(?:\+[a-z0-9]*?(\d+))?\Z")


def parse_version(version: str) -> tuple[int, int, int, int]:
    """Parse a version into major, minor, patch and the distribution's number after `+`. Raises ValueError if it is not exact."""
    found = _VERSION.match(version)
    if not found:
        raise ValueError(f"{version!r} is not an exact version")
    major, minor, patch, own = found.groups()
    return int(major), int(minor), int(patch), int(own or 0)


def parse_version_numbers(version: str) -> tuple[int, ...]:
    """Return the numbers in any version, for comparisons: `(3, 6, 8, 0)` for `3.6.8-0`."""
    return tuple(int(number) for number in re.findall(r"\d{1,18}", version))  # int() refuses endless digits


def is_minor_version(asked: str) -> bool:
    """Whether a requested version is a minor (`1.36`), not an exact one."""
    return asked.count(".") == 1


def is_component_version(value: object) -> bool:
    """Whether a value from a file or program is a version, and so safe in URLs, paths and scripts."""
    return isinstance(value, str) and bool(re.fullmatch(r"v?\d{1,4}(\.\d{1,4}){1,2}(-[a-z0-9.]{1,20})?", value, re.ASCII))


def nearest_release(version: str, listed: Iterable[str]) -> str:
    """Return the newest listed release up to `version`, from the same minor if that is listed, or else the oldest candidate."""
    ordered = sort_newest_first(listed)
    candidates = [release for release in ordered if minor(release) == minor(version)] or ordered
    return next((release for release in candidates if parse_version(release) <= parse_version(version)), candidates[-1])


def minor(version: str) -> tuple[int, int]:
    """Return the major and minor number of a version: `(1, 36)` for `v1.36.3`. Raises ValueError."""
    return parse_version(version)[:2]


def format_minor_version(version: str) -> str:
    """Return the minor version as text: `1.36` for `v1.36.3`. Raises ValueError."""
    return "{}.{}".format(*minor(version))


def matches_requested_version(asked: str, version: str) -> bool:
    """Whether a requested version, a minor (`1.36`) or an exact one (with or without `v`), matches this exact version."""
    wanted = "v" + asked.removeprefix("v")
    return version == wanted or version.startswith((f"{wanted}.", f"{wanted}+"))


def sort_newest_first(versions: Iterable[str]) -> list[str]:
    """Sort versions newest first, without duplicates. Raises ValueError."""
    return sorted(set(versions), key=parse_version, reverse=True)


def list_upgrade_targets(running: str, known: Iterable[str]) -> list[str]:
    """Return the known versions that one upgrade can reach, newest first: later patches, and releases of the next minor."""
    return [version for version in sort_newest_first(known) if version != running and not check_upgrade_step(running, version)]


def check_upgrade_step(running: str, target: str) -> str:
    """Return the reason why `running` cannot be upgraded to `target` in one step, or "" if it can."""
    now, then = parse_version(running), parse_version(target)
    if then < now:
        return f"{target} is older than {running}, which the cluster runs: downgrades are not possible"
    if then[0] != now[0] or then[1] > now[1] + 1:
        return f"{target} skips a minor version: {running} can only be upgraded to {now[0]}.{now[1]} or {now[0]}.{now[1] + 1}"
    return ""


def list_skew_problems(servers: Iterable[str], kubelets: Iterable[str], target: str) -> list[str]:
    """Return a message for each running API server or kubelet version that is incompatible with `target`.

    `servers` and `kubelets` are their current exact versions. Empty if an upgrade to `target` may start.
    """
    found = []
    for server in sort_newest_first(servers):
        if abs(minor(target)[1] - minor(server)[1]) > 1:
            found.append(f"an API server runs {server}, which is too old for {target}: one minor version older is allowed")
    for kubelet in sort_newest_first(kubelets):
        if minor(target)[1] - minor(kubelet)[1] > KUBELET_SKEW:
            found.append(
                f"a kubelet runs {kubelet}, which is too old for {target}: {KUBELET_SKEW} minor versions older are allowed"
            )
        if parse_version(kubelet) > parse_version(target):
            found.append(f"a kubelet runs {kubelet}, which is newer than {target}")
    return found


def choose_join_version(role: str, servers: Sequence[str]) -> str:
    """The version for a new node while control planes differ: the newest for a control plane, the oldest for a worker.

    A control-plane node uses the cluster's stored configuration, which is that of the newest version; a worker's kubelet must not
    be newer than any API server. Raises ValueError without any server.
    """
    ordered = sort_newest_first(servers)
    if not ordered:
        raise ValueError("no control plane runs")
    return ordered[0] if role == "control-plane" else ordered[-1]


def list_later_patches(current: str, offered: Iterable[str]) -> list[str]:
    """List the final releases of a component's minor that follow `current`, newest first."""
    pattern = re.escape(current.rpartition(".")[0]) + r"\.[0-9]{1,6}"
    later = {
        each for each in offered if re.fullmatch(pattern, each) and parse_version_numbers(each) > parse_version_numbers(current)
    }
    return sorted(later, key=parse_version_numbers, reverse=True)
