"""Nodes that come or go cost only the files of their own pairs, and the result is that of comparing every file."""

import copy
import re
import subprocess
from dataclasses import replace
from importlib.resources import files
from pathlib import Path
from unittest import mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sloth.mesh import render_wireguard_config
from sloth.mesh.incremental_peer_changes import build_inputs_fact, group_outdated_nodes, read_view_digest
from sloth.mesh.interface_name_and_paths import Layout
from sloth.mesh.render_wireguard_config import MeshView, files_digest, peer_files
from sloth.mesh.wireguard_setup_steps import (
    MAX_SEPARATE_PEER_FILES,
    UNCHANGED,
    edit_peers,
    parse_peers,
    read_peer_digests,
    update_peer_files,
)
from sloth.model.secret import Secret
from sloth.phases.mesh.configure import Mesh, build_mesh_view
from tests.unit.phases.driving import Driver, cluster, node
from tests.unit.phases.test_mesh import Host

COVERS = (
    "sloth/mesh/incremental_peer_changes.py",
    "sloth/mesh/interface_name_and_paths.py",
    "sloth/mesh/wireguard_setup_steps.py",
    "sloth/phases/mesh/configure.py",
)


class NotingHost(Host):
    """Reports its inputs while its files are those that it noted them for, as templates/mesh/sloth-mesh does."""

    noted = ""

    def digest(self):
        return files_digest(self.settings, self.peers or {})

    def facts(self):
        return super().facts(**({"mesh.inputs": self.inputs} if self.noted == self.digest() else {}))

    def do(self, step):
        if step.title == "apply the peers":
            self.noted = self.digest()
        if step.title == "list peers" and self.digest() in step.run:
            asked = step.run.partition(UNCHANGED)[2].partition(" else ")[0]
            lines = [line for line in super().do(step).splitlines() if "*" in asked or line.split()[1] in asked]
            return "\n".join([UNCHANGED, *lines])
        return super().do(step)


class Site:
    def __init__(self, nodes):
        self.hosts = {}
        self.driver = Driver(record=cluster(nodes).record)
        self.up(nodes)

    def up(self, nodes, meanwhile=lambda: None, away=()):
        """Run the phase, check every file, and return how many the phase has rendered."""
        self.hosts = {each.name: self.hosts.get(each.name) or NotingHost(each.name) for each in nodes}
        facts = {name: host.facts() for name, host in self.hosts.items()}
        meanwhile()
        self.driver = Driver(record=self.driver.record, answer=lambda name, step: self.hosts[name].do(step))
        start = cluster(nodes, self.driver.record, facts).with_silent(dict.fromkeys(away, TimeoutError()))
        with mock.patch.object(
            render_wireguard_config, "_render_peer_file", wraps=render_wireguard_config._render_peer_file
        ) as render:
            view = build_mesh_view(self.driver.follow(Mesh().run(start)))
        assert all(self.hosts[each.name].peers == peer_files(each, view) for each in nodes if each.name not in away)
        self.driver.record = self.driver.record.with_nodes({name: {"joined": True} for name in self.hosts})
        return render.call_count


def numbered(count):
    return [node(f"n-{number}", number) for number in range(1, count + 1)]


SAMPLES = 8  # files for each node, in digests and in the comparison of one whole node


@pytest.mark.parametrize(
    ("new", "gone"),
    [
        (1, 0),
        (MAX_SEPARATE_PEER_FILES + 1, 0),
        (0, 1),
        (0, MAX_SEPARATE_PEER_FILES + 1),
        (1, 1),
        (MAX_SEPARATE_PEER_FILES, MAX_SEPARATE_PEER_FILES),
    ],
)
def test_only_new_pairs_are_rendered(new, gone):
    site = Site(numbered(50))
    nodes = numbered(50 + new)[gone:]
    assert site.up(nodes) <= (2 * new + SAMPLES) * len(nodes)
    assert len(site.driver.titles("n-50")) == (3 if new or gone > MAX_SEPARATE_PEER_FILES else 2)
    site.up(nodes)
    assert site.driver.trips == []


def test_node_that_was_away_loses_every_peer_that_left_meanwhile():
    site = Site(numbered(50))
    for count in (49, 48):
        assert site.up(numbered(count), away=["n-1", "n-2"]) <= (SAMPLES + 2) * count
        assert site.driver.titles("n-9")[1] == [f"remove peer n-{count + 1}", "apply the peers"]
    assert site.up(numbered(47)) <= (SAMPLES + 6) * 47
    assert site.driver.titles("n-2")[1] == [*(f"remove peer n-{number}" for number in (48, 49, 50)), "apply the peers"]


def test_address_of_a_node_that_is_away_is_corrected_with_a_removal():
    site = Site(numbered(5))
    site.up([*numbered(3), node("n-4", 4, address="198.51.100.200")], away=["n-4"])
    assert "198.51.100.200" in site.hosts["n-3"].peers["n-4"]


def test_notes_of_0_3_0_cost_one_full_comparison():
    site = Site(numbered(50))
    for host in site.hosts.values():
        host.inputs = read_view_digest(host.inputs)
    assert site.up(numbered(50)) <= SAMPLES * 50 and site.driver.trips == []
    site.up(numbered(49))
    assert site.up(numbered(48)) <= SAMPLES * 48


@pytest.mark.parametrize("name", ["n-1", "n-2"])
@pytest.mark.parametrize("edit", [lambda peers: peers.pop("n-4"), lambda peers: peers.update(stranger="text")])
def test_removal_does_not_trust_a_node_that_was_edited_after_the_inspection(name, edit):
    site = Site(numbered(5))
    site.up(numbered(3), meanwhile=lambda: edit(site.hosts[name].peers))
    assert set(site.hosts["n-3"].peers) == {"n-1", "n-2"}


def test_files_in_another_format_are_all_written_again():
    site = Site(numbered(4))
    for host in site.hosts.values():
        host.peers = {name: f"{text}#Old\n" for name, text in host.peers.items()}
        host.noted = host.digest()
    site.up(numbered(3))
    assert "#Old" not in site.hosts["n-3"].peers["n-1"]


def test_interrupted_addition_is_continued_as_cheaply():
    site = Site(numbered(50))
    with mock.patch.object(site.hosts["n-9"], "do", side_effect=TimeoutError), pytest.raises(TimeoutError):
        site.up(numbered(51))
    site.hosts["n-51"].peers = {}  # its set-up has created the folder
    assert site.up(numbered(51)) <= (SAMPLES + 2) * 51


def test_interrupted_removal_is_continued_as_cheaply():
    site = Site(numbered(50))
    with mock.patch.object(site.hosts["n-25"], "do", side_effect=TimeoutError), pytest.raises(TimeoutError):
        site.up(numbered(49))
    assert "n-50" in site.hosts["n-26"].peers and "n-50" not in site.hosts["n-24"].peers
    assert site.up(numbered(49)) <= SAMPLES * 49


def test_node_with_a_new_address_does_not_vouch_for_its_former_view():
    site, moved = Site(numbered(5)), node("n-4", 4, address="198.51.100.200")
    site.up([*numbered(3), moved], away=["n-1", "n-2"])
    site.up([*numbered(3), moved])
    assert "198.51.100.200" in site.hosts["n-2"].peers["n-4"]


def test_file_edited_after_the_inspection_is_corrected():
    site = Site(numbered(3))
    site.up(numbered(4), meanwhile=lambda: site.hosts["n-1"].peers.update({"n-2": "edited"}))
    assert "write /etc/wireguard/sloth/peers.d/n-2.conf" in site.driver.titles("n-1")[1]


NETWORKS = st.sampled_from(["198.51.100.", "192.168.1.", "2001:db8::"])
PLACES = st.dictionaries(st.integers(1, 24), NETWORKS, min_size=1, max_size=12)


@settings(max_examples=40, deadline=None)
@given(old=PLACES, new=PLACES | st.just({}), moves=st.booleans(), gone=st.sets(st.integers(1, 24), max_size=12))
def test_steps_are_those_of_a_full_comparison(old, new, moves, gone):
    """Saved plans hold the titles."""

    def place(places):
        return [node(f"n-{number}", number, address=f"{network}{number}") for number, network in sorted(places.items())]

    quick = Site(place(old))
    full = copy.copy(quick)
    full.hosts = copy.deepcopy(quick.hosts)
    for host in full.hosts.values():
        host.noted = ""
    staying = {number: network for number, network in old.items() if number not in gone} or old
    for site in (quick, full):
        site.up(place(staying | new if moves else new | staying))
    assert all(quick.driver.titles(name) == full.driver.titles(name) for name in full.hosts)


def test_node_that_changes_other_pairs_takes_them_out_of_the_group():
    nodes = [*numbered(3), node("far-1", 3 + (1 << 14), address="198.51.100.9")]  # it would have the port of n-3
    keys = {each.name: "key" for each in nodes}
    view = MeshView(nodes=nodes, keys=keys, seed=Secret("seed-of-the-mesh"), port=51820, mtu=1420, relays=["n-1"])
    notes = {each.name: build_inputs_fact(each, view) for each in nodes}

    def group(gone, **changes):
        later = replace(view, nodes=[each for each in nodes if each.name != gone], **changes)
        return [each.name for found in group_outdated_nodes(later, notes) for each in found.nodes]

    assert group("n-2") == ["n-1", "n-3", "far-1"]
    assert group("n-3") == ["n-1", "n-2"]
    assert group("n-1") == group("n-2", relays=[]) == group("n-2", mtu=1300) == group("n-2", seed=Secret("another seed")) == []
    assert group("n-2", narrow={"far-1|n-3": 1300}) == ["n-1"]
    assert group("n-2", keys=keys | {"n-3": ""}) == group("n-2", rotations={"n-3": 1}) == ["n-1", "far-1"]


@pytest.fixture
def layout(tmp_path):
    (tmp_path / "peers.d").mkdir()
    (tmp_path / "sloth-mesh.env").write_text("own\n")
    for name, text in PEERS.items():
        (tmp_path / f"peers.d/{name}.conf").write_text(text)
    return Layout(interface="sloth0", folder=str(tmp_path))


PEERS = {"a-1": "A\n", "b-1": "B\n"}


def ask(layout, **more):
    out = subprocess.run(["sh", "-c", read_peer_digests(layout, **more).run], text=True, capture_output=True, check=False).stdout
    return out.startswith(UNCHANGED), parse_peers(out)


def test_shell_lists_other_peers_only_if_they_have_changed(layout):
    same = files_digest("own\n", PEERS)
    _, both = ask(layout)
    assert list(both) == list(PEERS)
    assert ask(layout, unless=same) == (True, both)
    assert ask(layout, unless=same, only=[]) == (True, {})
    assert ask(layout, unless=same, only=["b-1"]) == (True, {"b-1": both["b-1"]})
    for other in (files_digest("own\n", {"a-1": "B\n"}), "", "'; echo .*"):
        assert ask(layout, unless=other, only=[]) == (False, both)


def test_text_of_an_interrupted_run_cannot_bring_a_removed_peer_back(layout):
    Path(layout.incoming).write_text("#put b-1\nB\n")
    is_unchanged, have = ask(layout, unless=files_digest("own\n", PEERS), only=[])
    (step,) = update_peer_files({"a-1": "A\n"}, have, layout)
    assert not is_unchanged and (step.path, step.content.reveal()) == (layout.incoming, "#clear\n#put a-1\nA\n")


def test_the_script_takes_in_a_text_that_only_names_what_changes(layout):
    (step,) = edit_peers({"c-1": "C\n"}, ["b-1", *(f"old-{number}" for number in range(MAX_SEPARATE_PEER_FILES))], layout)
    Path(step.path).write_text(step.content.reveal())
    script = files("sloth.templates").joinpath("mesh", "sloth-mesh").read_text()
    function = re.search(r"^take_in\(\) \{.*?^\}", script, re.M | re.S)[0]
    subprocess.run(["sh", "-c", f"dir=$1\n{function}\ntake_in", "sh", layout.folder], check=True)
    assert {path.name: path.read_text() for path in Path(layout.peers).iterdir()} == {"a-1.conf": "A\n", "c-1.conf": "C\n"}
