"""Health rules for hosts: disks, clocks, versions and kernel settings.

To add a check, write a rule and add the rule to `rules.RULES`. If the rule needs output from the nodes, add the command to
`PROBE`, and add a healthy node's output to `EXAMPLE`. The fake nodes of all tests respond with `EXAMPLE`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from math import ceil
from statistics import median

from sloth.health.finding_constructors import UP, critical, healthy, unknown, warning
from sloth.health.nodes import read_kube_nodes
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.host_files_and_commands_spec import is_setup_unfinished
from sloth.model.host_requirements import EVICTION_PERCENT, LARGE_DISK, MIN_FREE_DISK, SPARE_DISK

_MARGINS = {"disk": 10, "inodes": 5}  # percent between the warning and the eviction
CLOCK_WARNING = 5.0  # seconds; less cannot be told from a slow answer
CLOCK_CRITICAL = 30.0
# Prints `disk.MOUNT=SIZE FREE` (MiB) and `inodes.MOUNT=ALL FREE` for each file system that holds something of the cluster,
# and for a separate /boot `boot_space=FREE KERNEL INITRAMFS` (KiB) with the largest of each.
# `evictionHard.SIGNAL` and `evictionSoft.SIGNAL` come from the kubelet's file, because the spec may not have been applied yet.
PROBE = r"""set -- / /var
for path in /var/lib/*containerd /var/lib/etcd /var/lib/kubelet /var/lib/rancher /opt/local-path-provisioner \
  /var/lib/rancher/*/agent/containerd /var/lib/rancher/*/server/db/etcd /var/lib/rancher/*/storage \
  /var/openebs/local /var/lib/longhorn; do
  [ ! -d "$path" ] || set -- "$@" "$path"
done
df -Pk "$@" 2>/dev/null | {
  read -r _
  while read -r _ size _ free _ mount; do echo "disk.$mount=$((size / 1024)) $((free / 1024))"; done
} | sort -u
df -Pi "$@" 2>/dev/null | { read -r _; while read -r _ all _ free _ mount; do echo "inodes.$mount=$all $free"; done; } | sort -u
cat /etc/sloth/kubelet.d/10-sloth.conf /var/lib/rancher/*/agent/etc/kubelet.conf.d/10-sloth.conf 2>/dev/null |
  awk '{ gsub(/[:"\047]/, "") } /^[^ ]/ { field = $1 } /^ / && field ~ /^eviction(Hard|Soft)$/ { print field "." $1 "=" $2 }'
if mountpoint -q /boot; then
  largest() { { echo 0; du -k "$@" 2>/dev/null; } | cut -f1 | sort -n | tail -n 1; }
  echo "boot_space=$(df -Pk /boot | awk 'NR == 2 {print $4}') $(largest /boot/vmlinu[xz]-*) $(largest /boot/initrd.img-*)"
fi
"""
EXAMPLE = {"disk./": "100000 90000", "inodes./": "100000 90000"}
EXAMPLE |= {"evictionHard.nodefs.available": "5%", "evictionHard.imagefs.available": "5%"}


def check_disks(view: View) -> Iterator[Finding]:
    """Check the free space and inodes of all file systems that the cluster uses."""
    for name in view.names:
        if not view.answered(name):
            yield unknown("disk", name, "not read: the node is unreachable", f"sloth ssh {name}")
            continue
        shares = [] if name in view.unevicting else _check_eviction_margin(view, name, "disk", "space")
        found = [
            *_check_var_space(view, name),
            *shares,
            *_check_eviction_margin(view, name, "inodes", "inodes"),
            *_check_boot_space(view, name),
        ]
        free = view.fact(name).get("disk_free")
        if not free.isdigit():
            found.append(unknown("disk", name, "cannot read the free space of /var", f"sloth ssh {name} -- df -h"))
        yield from found or [healthy("disk", name, f"{int(free) // 1024} GiB free on /var")]


def _check_var_space(view: View, name: str) -> Iterator[Finding]:
    free = view.fact(name).get("disk_free")
    if free.isdigit() and int(free) < MIN_FREE_DISK:
        hint = f"sloth ssh {name} -- du -xhd2 /var"
        report = critical if int(free) < SPARE_DISK else warning
        yield report("disk", name, f"only {free} MiB free on /var", hint, code="disk-full")


def _check_boot_space(view: View, name: str) -> Iterator[Finding]:
    numbers = view.fact(name).get("boot_space").split()
    if not numbers:  # it is part of /
        return
    if len(numbers) != 3 or not all(map(str.isdecimal, numbers)):
        yield unknown("disk", name, "cannot read the free space of /boot", f"sloth ssh {name} -- df -h /boot")
        return
    free, kernel, initramfs = map(int, numbers)
    if free < kernel + initramfs:
        text = f"only {free // 1024} MiB free on /boot; another kernel needs {ceil((kernel + initramfs) / 1024)} MiB"
        yield warning("disk", name, text, f"sloth ssh {name} -- apt-get autoremove", code="boot-full")


def _check_eviction_margin(view: View, name: str, kind: str, word: str) -> Iterator[Finding]:
    from sloth.analytics.eviction_and_etcd_thresholds import (
        find_eviction_reserve,
        list_eviction_signals,
        list_eviction_thresholds,
    )  # it imports sloth.kube, which is slow

    fact, unit = view.fact(name), 2**20 if kind == "disk" else 1
    kubelet = {field: fact.below(f"{field}.") for field in ("evictionHard", "evictionSoft")}
    thresholds = list_eviction_thresholds(kubelet, fact.get("kube.version") or view.version)
    watched = [fact.get(f"fs.{role}").partition(" ")[2] or "/" for role in ("nodefs", "imagefs")]
    hint = f"sloth ssh {name} -- {'df -h' if kind == 'disk' else 'df -i'}"
    for key, value in sorted(fact.values.items()):
        numbers = value.split()
        if not key.startswith(f"{kind}.") or len(numbers) != 2 or not all(map(str.isdigit, numbers)) or numbers[0] == "0":
            continue
        (total, free), mount = map(int, numbers), key.removeprefix(f"{kind}.")
        percent = (min(total, LARGE_DISK) if kind == "disk" else total) / 100
        eviction = find_eviction_reserve(total * unit, list_eviction_signals(kind, mount, *watched), thresholds) / unit
        lowest = eviction or EVICTION_PERCENT * percent
        if free < lowest + _MARGINS[kind] * percent:
            text = f"{100 * free // total} % of the {word} of {mount} {'is' if word == 'space' else 'are'} free"
            if kind == "disk":
                text += f" ({free / 1024:.1f} GiB)" + (f"; pods are evicted below {eviction / 1024:.1f} GiB" if eviction else "")
            yield (critical if free <= lowest else warning)("disk", name, text, hint, code=f"{kind}-full")


def check_clocks(view: View) -> Iterator[Finding]:
    """Compare the nodes' clocks with each other and with this machine's. Certificates, leases and logs depend on them."""
    offsets = view.clock_offsets
    middle = median(offsets.values()) if offsets else 0.0
    for name in view.names:
        if name not in offsets:
            yield unknown("clock", name, "cannot read its clock", f"sloth ssh {name} -- date")
            continue
        skew = offsets[name] - middle
        text = f"its clock is {abs(skew):.0f} s {'ahead of' if skew > 0 else 'behind'} the other nodes'"
        hint = f"sloth ssh {name} -- timedatectl set-ntp true"
        if abs(skew) > CLOCK_CRITICAL:
            yield critical("clock", name, text, hint, code="clock-skew")
        elif abs(skew) > CLOCK_WARNING:
            yield warning("clock", name, text, hint, code="clock-skew")
        else:
            yield healthy("clock", name, f"within {CLOCK_WARNING:.0f} s of the other nodes")
    if abs(middle) > CLOCK_CRITICAL:
        text = f"this machine's clock is {abs(middle):.0f} s {'behind' if middle > 0 else 'ahead of'} the nodes'"
        yield warning("clock", "this machine", text, "timedatectl set-ntp true", code="clock-skew")


def check_versions(view: View) -> Iterator[Finding]:
    """Compare running versions with the spec."""
    seen = read_kube_nodes(view)
    for name in view.names:
        have = seen[name].version if name in seen else view.fact(name).get("kube.version")
        if not have:
            yield unknown("versions", name, "cannot read its Kubernetes version", f"sloth ssh {name}")
        elif _normalize_version(have) != _normalize_version(view.version):
            yield warning(
                "versions", name, f"it runs {have}; the spec has {view.version}", "sloth upgrade plan", code="version-differs"
            )
        else:
            yield healthy("versions", name, have)


def _normalize_version(version: str) -> str:
    """Reduce a version to its numbers: `1.36.3` for both `v1.36.3+k3s1` and `1.36.3`."""
    found = re.search(r"\d+\.\d+\.\d+", version)
    return found[0] if found else version


def check_host_settings(view: View) -> Iterator[Finding]:
    """Report host settings that differ from sloth's setup: swap, kernel modules, sysctls and firewall rules."""
    for name in view.names:
        fact = view.fact(name)
        if is_setup_unfinished(fact):
            yield warning("host", name, "its host set-up failed or was interrupted", UP, code="host-setting")
        if device := fact.get("drift.swap"):
            yield warning(
                "host", name, f"swap is on ({device}), but its kubelet is set up to run without", UP, code="host-setting"
            )
        if module := fact.get("drift.module"):
            yield critical("host", name, f"the kernel module {module} is not loaded, so Services fail", UP, code="host-setting")
        for key, text in fact.below("drift.sysctl.").items():
            value, wanted, *files = text.split()
            cause = f", as set in {', '.join(files)}" if files else ""
            yield critical("host", name, f"{key} is {value}{cause}; Kubernetes needs {wanted}", UP, code="host-setting")
        if fact.get("filter") == "lost":
            yield critical("host", name, "sloth-cloud-filter has stopped, or its rules are gone", UP, code="host-setting")
        if lost := fact.get("drift.rules"):
            what = ", ".join(lost.split())
            yield critical(
                "host", name, f"the pods' rules for {what} are gone, as after a reload of its firewall", UP, code="host-setting"
            )
