"""How addons of the catalogue fit their cluster: its autoscaler, its hosts, its addresses, and the user's images."""

import base64
import json
import subprocess
import time
from contextlib import ExitStack
from dataclasses import replace

import pytest

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.find_user_specified_images import find_user_images
from sloth.addon_manager.select_and_order_addons import SelectedAddon, build_cluster_facts
from sloth.artifacts.mirror_layout import Variant
from sloth.kube import Client
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.node_step_types import Put
from sloth.model.spec import AddonSpec, AutoscaleSpec
from sloth.phases.addons.packages import AddonPackages
from tests import tools
from tests.unit.distributions.kubeadm.clusters import cluster

COVERS = ("sloth/phases/addons/packages.py",)

EVICTABLE = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
INGRESS_FLAGS = "--providers.kubernetesIngress"


def render(name, of, **values):
    """The addon's own objects by kind and name, without upstream's files."""
    each = load_addon(name)
    chosen = SelectedAddon(
        addon=each, release=each.releases[0], spec=AddonSpec(name=name, values=values), cluster=build_cluster_facts(of.spec)
    )
    images = [
        Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in chosen.needs() if need.kind == "image"
    ]
    return {(item["kind"], item["metadata"]["name"]): item for item in chosen.at(of).objects(Delivery(artifacts=tuple(images)))}


def test_scratch_volumes_do_not_keep_an_autoscaled_node():
    fixed = cluster(1, 1)
    pools = tuple(replace(pool, autoscale=AutoscaleSpec(min=0, max=2)) for pool in fixed.spec.pools)
    scaled = replace(fixed, spec=replace(fixed.spec, pools=pools))
    pods = [render("metrics-server", of)["Deployment", "metrics-server"]["spec"]["template"] for of in (fixed, scaled)]
    assert [pod["metadata"].get("annotations", {}).get(EVICTABLE) for pod in pods] == [None, "tmp"]


@pytest.mark.parametrize(
    ("chart", "own"),
    [
        ({"image": {"tag": "v2.0"}}, ["example.com/a:v2.0"]),
        ({"worker": {"image": {"tag": 2.0}}}, ["example.com/a:v2.0"]),
        ({"image": {"digest": "sha256:abc"}}, ["example.com/b:v1@sha256:abc"]),
        ({"image": {"override": "example.com/a:v2.0"}}, ["example.com/a:v2.0"]),
        ({"version": "v1", "image": {"tag": "", "pullPolicy": "Always"}}, []),
    ],
)
def test_values_of_the_chart_can_name_images(chart, own):
    pod = {"spec": {"containers": [{"image": "example.com/a:v2.0"}, {"image": "example.com/b:v1@sha256:abc"}]}}
    assert find_user_images({"chart": chart}, [pod]) == own


def test_file_for_an_existing_host_is_noted_before_it_is_written():
    of = cluster(1, 0)
    node = replace(of.nodes[0], machine=replace(of.nodes[0].machine, existing=True))
    of = replace(of, nodes=(node,), spec=replace(of.spec, addons=(AddonSpec(name="longhorn"),)))
    steps = next(next(AddonPackages().run(of)).scripts[node.name])
    [put] = [step for step in steps if isinstance(step, Put) and "multipath" in step.path]
    assert "reload multipathd" in put.then
    assert any(f"note addons {put.path}" in getattr(step, "run", "") for step in steps[: steps.index(put)])


def traefik_arguments(of, **values):
    return render("traefik", of, **values)["DaemonSet", "traefik"]["spec"]["template"]["spec"]["containers"][0]["args"]


def test_traefik_publishes_a_node_that_runs_it():
    of = cluster(1, 2)
    nodes = tuple(
        replace(x, machine=replace(x.machine, address=f"192.0.2.{n}"), labels={"n": str(n)}) for n, x in enumerate(of.nodes)
    )
    of = replace(of, nodes=nodes)
    flag = "--providers.kubernetesIngress.ingressEndpoint.ip="
    assert f"{flag}192.0.2.1" in traefik_arguments(of)
    assert f"{flag}192.0.2.2" in traefik_arguments(of, nodes={"n": "2"})


def make_ingresses(classes):
    meta = {"name": "behind-traefik", "namespace": "default"}
    yield {"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": {"ports": [{"port": 80}]}}
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": meta["name"], "port": {"number": 80}}}}
    for name in classes:
        spec = {"ingressClassName": name, "rules": [{"host": f"{name}.test", "http": {"paths": [path]}}]}
        yield {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {**meta, "name": name}, "spec": spec}


def kubeconfig_for(server):
    reach = server.connection
    authority = base64.b64encode(reach.ca).decode()
    place = {"server": reach.server, "certificate-authority-data": authority, "tls-server-name": reach.tls_server_name}
    parts = {"cluster": place, "user": {"token": server.token}, "context": {"cluster": "a", "user": "a"}}
    return json.dumps({"current-context": "a", **{f"{key}s": [{"name": "a", key: part}] for key, part in parts.items()}})


@pytest.mark.kube
@pytest.mark.parametrize(
    ("values", "status"),
    [
        ({"address": "192.0.2.1"}, {"ip": "192.0.2.1"}),
        ({"address": "edge.example.com", "nginx": True}, {"hostname": "edge.example.com"}),
        ({"loadBalancer": True, "nginx": True}, {"ip": "192.0.2.80"}),
    ],
)
def test_real_traefik_gives_ingresses_an_address(real_server, tmp_path, values, status):
    objects = render("traefik", cluster(1, 1), **values)
    classes = [name for kind, name in objects if kind == "IngressClass"]
    own = [item for (kind, _), item in objects.items() if kind in ("IngressClass", "Service")] + list(make_ingresses(classes))
    # The providers for Ingresses only, and nothing that listens beyond the loopback.
    words = [word for word in traefik_arguments(cluster(1, 1), **values) if word.startswith(("--global", INGRESS_FLAGS))]
    command = [tools.conda("traefik", "3.7.1") / "traefik", *words, "--entryPoints.web.address=127.0.0.1:0"]
    (tmp_path / "kubeconfig").write_text(kubeconfig_for(real_server))
    with Client(real_server.connection) as client, ExitStack() as stack:
        for item in own:
            client.create(item)
            stack.callback(client.delete, item["kind"], item["metadata"]["name"], item["metadata"].get("namespace"))
        if values.get("loadBalancer"):
            patch = {"status": {"loadBalancer": {"ingress": [status]}}}
            client.patch("services", "traefik", patch, "kube-system", subresource="status")
        traefik = stack.enter_context(subprocess.Popen(command, env={"KUBECONFIG": str(tmp_path / "kubeconfig")}))
        stack.callback(traefik.kill)
        for _ in range(300):
            found = [client.get("ingresses", name, "default")["status"]["loadBalancer"].get("ingress") for name in classes]
            if all(found) or traefik.poll() is not None:
                break
            time.sleep(0.1)
    assert found == [[status]] * len(classes)
