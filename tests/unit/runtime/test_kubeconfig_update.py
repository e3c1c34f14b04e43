"""When the API moves, sloth's own entries follow it, and nothing else in a kubeconfig changes."""

import os

import pytest
import yaml

from sloth.files.data_and_cache_directories import cluster_dir
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.runtime.kubeconfig_remove import remember_merged_file
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.update_kubeconfig_address import track_api_address, update_kubeconfigs
from tests.unit.runtime.test_kubeconfig_merge import config

COVERS = ("sloth/runtime/update_kubeconfig_address.py", "sloth/runtime/kubeconfig_remove.py")

OLD, NEW = "https://192.0.2.1:6443", "https://192.0.2.2:6443"


def text(server, *, name="demo", authority="b3Vycw==", **more):
    document = config(name, server) | {"current-context": "another"}
    document["clusters"][0]["cluster"] |= {"certificate-authority-data": authority, **more}
    return f"# mine\n{yaml.safe_dump(document)}"


def record(server, **more):
    return Record(cluster="demo", kubeconfig=Secret(text(server, **more), known=False) if server else None)


@pytest.fixture
def options(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(str(tmp_path / name) for name in ("absent", "first", "second")))
    (tmp_path / ".kube").mkdir()
    return Options(state_dir=tmp_path / "data")


def run(options, before, after, **more):
    track_api_address(options, record(before))
    return update_kubeconfigs(options, record(after, **more))


@pytest.mark.parametrize("name", ["first", "second", ".kube/config", "remembered"])
def test_only_the_address_changes_in_any_file_and_through_a_link(options, tmp_path, name):
    real, link = tmp_path / "real", tmp_path / name
    real.write_text(text(OLD))
    link.symlink_to(real)
    remember_merged_file(cluster_dir(data_root(options), "demo"), tmp_path / "remembered")
    update = run(options, OLD, NEW)
    assert (update.former_server, update.updated) == (OLD, [link])
    assert update.needs_merge == (name not in ("first", "second"))
    assert link.is_symlink() and real.read_text() == text(NEW)
    assert not (tmp_path / "absent").exists()
    again = run(options, NEW, NEW)
    assert (again.lines, again.needs_merge) == ([], False)


NOT_OURS = {
    "namesake": text(OLD, authority="dGhlaXJz"),
    "renamed": text(OLD, name="mine"),
    "tunnel": text("https://127.0.0.1:16443"),
    "broken": "a: [",
    "no entry": "clusters: [{name: demo, cluster: 3}]",
}


@pytest.mark.parametrize("case", NOT_OURS)
def test_what_is_not_provably_ours_stays(options, tmp_path, case):
    (tmp_path / "first").write_text(NOT_OURS[case])
    update = run(options, OLD, NEW)
    assert (update.updated, update.needs_merge) == ([], True)
    assert (tmp_path / "first").read_text() == NOT_OURS[case]


def test_a_read_only_file_is_named_and_follows_later(options, tmp_path, monkeypatch):
    path = tmp_path / "first"
    path.write_text(text(OLD))
    with monkeypatch.context() as patch:
        patch.setattr(os, "access", lambda *_: False)  # no mode stops root
        update = run(options, OLD, NEW)
    assert (list(update.failed), update.needs_merge, path.read_text()) == ([path], True, text(OLD))
    assert run(options, NEW, NEW).updated == [path]


@pytest.mark.parametrize("interrupted_at", [OLD, "", NEW])
def test_the_run_that_finishes_tells_of_the_move(options, tmp_path, interrupted_at):
    (tmp_path / "first").write_text(text(OLD))
    track_api_address(options, record(OLD))
    balancer = {"tls-server-name": "kubernetes"}
    assert run(options, interrupted_at, NEW, **balancer).former_server == OLD
    assert yaml.safe_load((tmp_path / "first").read_text()) == yaml.safe_load(text(NEW, **balancer))


def test_the_hint_comes_at_first_after_a_move_and_for_a_new_authority(options, tmp_path):
    track_api_address(options, record(""))
    assert [run(options, OLD, after).needs_merge for after in (OLD, OLD, NEW, NEW)] == [True, False, True, False]
    (tmp_path / "first").write_text(text(NEW, authority="b2xk"))
    assert run(options, NEW, NEW).needs_merge
