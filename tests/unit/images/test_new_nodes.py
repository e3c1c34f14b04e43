"""Loaded images are kept on this machine, and reach nodes that join later."""

from dataclasses import replace
from pathlib import Path

import pytest

from sloth.errors import StateError
from sloth.model.loaded_image import KeptImage
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Upload
from sloth.model.phase_and_request_types import Say
from sloth.phases.hosts.copy_images_to_new_nodes import LoadedImages
from sloth.runtime.store_loaded_image_archives import KeptImages
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster

MEMBER, NEW = Facts(values={"kube.state": "joined", "booted": "2026-01-01T00:00:00Z"}), Facts(values={"kube.state": "none"})
BASE = cluster(workers=1)
SERVER, WORKER = BASE.control_plane[0].name, BASE.workers[0].name
GROWING = replace(BASE, facts={**{node.name: MEMBER for node in BASE.nodes}, WORKER: NEW})


def image(name, digest, **fields):
    return KeptImage(**{"name": name, "sha256": digest, "path": f"/{digest}", "archive_names": (name,), **fields})


def join(kept, *, on_members=None, on_worker=(), joined=False):
    """What the new worker gets (paths of uploads, titles of commands), and the warnings."""
    run = LoadedImages(KUBEADM, lambda: kept, joined=joined).run(GROWING)
    answers = dict.fromkeys(next(run).scripts, on_members or {}) | {WORKER: None if on_worker is None else dict(on_worker)}
    scripts = run.send(answers).scripts
    assert scripts.keys() <= {WORKER}
    steps = next(scripts[WORKER]) if scripts else []
    warnings = [order.text for order in run if isinstance(order, Say)]
    return [step.source if isinstance(step, Upload) else step.title for step in steps], warnings


def test_new_node_gets_the_last_image_that_is_for_it():
    others = [image("a", "3", nodes=(SERVER,)), image("b", "4", architectures=("arm64",))]
    assert join([image("a", "1"), image("a", "2", nodes=(WORKER,)), *others]) == (["/2", "import a"], [])


@pytest.mark.parametrize("on_worker", [{"a": "1"}, None])
def test_nothing_is_sent_twice_or_before_containerd_runs(on_worker):
    assert join([image("a", "1")], on_worker=on_worker) == ([], [])


def test_removed_image_of_a_shared_archive_stays_removed():
    assert join([image("a", "1", archive_names=("a", "b"))])[0] == ["/1", "import a, b", "remove b"]


@pytest.mark.parametrize("kept", [[], [image("a", "1")]])
def test_image_from_another_machine_is_named_and_no_older_build_is_sent(kept):
    steps, [warning] = join(kept, on_members={"a": "2"}, joined=True)
    assert steps == [] and warning.endswith("sloth images load a") and WORKER in warning


@pytest.mark.parametrize(("facts", "kept"), [(MEMBER, [image("a", "1")]), (NEW, [])])
def test_no_round_trip_without_new_nodes_or_in_a_new_cluster(facts, kept):
    same = replace(BASE, facts={node.name: facts for node in BASE.nodes})
    assert list(LoadedImages(KUBEADM, lambda: kept, joined=True).run(same)) == []


def test_archives_are_kept_until_replaced_or_removed(tmp_path):
    def archives():
        return sorted(path.name for path in tmp_path.rglob("*.tar"))

    source = tmp_path / "source"
    source.write_text("layers")
    kept = KeptImages(tmp_path, "demo")
    for name, digest, nodes in (("a", "1", ()), ("a", "2", ()), ("a", "3", ("work-1",)), ("b", "4", ())):
        kept.add([image(name, digest, path=str(source), nodes=nodes)])
    assert archives() == ["2.tar", "3.tar", "4.tar"]
    kept.remove("a", ["work-1"])
    kept.remove("b", [])
    [left] = kept.read()
    assert archives() == ["2.tar"] and Path(left.path).read_text() == "layers"

    Path(left.path).with_name("index.json").write_text("[1]")
    with pytest.raises(StateError) as caught:
        kept.read()
    assert caught.value.code == "images/index"


def test_an_archive_without_its_parents_layers_goes_with_the_parent(tmp_path):
    (source := tmp_path / "source").write_text("layers")
    kept = KeptImages(tmp_path, "demo")
    kept.add([image(name, name, path=str(source), parent=parent) for name, parent in (("a", ""), ("b", "a"), ("c", "b"))])
    assert [each.name for each in kept.read()] == ["a", "b", "c"]
    kept.remove("a", [])
    assert kept.read() == []


@pytest.mark.parametrize("facts", [MEMBER, NEW])
def test_recorded_image_that_no_node_has_is_named_with_its_command(facts):
    record = BASE.record.with_loaded_images(["gone", "there", "localhost/sloth/shop:1"])
    known = replace(BASE, record=record, facts={node.name: facts for node in BASE.nodes})
    run = LoadedImages(KUBEADM, list, joined=True).run(known)
    first = run.send({name: {"there": "1"} for name in next(run).scripts})
    warnings = [order.text for order in (first, *run) if isinstance(order, Say)]
    assert [text.rpartition(": ")[2] for text in warnings] == ["sloth images load gone", "sloth micro deploy"]
