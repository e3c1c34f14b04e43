"""registry: `docker push` from this machine, and kubelets pull."""

import os
import re
import secrets
import subprocess
from contextlib import contextmanager
from urllib.request import Request, urlopen

import bcrypt
import pytest

from tests.e2e.cluster import SLOTH, docker
from tests.e2e.long.addons.images import Image
from tests.e2e.long.addons.lab import NODES, becomes
from tests.e2e.long.addons.workloads import pod, reaches

SPACE = "builds"
SERVICE = "http://registry.registry:5000/v2/"


@pytest.fixture(scope="module", autouse=True)
def registry(lab):
    with lab.installed("registry"), lab.namespace(SPACE):
        yield


@contextmanager
def forwarded(lab):
    command = [SLOTH, "kube", "port-forward", "-n", "registry", "svc/registry", ":5000"]
    with subprocess.Popen(command, cwd=lab.folder, env=lab.env, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield re.search(r"127\.0\.0\.1:\d+", process.stdout.readline())[0]
        finally:
            process.terminate()


def push(lab, name):
    """Push an image with a layer that no node has. Returns its digest."""
    with forwarded(lab) as address, lab.store.scratch() as folder:
        ref = f"{address}/{name}"
        (folder / "data").write_bytes(os.urandom(2 << 20))
        docker("load", "--input", str(Image({"/data": folder / "data"}, packages=["busybox-static"]).write(ref, folder)))
        try:
            return re.search(r"digest: (\S+)", docker("push", ref))[1]
        finally:
            docker("rmi", ref)


def start(lab, **spec):
    name = f"shop-{secrets.token_hex(3)}"
    lab.apply(pod(SPACE, name, {"image": "localhost:5000/shop:1", "imagePullPolicy": "Always"}, **spec))
    return f"pod/{name}"


def status(lab, node, address, method):
    """The status of a request from a node; empty if it cannot connect."""
    request = f"{method} /v2/shop/tags/list HTTP/1.0\\r\\nHost: registry\\r\\n\\r\\n"
    script = f'exec 3<>/dev/tcp/{address}/5000 && printf "{request}" >&3 && head -1 <&3 | cut -d" " -f2'
    return lab.inside(node, f"timeout 10 bash -c '{script}' || true")


def test_every_node_runs_what_was_pushed(lab):
    push(lab, "shop:1")
    for node in NODES:
        lab.wait(SPACE, start(lab, nodeName=node))


def test_the_port_of_nodes_is_local_and_read_only(lab):
    assert status(lab, "work-1", "127.0.0.1", "GET") == "200"
    assert status(lab, "work-1", "127.0.0.1", "POST") == "403"
    assert status(lab, "control-1", lab.address("work-1"), "GET") == ""


def test_only_pods_of_labelled_namespaces_reach_it(lab):
    lab.apply(pod(SPACE, "builder"))
    lab.wait(SPACE, "pod/builder")
    assert not reaches(lab, SPACE, "builder", SERVICE)
    lab.kubectl("label", "namespace", SPACE, "sloth.dev/registry=allowed")
    becomes(lambda: reaches(lab, SPACE, "builder", SERVICE), True)


def test_an_upgrade_keeps_the_images(lab):
    lab.upgrade("registry")
    lab.wait(SPACE, start(lab))


def test_garbage_collection_deletes_only_what_was_deleted(lab):
    digest = push(lab, "old:1")
    with forwarded(lab) as address:
        urlopen(Request(f"http://{address}/v2/old/manifests/{digest}", method="DELETE"), timeout=30).close()
    lab.configure("registry", readOnly=True)
    with forwarded(lab) as address, pytest.raises(OSError, match="405") as refusal:
        urlopen(Request(f"http://{address}/v2/old/blobs/uploads/", method="POST"), timeout=30)
    refusal.value.close()
    said = lab.run(
        "registry", "deploy/registry", "registry", "garbage-collect", "--delete-untagged", "/etc/distribution/config.yml"
    )
    assert f"blob eligible for deletion: {digest}" in said
    lab.wait(SPACE, start(lab))


def test_with_users_a_pull_needs_a_login(lab):
    lab.env["USERS"] = f"ci:{bcrypt.hashpw(b'correct horse', bcrypt.gensalt(5)).decode()}"
    lab.configure("registry", users={"env": "USERS"}, readOnly=False)
    becomes(lambda: status(lab, "work-1", "127.0.0.1", "GET"), "401")
    login = ["--docker-server=localhost:5000", "--docker-username=ci", "--docker-password=correct horse"]
    lab.kubectl("create", "secret", "docker-registry", "login", "-n", SPACE, *login)
    lab.wait(SPACE, start(lab, imagePullSecrets=[{"name": "login"}]))


def test_a_removal_closes_the_port_and_keeps_the_images(lab):
    lab.remove("registry")
    becomes(lambda: status(lab, "work-1", "127.0.0.1", "GET"), "")
    lab.install("registry")
    lab.wait(SPACE, start(lab))
