"""Write the records of clusters that differ from the sample cluster. Like make.py, this runs in the release's checkout."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from sloth.cluster.up_action import bring_up
from sloth.model.originals import Originals, with_originals
from sloth.model.record import DeployedImage, FailedDeploy, Record
from sloth.operations.nodes.update.request import Request
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.errors import SlothError
from sloth.model.secret import Secret
from sloth.operations.nodes.update.actions import update_nodes
from sloth.operations.upgrade.etcd_plan import CLEARED
from tests.unit.commands import toy_update
from tests.unit.commands.upgrade_flow import UpgradeFlow, world_at_old
from tests.unit.commands.world import World

HOSTS = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  providers:
    ssh: {user: admin, bastion: {address: 198.51.100.7}}
  pools:
    - {name: cp, role: control-plane, provider: ssh, hosts: [{name: one, address: 192.0.2.1}]}
    - {name: rack, role: worker, provider: ssh, hosts: [{name: two, address: 192.0.2.2, user: root, port: 2222}]}
"""
LOGINS = {"cp-one": {"user": "admin"}, "rack-two": {"user": "root", "port": 2222}}


class KilledError(BaseException):
    """Ends a run as a kill does: sloth handles it nowhere."""


def existing_hosts(folder: Path, patch: pytest.MonkeyPatch) -> World:
    """Run `up` on toy machines that present themselves as the provider `ssh` presents hosts."""
    (folder / "sloth.yaml").write_text(HOSTS)
    schema = registry.provider("ssh").options_schema()
    world = World(folder).install(patch)
    patch.setattr(registry.provider("ssh"), "options_schema", lambda: schema)
    describe = world.machines._machine
    patch.setattr(world.machines, "_machine", lambda name: replace(describe(name), existing=True, **LOGINS[name]))
    bring_up(world.options, yes=True)
    return world


def halted_update(folder: Path, patch: pytest.MonkeyPatch) -> World:
    """Run `nodes update` until it halts at its first worker."""
    world = toy_update.create(folder, control=1, workers=2).install(patch)
    toy_update.change(world.host("work-1"), faulty=True)
    with contextlib.suppress(SlothError):
        update_nodes(world.options, Request(role="worker", batch="1"), yes=True)
    return world


def killed_upgrade(folder: Path, patch: pytest.MonkeyPatch) -> World:
    """Run `upgrade apply` until it has drained a node. Toys have no components and no etcd, so those fields are set here."""

    def kill(what: str) -> None:
        if "drained" in what:
            raise KilledError

    world = world_at_old(folder, patch, kill, control=1, workers=1)
    with contextlib.suppress(KilledError):
        UpgradeFlow(world).run()
    record = world.state.load()
    target = record.upgrade["to"]
    record = replace(record, upgrade={**record.upgrade, CLEARED: target})
    world.state.save(record.with_components(target, {"etcd": "3.6.16-0", "pause": "3.10.1"}))
    return world


def killed_replacement(folder: Path, patch: pytest.MonkeyPatch) -> World:
    """Apply an edit of the spec. Then run `nodes replace` until it has deleted the first of two machines."""

    def kill(what: str) -> None:
        if what.endswith("deleted work-1"):
            raise KilledError

    world = World(folder, kill, workers=1).install(patch)
    bring_up(world.options, yes=True)
    world.write(control=1, workers=2)
    bring_up(world.options, yes=True)
    with contextlib.suppress(KilledError):
        CliRunner().invoke(app, ["nodes", "replace", "work-1", "work-2", "--yes"])
    return world


def other_fields(folder: Path, patch: pytest.MonkeyPatch) -> World:
    """Set the fields that only clouds, autoscaled pools, host set-up, maintenance, deploys and older clusters bring about."""
    world = World(folder, workers=1).install(patch)
    bring_up(world.options, yes=True)
    record: Record = with_originals(
        world.state.load(), "hcloud", Originals.of(["work-1"], [("hcloud:index/server:Server", "42")])
    )
    record = replace(record, predates_id=True, host_values={"0123456789abcdef": Secret("sample-agent-token")})
    record = replace(record, round_key=Secret("sample-round-key"), round_public_key="ssh-ed25519 sample")
    record = record.with_node("cp-1", round_host_key="ssh-ed25519 sample-host", round_version="0.4.0")
    record = record.with_node("cp-1", ssh_sources={"hcloud": "192.0.2.1/32"})
    record = record.with_deploy("shop", DeployedImage(image="shop:2", written="shop:1"))
    failure = FailedDeploy(version="3", at=1797612896, summary="it is not ready", down_seconds=40, is_still_down=True)
    record = replace(record, failed_deploys={"shop": failure}, evicts_for_memory=True)
    world.state.save(record.with_node("work-1", setup_pending=True))
    return world


CLUSTERS: dict[str, Callable[[Path, pytest.MonkeyPatch], World]] = {
    "existing-hosts": existing_hosts,
    "halted-update": halted_update,
    "killed-upgrade": killed_upgrade,
    "killed-replacement": killed_replacement,
    "other-fields": other_fields,
}
