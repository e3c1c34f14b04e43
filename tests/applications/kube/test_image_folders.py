"""The directories that an application's image declares as a VOLUME, with the real API server and real shells."""

import json
import os
import subprocess
from contextlib import nullcontext, suppress
from dataclasses import replace
from functools import partial

import pytest

from sloth.applications.find_workloads_and_pods import get_container
from sloth.applications.persist_dockerfile_volumes import is_temporary, parse_volume_paths
from sloth.applications.pull_and_inspect_image import _render_pull_job
from sloth.applications.volume_layout import FILL_SCRIPT, extend_layout
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import KubernetesError, SlothError
from sloth.kube import ApiError
from sloth.kube.pod_security_violations import list_pod_violations
from sloth.operations.addons.app_deploy_and_rollback import deploy_app
from sloth.phases.drain import build_drain_rules, drain_nodes, refuse_container_file_loss
from sloth.phases.nodes.list_drain_losses import _find_lost_pods as list_lost_pods
from tests import tools
from tests.applications.kube.application import VALUES
from tests.applications.kube.test_access import kubeconfig, sloth  # noqa: F401
from tests.applications.kube.test_deploys import read_images
from tests.applications.kube.test_sequences import roll_back
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
COVERS = (
    "sloth/applications/persist_dockerfile_volumes.py",
    "sloth/applications/volume_layout.py",
    "sloth/applications/predict_downtime_and_data_loss.py",
)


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
    monkeypatch.setattr("sloth.addon_manager.select_and_order_addons._find_wait_image", lambda *_: "busybox:1")


def read_mounts(app):
    pod = app.read()["deployments", app.name]["template"]["spec"]
    return {mount["mountPath"]: mount.get("subPath", "") for mount in pod["containers"][0].get("volumeMounts", ())}


def test_declared_directory_is_kept_in_one_place_until_the_entry_says_none(app, storage):
    app.deploy(image="shop:2")
    kept, deployment = read_mounts(app), app.read()["deployments", app.name]
    assert list(kept) == ["/data"] and deployment["strategy"]["type"] == "Recreate"
    assert [each["name"] for each in deployment["template"]["spec"]["initContainers"]] == ["fill-volume"]
    assert not list_pod_violations(deployment["template"], "restricted")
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


def test_deploy_keeps_the_directory_of_its_image(app, storage):
    app.deploy(volume="/uploads")
    deploy_app(app.world.options, app.name, "shop:2", yes=True, lose_volumes=False)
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
    assert list(read_mounts(app)) == ["/data"] and not list_pod_violations(template, "restricted")
    assert [each["name"] for each in template["spec"]["initContainers"]] == ["lend-shell", "fill-volume"]
    assert up(app.world)["changed_addons"] == []


def test_image_without_a_shell_from_the_last_release_is_inspected_at_its_next_edit(app, storage, busybox):
    app.deploy(image="distroless:1")
    forget_folders(app)
    app.runner.volumes["distroless:1"] = ["/data"]
    assert up(app.world)["changed_addons"] == []
    app.deploy(image="distroless:1", memory="200Mi")
    assert list(read_mounts(app)) == ["/data"] and up(app.world)["changed_addons"] == []


def forget_folders(app):
    """Make the marker one of sloth 0.5.0."""
    app.client.patch("configmaps", f"{app.name}-deployed", {"data": {"volumes": None}}, app.name)


def start_pod(app):
    """Create the site's pod on a node of its own, whose kubelet does not run commands. Return the node's name."""
    client, template = app.client, app.read()["deployments", app.name]["template"]
    client.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": app.name}})
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "site", "uid": "1", "controller": True}
    meta = {**template["metadata"], "name": "site", "ownerReferences": [owner]}
    client.create(
        {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": {**template["spec"], "nodeName": app.name}}, app.name
    )
    state = {"name": "app", "image": "a", "imageID": "a", "ready": True, "restartCount": 0, "state": {"running": {}}}
    client.patch("pods", "site", {"status": {"phase": "Running", "containerStatuses": [state]}}, app.name, subresource="status")
    return app.name


@pytest.fixture
def node(app):
    yield
    with suppress(ApiError):
        app.client.delete("nodes", app.name)


def refusal(work, *arguments, **options):
    with pytest.raises(SlothError) as refused:
        work(*arguments, **options)
    return refused.value


def test_replicas_are_refused_until_the_entry_says_what_happens_to_the_files(app, storage):
    app.deploy(replicas=2)
    deploy = partial(deploy_app, app.world.options, app.name, "shop:2", yes=True, lose_volumes=True)
    for error in (refusal(deploy), refusal(app.deploy, image="shop:2", replicas=2)):
        assert error.code == "addons/unkept-volume" and "`volume: {path: [/data], shared: true}`" in error.detail
    assert read_images(app) == {"shop:1"}
    app.deploy(image="shop:2", replicas=2, volume="none")
    assert read_images(app) == {"shop:2"} and not read_mounts(app)
    assert refusal(app.deploy, image="shop:2", replicas=2).code == "addons/unkept-volume"
    app.deploy(image="shop:2", replicas=2, volume={"path": ["/data"], "shared": True})
    assert list(read_mounts(app)) == ["/data"]


def test_new_directory_is_refused_in_a_cluster_without_storage(app):
    app.runner.volumes["shop:2"] = ["/data"]
    error = refusal(app.deploy, image="shop:2")
    assert error.code == "addons/unkept-volume" and "no default StorageClass" in error.detail
    assert read_images(app) == {"shop:1"}


def test_credential_deploys_only_images_that_declare_no_further_directory(app, storage, kubeconfig, node, monkeypatch):  # noqa: F811
    access = ("--kubeconfig", kubeconfig)
    said = sloth("deploy", "shop:2", *access, code=2).output
    assert "addons/unkept-volume" in said and read_images(app) == {"shop:1"}
    forget_folders(app)
    start_pod(app)
    found = {}
    monkeypatch.setattr("sloth.applications.predict_downtime_and_data_loss.inspect_pod_volumes", lambda *_: found)
    sloth("deploy", "shop:2", *access, code=2)
    found["/data"] = False  # the pipeline has always deployed such images
    sloth("deploy", "shop:2", *access)
    app.runner.volumes["shop:3"] = ["/data"]
    sloth("deploy", "shop:3", *access)
    assert read_images(app) == {"shop:3"}


def test_pod_without_a_shell_needs_consent_before_its_directory_is_first_kept(app, storage, busybox, node, monkeypatch):
    app.deploy(image="distroless:1")
    forget_folders(app)
    app.runner.volumes["distroless:1"] = ["/data"]
    start_pod(app)
    for _ in range(2):
        error = refusal(app.deploy, image="distroless:1", memory="200Mi")
        assert error.code == "addons/data-loss" and "/data" in error.detail and not read_mounts(app)
    monkeypatch.setattr("sloth.applications.version_switch.stop_pods", lambda *_, **__: None)  # no kubelet would end the pod
    bring_up(app.world.options, yes=True, lose_volumes=True)
    assert list(read_mounts(app)) == ["/data"]


@pytest.mark.parametrize(("image", "declared"), [("distroless:1", []), ("distroless:1", ["/data"]), ("shop:1", None)])
def test_deploy_needs_proof_that_a_pod_of_the_last_release_has_no_files(app, kubeconfig, node, monkeypatch, image, declared):  # noqa: F811
    app.deploy(image=image)
    forget_folders(app)
    app.runner.volumes[image] = declared or []
    start_pod(app)
    if declared is None:  # the inspection fails too
        monkeypatch.setattr("sloth.applications.predict_downtime_and_data_loss.inspect_image", lambda *_, **__: None)
    deploy = ("deploy", "shop:2", "--kubeconfig", kubeconfig)
    sloth(*deploy, "--dry-run")
    if declared != []:
        assert "addons/data-loss" in sloth(*deploy, code=KubernetesError.exit).output
        assert refusal(deploy_app, app.world.options, app.name, "shop:2", yes=True, lose_volumes=False).code == "addons/data-loss"
        assert refusal(app.deploy, image="shop:2").code == "addons/data-loss"
        assert refusal(refuse_container_file_loss, app.name, build_drain_rules(1), app.client).code == "kube/would-be-lost"
        assert read_images(app) == {image}
    sloth(*deploy, *(["--allow-data-loss"] if declared != [] else []))
    assert read_images(app) == {"shop:2"}


def test_restored_secrets_do_not_restart_a_pod_with_unkept_files(app, monkeypatch):
    app.deploy(image="shop:2", token="second-token")
    roll_back(app)
    monkeypatch.setattr("sloth.applications.predict_downtime_and_data_loss.find_unpersisted_volumes", lambda *_: {"/data": True})
    before = app.read()
    assert refusal(roll_back, app, 1, secrets=True).code == "addons/data-loss" and app.read() == before


def test_edit_of_a_worker_inspects_the_image_and_a_deleted_marker_proves_nothing(app, node):
    app.deploy(image="distroless:1")
    forget_folders(app)
    name = start_pod(app)
    app.deploy(image="distroless:1", workers={"mail": "send-more"})
    assert "sloth.dev/inspected" in app.client.get("configmaps", f"{name}-deployed", name)["metadata"]["annotations"]
    app.client.delete("configmaps", f"{name}-deployed", name)
    assert refusal(app.deploy, image="distroless:1", memory="200Mi").code == "addons/data-loss"


def test_drain_is_refused_only_for_written_files_that_are_needed(app, node, monkeypatch):
    name, found, how = start_pod(app), {"/data": False, "/tmp": True}, build_drain_rules(1)
    monkeypatch.setattr("sloth.applications.predict_downtime_and_data_loss.inspect_pod_volumes", lambda *_: found)
    refuse_container_file_loss(name, how, app.client)
    found["/data"] = True
    error = refusal(drain_nodes, {name: how}, "upgrade", "", app.client, print)
    assert error.code == "kube/would-be-lost" and "/data" in error.detail and "`volume: none`" in error.detail
    assert not app.client.get("nodes", name)["spec"].get("unschedulable")
    (lost,) = list_lost_pods([name], app.client, None)
    assert lost.refused
    refusal(refuse_container_file_loss, name, replace(how, keep=[lost.key], turn="reboot"), app.client)
    for harmless in (
        replace(how, keep=[lost.key], turn="work"),
        build_drain_rules(1, pods=[lost.key]),
        build_drain_rules(1, lives=False),
    ):
        refuse_container_file_loss(name, harmless, app.client)
    app.deploy(volume="none")
    refuse_container_file_loss(name, how, app.client)


@pytest.mark.parametrize("declared", [[], ["/data"]])
def test_drain_inspects_an_image_without_a_shell_from_the_last_release(app, busybox, node, declared):
    app.deploy(image="distroless:1")
    forget_folders(app)
    app.runner.volumes["distroless:1"] = declared
    name = start_pod(app)
    with pytest.raises(SlothError, match="would be lost") if declared else nullcontext():
        refuse_container_file_loss(name, build_drain_rules(1), app.client)
    assert up(app.world)["changed_addons"] == []


def test_pod_of_the_last_release_stays_until_an_edit_and_its_files_stop_that_edit(app, storage, monkeypatch):
    forget_folders(app)
    is_written = {"/data": True}
    for module in ("predict_downtime_and_data_loss", "deploy"):
        monkeypatch.setattr(f"sloth.applications.{module}.find_unpersisted_volumes", lambda *_: is_written)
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
    job = _render_pull_job(app.name, web, get_container(web), app.client, "IfNotPresent")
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
    assert [folder for folder in parse_volume_paths(words) if not is_temporary(folder)] == ["/data", "/var/logbook"]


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
