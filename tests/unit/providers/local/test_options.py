"""`mounts`, `cpus`, `memory` and `ports` in the spec. tests/lab/test_local_options.py tries them on containers."""

import json

import pytest

from sloth.config.load import load, load_recorded_spec
from sloth.errors import ConfigError
from tests.unit.providers.local.conftest import part


def write(folder, pool=None, ports=()):
    spec = {"providers": {"local": {"ports": list(ports)}}, "pools": [{"name": "cp", "role": "control-plane", **(pool or {})}]}
    path = folder / "sloth.yaml"
    path.write_text(json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "demo"}, "spec": spec}))
    return [path]


def mounts(*node_paths, host_path="src"):
    return {"mounts": [{"hostPath": host_path, "nodePath": path} for path in node_paths]}


@pytest.mark.parametrize(("given", "expected"), [("./a/../src", "project/src"), ("~/src", "home/src"), ("..", "")])
def test_host_path_is_recorded_as_an_absolute_path(tmp_path, monkeypatch, given, expected):
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    (tmp_path / "project").mkdir()
    loaded = load(write(tmp_path / "project", mounts("/src", host_path=given)))
    [mount] = part("mounts").mounts_of(load_recorded_spec(loaded.raw).spec.pools[0].options)
    assert mount.host_path == str(tmp_path / expected)


@pytest.mark.parametrize("path", ["/", "/var", "/opt", "/tmp/src", "/var/lib/etcd", "//etc/", "/src/../run/x", "/home"])
def test_mount_in_a_system_folder_is_refused(tmp_path, path):
    with pytest.raises(ConfigError) as caught:
        load(write(tmp_path, mounts(path)))
    assert caught.value.code == "local/mount-path"


def test_mounts_beside_system_folders_are_accepted(tmp_path):
    paths = ["/etcetera", "/home/me", "/mnt", "/mnt/inner", "/var/www"]
    options = load(write(tmp_path, mounts(*reversed(paths)))).spec.pools[0].options
    assert [mount.node_path for mount in part("mounts").mounts_of(options)] == paths


@pytest.mark.parametrize(
    ("pool", "ports", "code"),
    [
        (mounts("/src", "/src/"), (), "local/mount-path"),
        (mounts("src"), (), "config/format"),
        (mounts("/src", host_path=""), (), "config/format"),
        ({"memory": "512Mi"}, (), "local/memory-limit"),
        ({"memory": "2GB"}, (), "config/format"),
        ({"cpus": 0}, (), "config/range"),
        ({}, [{"hostPort": 0, "nodePort": 80}], "config/range"),
        ({}, [{"hostPort": 80, "nodePort": 80, "listenAddress": "localhost"}], "config/format"),
        ({}, [{"hostPort": 80, "nodePort": 80}, {"hostPort": 80, "nodePort": 443}], "local/ports-option"),
    ],
)
def test_bad_option_is_refused(tmp_path, pool, ports, code):
    with pytest.raises(ConfigError) as caught:
        load(write(tmp_path, pool, ports))
    assert caught.value.code == code


def test_limits_beyond_the_engine_reserve_nothing():
    limits = part("limits")
    engine = limits.Resources(4000, 8192)
    wanted = limits.limits_of({"cpus": 16, "memory": "1.5Gi"}).within(engine)
    assert limits.reserved(wanted, engine) == {"cpu": "0m", "memory": "6656Mi"}
