"""Toy hosts with packages to update, and the flow for the kill harness.

A host refuses (exit 9) an installation or reboot unless it is drained, and while another control-plane node is away.
"""

import re
import shutil

import pytest

from sloth import registry
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.operations.nodes.update.actions import update_nodes
from sloth.operations.nodes.update.options_and_node_selection import Request
from tests.unit.commands.member_flow import EtcdWorld
from tests.unit.commands.restore_flow import Saving
from tests.unit.commands.toy_upgrade import KUBE, UpgradeWorld
from tests.unit.commands.toy_upgrade import _change as change
from tests.unit.commands.world import lost


def _list(host, _match):
    state = "unfinished" if host.facts.get("in_dpkg") else host.facts.get("apt", "read")
    packages = "" if host.facts.get("updated") else "openssl"
    return f"updates.reboot={host.facts.get('reboot', '')}\nupdates.packages={packages}\nupdates.state={state}"


def _may_stop(host):
    away = [name for name, other in host.others().items() if name.startswith("cp-") and other.facts.get("by")]
    return host.facts.get("drained") and away in ([], [host.name])


class UpdateWorld(UpgradeWorld, EtcdWorld):
    """Every node has one update, which needs a reboot unless the host is `gentle`."""

    def write(self, **counts):
        super().write(**counts, version="1.36")
        self.spec.write_text(
            self.spec.read_text().replace("role: worker,", 'role: worker, disruption: {maxUnavailable: "100%"},')
        )

    def install(self, monkeypatch):
        super().install(monkeypatch)
        toy = Saving()
        monkeypatch.setattr(registry, "distribution", lambda name: toy)
        return self

    def host(self, name):
        host = super().host(name)
        if not hasattr(host, "has_apt"):
            host.has_apt = True
            override(host, r"command timeout .*updates\.state.*", _list)
            override(host, r"# What the scripts .*--download-only.*|sleep 2 && systemctl .*", lambda *_: None)
            override(host, r"# What the scripts .*systemd-run .*", self._install)
            override(host, r"systemd-run .* systemctl reboot", self._reboot)
            override(host, rf'\[ "\$\({KUBE} get nodes .*', lambda *_: None)
        return host

    def cordon(self, host, name, cordoned, held):
        change(host.others()[name], cordoned=cordoned, by=held)

    def having(self, fact):
        return sorted(name for name, host in self.living().items() if host.facts.get(fact))

    def _install(self, host, _match):
        if not _may_stop(host):
            return 9
        if not host.facts.get("updated"):
            change(host, in_dpkg=True)
            self.tick(f"{host.name}: in dpkg")
            if host.facts.get("faulty"):
                return 100
            change(host, in_dpkg=False, updated=True, reboot="" if host.facts.get("gentle") else "a kernel was installed")
        return None

    def _reboot(self, host, _match):
        if not _may_stop(host) or host.facts.get("in_dpkg"):
            return 9
        change(host, boots=host.facts.get("boots", 0) + 1, reboot="")
        return None


def override(host, pattern, handler):
    host.handlers.insert(0, (re.compile(pattern, re.DOTALL), handler))


def create(directory, *, control, workers):
    with pytest.MonkeyPatch.context() as patch:
        world = UpdateWorld(directory, control=control, workers=workers).install(patch)
        bring_up(world.options, yes=True)
    return world


class UpdateFlow:
    """What the harness asks for. The user has cordoned work-2 of the `template`."""

    def __init__(self, template, directory, tick):
        if not (directory / "sloth.yaml").exists():
            shutil.copytree(template, directory, dirs_exist_ok=True)
        self.world = UpdateWorld(directory, tick).install(pytest.MonkeyPatch())
        self.changed = []

    def run(self):
        self.changed = update_nodes(self.world.options, Request(accept_outage=True), yes=True).data["changed"]

    def changes(self):
        return len(self.changed)

    def snapshot(self):
        return self.world.snapshot()

    def problems(self, then):
        found = lost(then, self.snapshot())
        if self.world.state.load().update:
            found.append("the record has an unfinished update")
        if self.world.having("cordoned") != ["work-2"]:
            found.append(f"cordoned: {self.world.having('cordoned')}")
        for name, host in self.world.living().items():
            counts = {fact: host.facts.get(fact) for fact in ("updated", "boots", "drains")}
            if set(counts.values()) != {1}:
                found.append(f"{name}: {counts}")
        return found
