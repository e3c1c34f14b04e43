"""The question of `down` names the packages that go from existing hosts. A real shell reads their inventories."""

import subprocess
from dataclasses import replace

import pytest

from sloth.cluster import delete_cluster
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import UsageError
from sloth.model.command_preconditions import Command
from sloth.model.node_step_types import Result
from sloth.model.spec import HostSpec
from sloth.node_setup.track_and_undo_host_changes import FOLDER, format_owner_line
from sloth.phases.find_machines import Survey
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import run_context
from tests.unit.commands.world import World

COVERS = ("sloth/cluster/delete_cluster.py", "sloth/phases/hosts/record_changes_for_undo.py")

OURS = "made /etc/sloth\npackage wireguard-tools\nreinstalled haproxy\nstage mesh\n"


def give_inventory(world, name, owner_line):
    folder = world.directory / "inventories" / name
    folder.mkdir(parents=True)
    (folder / "owner").write_text(f"{owner_line}\n")
    (folder / "list").write_text(OURS)
    (folder / "setup").mkdir()
    (folder / "setup" / "packages").write_text("package nfs-common\n")

    def run_shell(_host, match):
        done = subprocess.run(["sh", "-c", match[0].replace(FOLDER, str(folder))], capture_output=True, text=True, check=False)
        return Result(exit=done.returncode, out=done.stdout)

    world.host(name).on(rf".*{FOLDER}/list .*", run_shell)


def test_question_names_the_packages_of_our_hosts(tmp_path, monkeypatch):
    world = World(tmp_path, workers=3).install(monkeypatch)
    bring_up(world.options, yes=True)
    loaded = load(world.options)
    with run_context(world.options, loaded, Command("test")) as context:
        cluster = context.run([Survey()], context.cluster(as_recorded=True))
    for node in cluster.nodes:
        give_inventory(world, node.name, "other work-2 0123" if node.name == "work-2" else format_owner_line(node, cluster))
    world.refused.add("work-3")
    # From here on the toy machines count as existing hosts.
    machines = [replace(machine, existing=True) for machine in world.machines.survey()]
    monkeypatch.setattr(world.machines, "survey", lambda: machines)
    pools = tuple(replace(pool, hosts=(HostSpec(name="1", address="127.0.0.1"),)) for pool in loaded.spec.pools)
    monkeypatch.setattr(delete_cluster, "load_selected_spec", lambda _: replace(loaded, spec=replace(loaded.spec, pools=pools)))

    with pytest.raises(UsageError) as caught:
        delete_cluster.take_down(world.options, yes=False)
    assert caught.value.detail.endswith(
        "in use:\n  cp-1, work-1: haproxy nfs-common wireguard-tools\n  work-3: unknown, no response"
    )
