"""Merging into a kubeconfig: what is ours is replaced, everything else stays."""

import errno
import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from sloth.errors import StateError
from sloth.kube.kubeconfig import load
from sloth.runtime.kubeconfig_merge import choose_target_file, merge_into, merge_kubeconfig
from sloth.runtime.kubeconfig_remove import clear_merge_history, list_merged_files, remember_merged_file, remove_cluster

COVERS = ("sloth/runtime/kubeconfig_merge.py", "sloth/runtime/kubeconfig_remove.py")


def config(name, server="https://192.0.2.1:6443"):
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {"server": server}}],
        "users": [{"name": f"{name}-admin", "user": {"client-key-data": "a2V5"}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": f"{name}-admin"}}],
        "current-context": name,
    }


def test_a_new_file_in_a_new_folder_is_private(tmp_path):
    path = tmp_path / "new" / "config"
    merge_into(path, config("demo"))
    assert yaml.safe_load(path.read_text()) == config("demo")
    assert path.stat().st_mode & 0o777 == 0o600
    assert path.parent.stat().st_mode & 0o777 == 0o700


def test_others_stay_and_ours_is_replaced(tmp_path):
    path = tmp_path / "config"
    have = {**config("theirs"), "preferences": {"colors": True}}
    path.write_text(yaml.safe_dump(have))
    path.chmod(0o644)
    merge_into(path, config("demo", "https://old:1"))
    merge_into(path, config("demo", "https://new:2"))
    got = yaml.safe_load(path.read_text())
    assert [entry["name"] for entry in got["contexts"]] == ["theirs", "demo"]
    assert got["clusters"][0] == have["clusters"][0]
    assert got["clusters"][1]["cluster"]["server"] == "https://new:2"
    assert got["preferences"] == {"colors": True}
    assert got["current-context"] == "demo"
    assert path.stat().st_mode & 0o777 == 0o644
    assert os.listdir(tmp_path) == ["config"]


@pytest.mark.parametrize("text", ["", "# nothing yet\n", "apiVersion: v1\nkind: Config\nclusters: null\nusers: []\n"])
def test_an_empty_file_is_filled(tmp_path, text):
    path = tmp_path / "config"
    path.write_text(text)
    merge_into(path, config("demo"))
    assert yaml.safe_load(path.read_text())["contexts"] == config("demo")["contexts"]


@pytest.mark.parametrize(
    "text",
    [
        "just text", "- a\n- b\n", "kind: Pod\n", "clusters: {}x\n", "clusters: 3\n", "users: [a, b]\n", "a: [", "\x00",
        "clusters: {a: b}\n",
    ],
)  # fmt: skip
def test_what_is_no_kubeconfig_is_left_alone(tmp_path, text):
    path = tmp_path / "config"
    path.write_text(text)
    with pytest.raises(StateError) as caught:
        merge_into(path, config("demo"))
    assert caught.value.code == "kubeconfig/not-a-kubeconfig"
    assert path.read_text() == text
    assert os.listdir(tmp_path) == ["config"]


def test_bytes_that_are_no_text_and_a_folder_are_no_kubeconfig(tmp_path):
    path = tmp_path / "config"
    path.write_bytes(b"\xff\xfe\x00")
    (tmp_path / "folder").mkdir()
    for which in (path, tmp_path / "folder"):
        with pytest.raises(StateError, match="is not a valid kubeconfig"):
            merge_into(which, config("demo"))


def test_a_link_stays_a_link(tmp_path):
    real = tmp_path / "real" / "config"
    real.parent.mkdir()
    real.write_text("")
    link = tmp_path / "link"
    link.symlink_to(real)
    merge_into(link, config("demo"))
    assert link.is_symlink()
    assert yaml.safe_load(real.read_text())["current-context"] == "demo"
    assert os.listdir(real.parent) == ["config"]


def test_a_link_to_nothing_yet_is_followed(tmp_path):
    link = tmp_path / "link"
    link.symlink_to(tmp_path / "later")
    merge_into(link, config("demo"))
    assert yaml.safe_load((tmp_path / "later").read_text())["current-context"] == "demo"


@pytest.mark.parametrize("call", ["fsync", "replace"])
def test_a_full_disk_leaves_the_old_file_and_no_key_beside_it(tmp_path, monkeypatch, call):
    path = tmp_path / "config"
    path.write_text(yaml.safe_dump(config("theirs")))
    before = path.read_bytes()

    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, call, full)
    with pytest.raises(StateError) as caught:
        merge_into(path, config("demo"))
    assert caught.value.code == "kubeconfig/not-written"
    assert path.read_bytes() == before
    assert os.listdir(tmp_path) == ["config"]


def test_new_entries_go_where_kubectl_puts_them(tmp_path, monkeypatch):
    """client-go, PathOptions.GetDefaultFilename: the first file that exists, else the last one."""
    monkeypatch.setenv("KUBECONFIG", f":{tmp_path / 'a'}:{tmp_path / 'b'}")
    assert choose_target_file() == tmp_path / "b"
    (tmp_path / "a").touch()
    assert choose_target_file() == tmp_path / "a"
    (tmp_path / "a").rename(tmp_path / "b")
    assert choose_target_file() == tmp_path / "b"
    monkeypatch.setenv("KUBECONFIG", "")
    monkeypatch.setenv("HOME", str(tmp_path))
    assert choose_target_file() == tmp_path / ".kube" / "config"


def test_an_entry_is_changed_in_the_file_that_has_it(tmp_path, monkeypatch):
    first, second = tmp_path / "first", tmp_path / "second"
    first.touch(0o600)
    first.write_text("# mine\ncurrent-context: x\n")
    merge_into(second, config("demo", "https://old:1"))
    monkeypatch.setenv("KUBECONFIG", f"{first}:{second}")
    assert merge_kubeconfig(yaml.safe_dump(config("demo", "https://new:2"))) == (first, [])
    assert first.read_text().startswith("# mine\ncurrent-context: demo\n")
    assert load(env={"KUBECONFIG": f"{first}:{second}"}).connection().server == "https://new:2"
    assert yaml.safe_load(second.read_text()) == config("demo", "https://new:2")


TYPED = {  # each as somebody may have typed it; `kubectl config view` takes them all
    "comments": """# ask before you touch prod
apiVersion: v1
clusters:
    # behind the VPN
    - cluster: {server: "https://127.0.0.1:7443",   insecure-skip-tls-verify: true}
      name:   prod    # do not delete
    - name: 'dev'
      cluster:
          server:\thttps://127.0.0.1:6443
contexts:
- context: &both
    cluster: prod
    user: prod
  name: prod
- {name: other, context: *both}
users:
- name: prod
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1beta1
      args: [--account, "098765432109",
             --mode, 'on']
      command: ./plugin
current-context: "prod"   # mine
# the end
""",
    "json": """{
\t"kind": "Config",
\t"clusters": [{"name": "a", "cluster": {"server": "https://a"}}],
\t"contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
\t"users": [{"name": "a", "user": {"token": "1e3"}}],
\t"current-context": "a"
}
""",
    "lines": """clusters:
-
  name: a
  cluster:
    server: https://a
    certificate-authority-data: |
      QUFB
      QUFB
contexts:
-   # why
  name: a
  context: {cluster: a, user: a,}
users: [{name: a, user: {}}, ]
current-context: a
---
another: [document
""",
    "entries that say nothing": """users:
-
clusters:
- name: a
  cluster: {server: "https://a"}
-
contexts:
-
current-context: a
""",
    "no end of line": """%YAML 1.1
---
current-context: '😀'
users:
- name: a
clusters:
- name: a
contexts:
- name: a""",
}
MARKS = ["utf-8", "utf-8-sig", "utf-16"]


@pytest.mark.parametrize("encoding", MARKS)
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize("name", TYPED)
def test_what_was_merged_can_be_taken_out_again_and_all_else_is_as_it_was_typed(tmp_path, monkeypatch, name, newline, encoding):
    path = tmp_path / "config"
    monkeypatch.setenv("KUBECONFIG", str(path))
    monkeypatch.setenv("HOME", str(tmp_path))
    typed = TYPED[name].replace("\n", newline)
    path.write_bytes(typed.encode(encoding))
    new = yaml.safe_dump(config("demo"))
    merge_kubeconfig(new)
    merged = path.read_bytes()
    assert load(path).connection().server == "https://192.0.2.1:6443"
    merge_kubeconfig(new)
    assert path.read_bytes() == merged
    assert remove_cluster(new) == [f"removed demo from {path}"]
    kept = [line for line in typed.split(newline) if "current-context" not in line]
    assert [line for line in path.read_bytes().decode(encoding).split(newline) if "current-context" not in line] == kept
    assert remove_cluster(new) == []


def test_a_file_in_json_stays_json(tmp_path):
    path = tmp_path / "config"
    path.write_text(TYPED["json"])
    merge_into(path, config("demo"))
    assert json.loads(path.read_text())["contexts"][1] == config("demo")["contexts"][0]


def test_fields_that_the_user_added_stay_and_other_ways_to_log_in_go(tmp_path):
    path = tmp_path / "config"
    merge_into(path, config("demo"))
    text = path.read_text().replace("    client-key-data: a2V5\n", "    as: jane  # on purpose\n    token: old\n")
    text = text.replace("    server: ", "    proxy-url: http://127.0.0.1:1\n    certificate-authority: /old\n    server: ")
    path.write_text(text.replace("    user: demo-admin\n", "    user: demo-admin\n    namespace: web\n"))
    merge_into(path, config("demo", "https://new:2"))
    said = yaml.safe_load(path.read_text())
    assert said["users"][0]["user"] == {"as": "jane", "client-key-data": "a2V5"}
    assert said["clusters"][0]["cluster"] == {"proxy-url": "http://127.0.0.1:1", "server": "https://new:2"}
    assert said["contexts"][0]["context"]["namespace"] == "web"
    assert "# on purpose" in path.read_text()


def test_an_entry_that_stands_for_others_is_not_torn_out(tmp_path):
    path = tmp_path / "config"
    text = "clusters:\n- {name: demo, cluster: &c {server: https://a}}\n- {name: b, cluster: *c}\n"
    path.write_text(text)
    with pytest.raises(StateError) as caught:
        merge_into(path, config("demo"))
    assert caught.value.code == "kubeconfig/shared"
    assert path.read_text() == text
    path.write_text("clusters:\n- {name: b, cluster: &c {server: https://a}}\n- {name: demo, cluster: *c}\n")
    merge_into(path, config("demo"))
    assert [x["cluster"]["server"] for x in yaml.safe_load(path.read_text())["clusters"]] == [
        "https://a",
        "https://192.0.2.1:6443",
    ]


def test_of_merges_at_the_same_time_none_is_lost(tmp_path):
    path = tmp_path / "config"
    names = [f"c{at}" for at in range(12)]
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda name: merge_into(path, config(name)), names))
    assert sorted(x["name"] for x in yaml.safe_load(path.read_text())["contexts"]) == sorted(names)


def test_the_lock_of_kubectl_is_respected_and_one_that_was_left_is_told(tmp_path, monkeypatch):
    monkeypatch.setattr("sloth.kube.kubeconfig_write._LOCK_TIMEOUT", 0.1)
    path, lock = tmp_path / "config", tmp_path / "config.lock"
    path.touch(0o600)
    path.write_text("# mine\n")
    lock.touch()
    with pytest.raises(StateError) as caught:
        merge_into(path, config("demo"))
    assert (caught.value.code, path.read_text()) == ("kubeconfig/locked", "# mine\n")
    assert str(lock) in caught.value.detail
    monkeypatch.undo()
    os.utime(lock, (0, 0))
    [note] = merge_into(path, config("demo"))
    assert str(lock) in note and "taken away" in note
    assert os.listdir(tmp_path) == ["config"]


def test_a_key_that_others_can_read_is_told(tmp_path):
    path = tmp_path / "my config"
    path.touch(0o640)
    path.chmod(0o640)
    [note] = merge_into(path, config("demo"))
    assert note.endswith(f"chmod 600 '{path}'")
    assert path.stat().st_mode & 0o777 == 0o640


def test_a_file_that_may_not_be_written_is_not_replaced_either(tmp_path, monkeypatch):
    """`chmod 400 ~/.kube/config` keeps kubectl out, too, which writes into the file."""
    path = tmp_path / "config"
    path.write_text("# mine\n")
    monkeypatch.setattr(os, "access", lambda file, mode: not mode & os.W_OK)  # root may write everything
    with pytest.raises(StateError) as caught:
        merge_into(path, config("demo"))
    assert (caught.value.code, path.read_text()) == ("kubeconfig/not-written", "# mine\n")
    assert os.listdir(tmp_path) == ["config"]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may give files away")
def test_the_owner_stays(tmp_path):
    path = tmp_path / "config"
    path.touch(0o600)
    os.chown(path, 1234, 2345)
    merge_into(path, config("demo"))
    assert (path.stat().st_uid, path.stat().st_gid) == (1234, 2345)


def test_a_file_that_is_a_mount_is_written_in_its_place(tmp_path, monkeypatch):
    """As ~/.kube/config is in many containers: rename(2) answers EBUSY."""
    path = tmp_path / "config"
    path.touch(0o600)

    def mounted(*_):
        raise OSError(errno.EBUSY, "Device or resource busy")

    monkeypatch.setattr(os, "replace", mounted)
    inode = path.stat().st_ino
    merge_into(path, config("demo"))
    assert yaml.safe_load(path.read_text()) == config("demo")
    assert path.stat().st_ino == inode
    assert os.listdir(tmp_path) == ["config"]


def test_a_context_that_was_renamed_goes_and_one_of_another_user_is_told(tmp_path, monkeypatch):
    path = tmp_path / "config"
    monkeypatch.setenv("KUBECONFIG", str(path))
    monkeypatch.setenv("HOME", str(tmp_path))
    merge_into(path, config("demo"))
    text = path.read_text().replace(
        "contexts:\n- name: demo", "contexts:\n- {name: ci, context: {cluster: demo, user: ci}}\n- name: prod"
    )
    path.write_text(text.replace("current-context: demo", "current-context: prod"))
    told = remove_cluster(yaml.safe_dump(config("demo")))
    assert told[1] == f"the cluster of context ci no longer exists: kubectl --kubeconfig {path} config delete-context ci"
    said = yaml.safe_load(path.read_text())
    assert ([x["name"] for x in said["contexts"]], said["clusters"], said["current-context"]) == (["ci"], None, "")


def test_another_cluster_of_that_name_stays(tmp_path, monkeypatch):
    path = tmp_path / "config"
    monkeypatch.setenv("KUBECONFIG", str(path))
    monkeypatch.setenv("HOME", str(tmp_path))
    merge_into(path, config("demo", "https://another:1"))
    before = path.read_text()
    assert remove_cluster(yaml.safe_dump(config("demo"))) == []
    assert path.read_text() == before


def test_files_that_it_was_merged_into_are_remembered(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    apart, folder = tmp_path / "apart", tmp_path / "clusters" / "demo"
    merge_into(apart, config("demo"))
    remember_merged_file(folder, apart)
    remember_merged_file(folder, apart)
    assert list_merged_files(folder) == [apart]
    assert remove_cluster(yaml.safe_dump(config("demo")), list_merged_files(folder)) == [f"removed demo from {apart}"]
    clear_merge_history(folder)
    assert list_merged_files(folder) == []
