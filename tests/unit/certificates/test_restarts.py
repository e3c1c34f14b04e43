"""Which workloads a rotation of the authorities restarts, and which sites the restarts interrupt."""

import subprocess

import pytest

from sloth.analytics.find_workloads_not_using_ca import list_workloads_without_ca
from sloth.analytics.predict_pod_restart_outages import list_interrupted_sites, predict_restart_outages
from sloth.certificates.ca_rotation_stages import Rotation, parse_rotation
from sloth.certificates.spread_rotated_cas_to_pods import restart_workloads
from sloth.node_setup.admin_kubectl_commands import Admin

COVERS = (
    "sloth/analytics/find_workloads_not_using_ca.py",
    "sloth/analytics/predict_pod_restart_outages.py",
    "sloth/certificates/files/restart-workloads.sh",
)


def meta(name):
    return {"name": name, "namespace": "shop", "labels": {"app": name}}


def workload(name, kind="Deployment", ports=(), **spec):
    template = {"metadata": meta(name), "spec": {"containers": [{"ports": list(ports)}]}}
    spec |= {"selector": {"matchLabels": {"app": name}}, "template": template}
    status = {"readyReplicas": 1, "numberReady": 2, "desiredNumberScheduled": 2}
    return {"kind": kind, "metadata": meta(name), "spec": spec, "status": status}


def ingress(name):
    paths = [{"backend": {"service": {"name": name}}}]
    return {"metadata": meta(name), "spec": {"rules": [{"host": f"{name}.example.test", "http": {"paths": paths}}]}}


@pytest.mark.parametrize(
    ("volume", "is_spared"),
    [
        ({"secret": {"secretName": "password"}}, True),
        ({"secret": {"secretName": "token"}}, False),
        ({"projected": {"sources": [{"configMap": {"name": "kube-root-ca.crt"}}]}}, False),
        ({"hostPath": {"path": "/etc/kubernetes"}}, False),
    ],
)
def test_only_pods_that_cannot_read_the_authority_are_spared(volume, is_spared):
    pods = [{"metadata": meta("web"), "spec": {}}, {"metadata": meta("web"), "spec": {"volumes": [volume]}}]
    spared = list_workloads_without_ca([workload("web"), workload("without-pods")], pods, [{"metadata": meta("token")}])
    assert spared == ({"Deployment shop web"} if is_spared else set())


def test_host_ports_of_the_ingress_controller_interrupt_every_site():
    names = [f"site-{number:02}" for number in range(12)]
    services = [{"metadata": meta(name), "spec": {"selector": {"app": name}}} for name in names]
    sites = [workload(names[0], strategy={"type": "Recreate"}), workload(names[1])]
    proxy = workload("traefik", "DaemonSet", [{"containerPort": 80, "hostPort": 80}])
    assert list_interrupted_sites(sites, services, map(ingress, names)) == ["site-00.example.test"]
    assert list_interrupted_sites([proxy], services, map(ingress, names)) == [f"{name}.example.test" for name in names]
    (outage,) = predict_restart_outages({"DaemonSet": [proxy, workload("agent", "DaemonSet")]}).workloads
    assert outage.name == "traefik" and "host ports (80)" in outage.why


@pytest.mark.parametrize(("spared", "restarted"), [((), ["web", "web-2"]), (("Deployment shop web",), ["web-2"])])
def test_script_leaves_spared_workloads_alone(spared, restarted):
    kubectl = """kubectl() { case "$*" in
      *custom-columns*) printf 'Deployment   shop  %s   <none>  <none>\\n' web web-2 ;;
      *' patch '*) echo "$*" | sed 's/.* patch Deployment //; s/ .*//' >&3 ;;
    esac; }; exec 3>&1
    """
    rotation = Rotation(id="1", stage="trust", authorities={}, spared=spared)
    script = kubectl + restart_workloads(rotation, Admin(kubeconfig="/admin.conf", port=6443)).run
    assert subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout.split() == restarted
    assert "spared" not in rotation.dump().reveal() and parse_rotation(rotation.dump()).spared == ()
