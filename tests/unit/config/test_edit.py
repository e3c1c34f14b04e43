"""Changing a spec file: only what was asked for changes, or nothing at all."""

import errno
import os

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sloth.cluster.write_spec_and_read_drafts import write_spec_files
from sloth.config.edit_spec_file import edit_pool_nodes
from sloth.config.enable_and_disable_addons import enable_addons
from sloth.config.load import load
from sloth.config.set_spec_values_by_path import edit_values
from sloth.errors import ConfigError, UsageError

COVERS = ("sloth/cluster/write_spec_and_read_drafts.py",)

HEAD = "apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {name: demo}\nspec:\n  pools:\n"
BLOCK = f"""{HEAD}    # the control plane
    - name: cp   # three of them
      role: control-plane
      count: 3  # odd
    - role: worker
      name: work
      labels: {{tier: web}}   # nothing else
    - {{name: batch, role: worker, count: 2}}
    - {{role: worker, name: spare}}
"""
HOSTS = f"""{HEAD}    - {{name: cp, role: control-plane, count: 1}}
    - name: metal
      role: worker
      provider: ssh
      hosts:
        - name: rack1
          address: 203.0.113.10
          # a note on rack1
        - {{name: rack2, address: 203.0.113.11}}
        # the last one
        - address: 203.0.113.12
          name: rack3
      labels: {{tier: db}}
"""


@pytest.fixture
def spec(tmp_path):
    def write(text, name="sloth.yaml"):
        path = tmp_path / name
        path.write_bytes(text if isinstance(text, bytes) else text.encode())
        return path

    return write


def new_text(change, path):
    return change.texts[str(path)].decode()


def test_a_written_count_is_replaced_where_it_stands(spec):
    path = spec(BLOCK)
    change = edit_pool_nodes(load([path]), {"cp": 5, "batch": 12})
    assert new_text(change, path) == BLOCK.replace("count: 3", "count: 5").replace("count: 2", "count: 12")
    assert change.notes[0] == f"{path}:9: count of pool cp: 3 → 5"
    assert change.loaded.spec.pool("batch").count == 12


def test_a_missing_count_follows_the_last_key_of_the_pool(spec):
    path = spec(BLOCK)
    change = edit_pool_nodes(load([path]), {"work": 4, "spare": 2})
    text = new_text(change, path)
    assert "      name: work\n      labels: {tier: web}   # nothing else\n      count: 4\n" in text
    assert "- {role: worker, name: spare, count: 2}" in text
    first = spec(HEAD + "    - {name: cp, role: control-plane}\n    - name: work\n      role: worker\n")
    assert "      role: worker\n      count: 2\n" in new_text(edit_pool_nodes(load([first]), {"work": 2}), first)


@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize(("mark", "encoding"), [("", "utf-8"), *(("\ufeff", x) for x in ("utf-8", "utf-16-le", "utf-16-be"))])
def test_every_edit_keeps_the_encoding_the_line_endings_and_the_comments(spec, mark, encoding, newline):
    def encode(text):
        return f"{mark}# für 店 🦥\n{text}".replace("\n", newline).encode(encoding)

    path = spec(encode(BLOCK))
    loaded, wanted = load([path]), {str(path): encode(BLOCK.replace("nothing else\n", "nothing else\n      count: 4\n"))}
    assert edit_pool_nodes(loaded, {"work": 4}).texts == edit_values(loaded, {"pools.work.count": 4}).texts == wanted
    assert enable_addons(loaded, ["kured"], {}).texts == {str(path): encode(f"{BLOCK}  addons:\n  - kured\n")}
    assert edit_pool_nodes(load([spec(encode(HOSTS))]), {}, [("metal", "rack2")]).texts == {
        str(path): encode(HOSTS.replace("        - {name: rack2, address: 203.0.113.11}\n", ""))
    }


def test_a_pool_whose_name_looks_like_a_date_is_found(spec):
    path = spec(BLOCK.replace("batch", "2024-01-01"))
    assert edit_pool_nodes(load([path]), {"2024-01-01": 7}).loaded.spec.pool("2024-01-01").count == 7


def test_the_overlay_that_wrote_the_count_is_the_one_that_changes(spec):
    base, over = spec(BLOCK), spec("spec:\n  pools:\n    - {name: batch, count: 7}\n", "prod.yaml")
    change = edit_pool_nodes(load([base, over]), {"batch": 8})
    assert set(change.texts) == {str(over)}
    assert "count: 8" in new_text(change, over)


def test_hosts_are_taken_out_with_their_lines(spec):
    path = spec(HOSTS)
    change = edit_pool_nodes(load([path]), {}, [("metal", "rack1"), ("metal", "rack3")])
    text = new_text(change, path)
    assert [host.name for host in change.loaded.spec.pool("metal").hosts] == ["rack2"]
    assert "name: rack1" not in text and "203.0.113.10" not in text
    assert "# the last one" in text
    assert "      labels: {tier: db}\n" in text


def test_a_counted_list_of_hosts_is_counted_again(spec):
    path = spec(HOSTS.replace("      hosts:", "      count: 3\n      hosts:"))
    change = edit_pool_nodes(load([path]), {}, [("metal", "rack2")])
    assert "count: 2" in new_text(change, path)


def test_what_would_change_more_is_refused_with_what_to_write(spec):
    shared = spec(HEAD + "    - {name: cp, role: control-plane, count: &n 3}\n    - {name: work, role: worker, count: *n}\n")
    with pytest.raises(ConfigError) as caught:
        edit_pool_nodes(load([shared]), {"cp": 5})
    assert caught.value.code == "config/not-editable"
    assert caught.value.hint == "write count: 5 in pool cp by hand, then `sloth up`"
    assert "alias" in caught.value.detail
    assert new_text(edit_pool_nodes(load([shared]), {"work": 5}), shared) == shared.read_text().replace("*n", "5")


def test_a_host_is_taken_out_of_a_list_on_one_line(spec):
    one_line = HEAD + (
        "    - {name: cp, role: control-plane}\n"
        "    - {name: metal, role: worker, provider: ssh, "
        "hosts: [{name: a, address: 203.0.113.1}, {name: b, address: 203.0.113.2}]}\n"
    )
    path = spec(one_line)
    assert new_text(edit_pool_nodes(load([path]), {}, [("metal", "a")]), path) == one_line.replace(
        "{name: a, address: 203.0.113.1}, ", ""
    )


def test_what_would_not_be_a_cluster_is_refused(spec):
    with pytest.raises(ConfigError) as caught:
        edit_pool_nodes(load([spec(BLOCK)]), {"cp": 4})
    assert caught.value.code == "config/control-plane-count"


def test_standard_input_cannot_be_changed(spec):
    from dataclasses import replace

    loaded = replace(load([spec(BLOCK)]), files=("-",))
    with pytest.raises(UsageError) as caught:
        edit_pool_nodes(loaded, {"work": 2})
    assert caught.value.code == "usage/spec-from-stdin"


@settings(max_examples=60, deadline=None)
@given(
    counts=st.fixed_dictionaries(
        {}, optional={"cp": st.sampled_from([1, 3, 5, 7]), "work": st.integers(0, 99), "batch": st.integers(0, 99)}
    )
)
def test_any_counts_come_out_as_asked_and_comments_survive(tmp_path_factory, counts):
    path = tmp_path_factory.mktemp("spec") / "sloth.yaml"
    path.write_text(BLOCK)
    change = edit_pool_nodes(load([path]), counts)
    after = change.loaded.spec
    assert {pool.name: pool.count for pool in after.pools} == {"cp": 3, "work": 1, "batch": 2, "spare": 1, **counts}
    text = change.texts.get(str(path), BLOCK.encode()).decode()
    assert [line.partition("#")[2] for line in text.splitlines() if "#" in line] == [
        line.partition("#")[2] for line in BLOCK.splitlines() if "#" in line
    ]


def test_writing_back_keeps_the_mode_and_the_link_and_refuses_a_race(tmp_path, spec):
    path = spec(BLOCK, "real.yaml")
    path.chmod(0o640)
    link = tmp_path / "sloth.yaml"
    link.symlink_to(path)
    change = edit_pool_nodes(load([link]), {"work": 2})
    write_spec_files(change.texts, change.before)
    assert link.is_symlink()
    assert path.read_bytes() == change.texts[str(link)]
    assert path.stat().st_mode & 0o777 == 0o640
    with pytest.raises(ConfigError) as caught:
        write_spec_files(change.texts, change.before)
    assert caught.value.code == "config/changed-meanwhile"
    assert sorted(each.name for each in tmp_path.iterdir()) == ["real.yaml", "sloth.yaml"]


def test_a_spec_that_is_a_mount_point_is_overwritten(tmp_path, spec, monkeypatch):
    path = spec(BLOCK)
    change = edit_pool_nodes(load([path]), {"work": 2})

    def busy(*_):
        raise OSError(errno.EBUSY, "Device or resource busy")

    monkeypatch.setattr(os, "replace", busy)
    write_spec_files(change.texts, change.before)
    assert (path.read_bytes(), os.listdir(tmp_path)) == (change.texts[str(path)], ["sloth.yaml"])


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may give files away")
@pytest.mark.parametrize(("may_chown", "may_write", "owner"), [(True, True, 1234), (False, True, 1234), (False, False, 0)])
def test_a_spec_keeps_its_owner_unless_it_can_only_be_replaced(spec, monkeypatch, may_chown, may_write, owner):
    path = spec(BLOCK)
    path.chmod(0o664)
    os.chown(path, 1234, 2345)
    change = edit_pool_nodes(load([path]), {"work": 2})

    def refuse(*_):
        raise PermissionError(errno.EPERM, "Operation not permitted")

    monkeypatch.setattr(os, "fchown", os.fchown if may_chown else refuse)
    monkeypatch.setattr(os, "access", lambda *_: may_write)
    write_spec_files(change.texts, change.before)
    assert (path.read_bytes(), path.stat().st_uid, path.stat().st_mode & 0o777) == (change.texts[str(path)], owner, 0o664)


def test_a_folder_that_takes_no_file_is_told(tmp_path, spec, monkeypatch):
    change = edit_pool_nodes(load([spec(BLOCK)]), {"work": 2})

    def full(_path, _data):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("sloth.cluster.write_spec_and_read_drafts.rewrite_file", full)
    with pytest.raises(ConfigError) as caught:
        write_spec_files(change.texts, change.before)
    assert caught.value.code == "config/unwritable"
    assert (tmp_path / "sloth.yaml").read_text() == BLOCK
