"""The directories that an application's image declares as a VOLUME, with the real API server and real shells."""

import json
import os
import subprocess

import pytest

from sloth.applications.build import _render_pull
from sloth.applications.folders import FILL_SCRIPT, extend_layout
from sloth.applications.image_folders import is_temporary, parse_folders
from sloth.applications.pods import get_container
from sloth.errors import SlothError
from sloth.kube.pod_security import violations
from sloth.operations.addons.app_actions import deploy_app
from tests import tools
from tests.kube.addons.application import VALUES
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
COVERS = ("sloth/applications/image_folders.py", "sloth/applications/folders.py")


@pytest.fixture
def storage(app):
    """A default StorageClass, and an image `shop:2` that declares a directory of data and a cache."""
    meta = {"name": app.name, "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    app.client.apply({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": meta, "provisioner": "test/none"})
    app.runner.volumes["shop:2"] = ["/data", "/var/cache/shop"]
    yield
    app.client.delete("storageclasses", app.name)


@pytest.fixture
def busybox(app, monkeypatch):
    monkeypatch.setattr("sloth.applications.implied._find_wait_image", lambda *_: "busybox:1")


def read_mounts(app):
    pod = app.read()["deployments", app.name]["template"]["spec"]
    return {mount["mountPath"]: mount.get("subPath", "") for mount in pod["containers"][0].get("volumeMounts", ())}


def test_declared_directory_is_kept_in_one_place_until_the_entry_says_none(app, storage):
    app.deploy(image="shop:2")
    kept, deployment = read_mounts(app), app.read()["deployments", app.name]
    assert list(kept) == ["/data"] and deployment["strategy"]["type"] == "Recreate"
    assert [each["name"] for each in deployment["template"]["spec"]["initContainers"]] == ["fill-volume"]
    assert not violations(deployment["template"], "restricted")
    assert up(app.world)["changed_addons"] == []
    deploy_app(app.world.options, app.name, "shop:3", yes=True, lose_volumes=False)  # declares nothing
    assert up(app.world)["changed_addons"] == [] and read_mounts(app) == kept
    with pytest.raises(SlothError) as refused:
        app.deploy(image="shop:2", replicas=2)
    assert refused.value.code == "addons/unshared-volume"
    app.deploy(image="shop:2", replicas=2, volume={"path": "/data", "shared": True})
    assert read_mounts(app) == kept
    app.deploy(image="shop:2", replicas=2, volume="none")
    assert not read_mounts(app) and ("persistentvolumeclaims", f"{app.name}-data") in app.read()


def test_up_keeps_the_directory_of_an_image_that_a_deploy_has_brought(app, storage):
    app.deploy(volume="/uploads")
    deploy_app(app.world.options, app.name, "shop:2", yes=True, lose_volumes=False)
    up(app.world)
    assert read_mounts(app)["/uploads"] == "" and read_mounts(app)["/data"]
    assert up(app.world)["changed_addons"] == []


@pytest.mark.parametrize("image", ["shop:1", "shop:2"])
def test_second_up_is_idle_if_the_isolation_begins_together_with_a_declared_directory(app, storage, image):
    values = {key: value for key, value in VALUES.items() if key != "user"}  # with `user`, pods never have NET_RAW
    entry = {"name": app.name, "use": "app", "values": {**values, "domain": f"{app.name}.example.com"}}
    app.world.addons(json.dumps([entry]) + "\n  isolateApplications: false")
    up(app.world)
    if image == "shop:1":
        deploy_app(app.world.options, app.name, "shop:2", yes=True, lose_volumes=False)
    entry["values"]["image"] = image
    app.world.addons(json.dumps([entry]))
    up(app.world)
    assert list(read_mounts(app)) == ["/data"] and up(app.world)["changed_addons"] == []


def test_declared_directory_inside_a_kept_one_shows_the_files_that_are_there(app, storage):
    app.deploy(volume="/srv")
    app.runner.volumes["shop:3"] = ["/srv/db"]
    app.deploy(volume="/srv", image="shop:3")
    assert read_mounts(app).items() >= {"/srv": "", "/srv/db": "db"}.items()
    assert up(app.world)["changed_addons"] == []


def test_image_without_a_shell_keeps_its_directory(app, storage, busybox):
    app.runner.volumes["distroless:1"] = ["/data"]
    app.deploy(image="distroless:1")
    template = app.read()["deployments", app.name]["template"]
    assert list(read_mounts(app)) == ["/data"] and not violations(template, "restricted")
    assert [each["name"] for each in template["spec"]["initContainers"]] == ["lend-shell", "fill-volume"]
    assert up(app.world)["changed_addons"] == []


def test_image_without_a_shell_from_the_last_release_is_inspected_at_its_next_edit(app, storage, busybox):
    app.deploy(image="distroless:1")
    app.client.patch("configmaps", f"{app.name}-deployed", {"data": {"volumes": None}}, app.name)
    app.runner.volumes["distroless:1"] = ["/data"]
    assert up(app.world)["changed_addons"] == []
    app.deploy(image="distroless:1", memory="200Mi")
    assert list(read_mounts(app)) == ["/data"] and up(app.world)["changed_addons"] == []


def test_replicas_get_no_common_directory_unasked(app, storage):
    app.deploy(image="shop:2", replicas=2)
    assert not read_mounts(app)


def test_site_keeps_running_in_a_cluster_without_storage(app):
    app.runner.volumes["shop:2"] = ["/data"]
    app.deploy(image="shop:2")
    assert not read_mounts(app)


def test_pod_of_the_last_release_stays_until_an_edit_and_its_files_stop_that_edit(app, storage, monkeypatch):
    app.client.patch("configmaps", f"{app.name}-deployed", {"data": {"volumes": None}}, app.name)
    is_written = {"/data": True}
    for module in ("losses", "addon"):
        monkeypatch.setattr(f"sloth.applications.{module}.find_unkept_folders", lambda *_: is_written)
    assert up(app.world)["changed_addons"] == []
    app.write(memory="200Mi")
    with pytest.raises(SlothError, match="destroys data") as refused:
        up(app.world)
    assert "tar -cC /data" in refused.value.detail and not read_mounts(app)
    is_written["/data"] = False
    up(app.world)
    is_written.clear()
    assert list(read_mounts(app)) == ["/data"] and up(app.world)["changed_addons"] == []


@pytest.mark.parametrize("is_busybox", [False, True])
def test_listed_directory_that_is_a_symbolic_link_gets_no_second_mount(app, tmp_path, is_busybox):
    link, real, other, mounts, log = (tmp_path / name for name in ("link", "real", "other", "mountinfo", "log"))
    real.mkdir()
    link.symlink_to(real)
    mounts.write_text("".join(f"2 1 8:1 /cri/containers/a/volumes/b {path} rw - ext4 /dev/sda rw\n" for path in (real, other)))
    web = app.client.get("deployments", app.name, app.name)
    get_container(web)["volumeMounts"] = [{"name": "data", "mountPath": str(link)}]
    job = _render_pull(app.name, web, get_container(web), app.client, "IfNotPresent")
    shell, option, script, *arguments = get_container(job, "pull")["command"]
    script = script.replace("/proc/self/mountinfo", str(mounts)).replace("/dev/termination-log", str(log))
    busybox = [next(tools.debian("busybox-static").rglob("bin/busybox"))] if is_busybox else []
    subprocess.run([*busybox, shell, option, script, *arguments], check=True)
    assert log.read_text().split() == [str(link), str(other)]


def test_declared_directory_is_never_renamed_to_another_one():
    assert extend_layout({"/data": ""}, ["/uploads"], ["/data"]) == {"/data": "", "/uploads": ".folders/uploads"}


def test_declared_directory_lies_in_the_nearest_kept_directory():
    layout = extend_layout({}, ["/srv"], ["/srv/db/log", "/srv/db", "/srv2", "/srv2/a"])
    assert layout["/srv/db/log"] == ".folders/srv/db/log" and layout["/srv2/a"] == layout["/srv2"] + "/a"


def test_only_plain_paths_of_data_are_kept():
    words = ["/", "relative", "/a b", "/$(HOME)", "/" + "a" * 300, "/x/../data/", "/tmp", "/cache", "/var/log/a", "/var/logbook"]
    assert [folder for folder in parse_folders(words) if not is_temporary(folder)] == ["/data", "/var/logbook"]


@pytest.mark.parametrize("is_busybox", [False, True])
def test_image_files_are_copied_once_even_by_several_pods(tmp_path, is_busybox):
    source, target, programs = tmp_path / "image", tmp_path / "volume/.folders/copy", tmp_path / "bin"
    source.mkdir(mode=0o700)
    (source / ".shipped").write_text("image")
    programs.mkdir()
    for name in ("sh", "cp", "mv", "rm", "mkdir") if is_busybox else ():
        (programs / name).symlink_to(next(tools.debian("busybox-static").rglob("bin/busybox")))

    def fill():
        words, path = ["sh", "-ec", FILL_SCRIPT, "sh", source, target], f"{programs}:{os.defpath}"
        pods = [subprocess.Popen(words, env={"PATH": path, "HOSTNAME": name}) for name in "abc"]
        assert [pod.wait() for pod in pods] == [0, 0, 0]

    fill()
    assert os.listdir(target.parent) == ["copy"] and os.listdir(target) == [".shipped"]
    assert target.stat().st_mode & 0o777 == 0o700
    (target / ".shipped").unlink()
    fill()
    assert not os.listdir(target)
