"""With edits that are not applied, a command changes only what its dry run names, and records only what it has applied."""

import os

import pytest

from sloth.addon_manager.installer import Installer
from sloth.errors import KubernetesError
from sloth.model.node_step_types import Put
from tests.degraded_cluster.rows import CHANGING, Row
from tests.degraded_cluster.test_table import prepare
from tests.degraded_cluster.toy import Able

COVERS = (
    "sloth/runtime/applied_spec.py",
    "sloth/runtime/write_spec_from_state.py",
    "sloth/cluster/change/update_spec_file.py",
    "sloth/cluster/change/planning.py",
    "sloth/cluster/open_node_change_context.py",
)

SETTINGS = "/etc/settings"
APPLYING = ("up", "reconcile", "down", "backup restore")  # the first apply the whole file; restores have their own test
WRITING_NODES = ("nodes add", "addons apply", "recover", "upgrade")
ROWS = [
    row
    for row in (*CHANGING, Row("addons apply hello --yes"))
    if not row.line.startswith(APPLYING) and (os.environ.get("SLOTH_ALL_MOMENTS") or row.line.startswith(WRITING_NODES))
]


@pytest.fixture
def world(world, monkeypatch):
    """Like kubeadm's, the toy's preparation writes the spec's settings."""
    real = Able.prepare

    def prepare_with_settings(self, node, cluster):
        settings = [Put(path=SETTINGS, content=repr(cluster.spec.kubernetes.kubelet))]
        is_needed = "maxPods" in settings[0].content or (node.name in world.living() and world.host(node.name).has(SETTINGS))
        return [*real(self, node, cluster), *(settings if is_needed else ())]

    monkeypatch.setattr(Able, "prepare", prepare_with_settings)
    return world


def edit(world):
    world.edit("kubernetes: {", "kubernetes: {kubelet: {config: {maxPods: 200}}, ")
    world.edit("name: hello, values: {text: hello", "name: hello, values: {text: draft")


def fail_up(world):
    def refuse(*_, **__):
        raise KubernetesError("kube/invalid", "the API refuses an object", hint="sloth up")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Installer, "install", refuse)
        assert world.sloth("up --yes").exit_code


def find_edits(world):
    """Map a word of each edit to whether the cluster has it."""
    return {
        "maxPods": any(host.has(SETTINGS) and "maxPods" in host.text(SETTINGS) for host in world.living().values()),
        "hello": any(data and data.get("text") == "draft" for data in world.api.contents().values()),
    }


@pytest.mark.parametrize("has_failed", [False, True], ids=["edited", "after a failed up"])
@pytest.mark.parametrize("row", [row for row in ROWS if "hello" not in row.edit[0]], ids=lambda row: row.line)
def test_command_applies_and_records_no_edit_silently(world, row, has_failed):
    edit(world)
    if has_failed:
        fail_up(world)
    prepare(world, row)
    before = find_edits(world)
    preview = world.sloth("upgrade plan" if row.line.startswith("upgrade") else f"{row.line} --dry-run").output
    world.must(row.line)
    after, recorded = find_edits(world), str(world.state.load().document)
    assert [word for word in after if before[word] > after[word]] == [], "undone"
    assert [word for word in after if before[word] < after[word] and word not in preview] == [], preview
    assert after["hello"] or "draft" not in recorded
    assert after["maxPods"] or "maxPods" not in recorded or "maxPods" in preview


def test_spec_that_up_has_refused_reaches_no_node(world):
    edit(world)
    world.edit("  pools:", "  mesh: {port: 51999}\n  pools:")
    world.off.add("work-1")
    assert "cannot change now" in world.sloth("up --yes").output
    world.bring_back()
    world.must("addons apply --yes")
    assert find_edits(world) == {"maxPods": False, "hello": True}


@pytest.mark.parametrize("line", ["nodes add work --yes", "addons apply --yes"])
def test_edit_that_one_node_has_is_not_applied_and_spreads_only_with_a_warning(world, line):
    edit(world)
    world.must("up --yes --target work-1")
    assert "maxPods" not in str(world.state.load().document)
    assert SETTINGS in world.must("plan --output json").stdout
    assert "maxPods" in world.must(f"{line} --dry-run").output
    assert "maxPods" in world.must(line).output


def test_count_is_applied_with_its_last_target(world):
    before = world.state.load().document
    world.edit("provider: local, count: 2", "provider: local, count: 4")
    world.must("up --yes --target work-4")
    assert world.state.load().document == before
    world.must("up --yes --target work-3")
    assert (world.state.load().document != before, world.state.load().goal) == (True, None)
