"""What confines a drill's copy, and the login to it, judged by a real API server."""

import pytest

from sloth.errors import CredentialsError, MachinesError
from sloth.kube import ApiError
from sloth.operations.backup.drill import confine_pods
from sloth.operations.backup.drill.confine_pods import ConfinePods
from sloth.operations.backup.drill.container_escape_policy import POLICY, explain_escape_risk
from sloth.operations.backup.drill.drill_spec import LEASE_NAMESPACE
from sloth.operations.backup.drill.write_kubeconfig import create_token
from tests.kube.workloads.conftest import eventually
from tests.namespaces.objects import CLAIM, POD, owned_by

NODE = "drill-0-1"


def secured(group="containers", **context):
    return {group: [{"name": "special", "image": "web:1", "securityContext": context}]}


def claiming(name):
    return {"volumes": [{"name": "a", "persistentVolumeClaim": {"claimName": name}}]}


LEAVING = [
    secured(privileged=True),
    secured("initContainers", privileged=True),
    *(secured(capabilities={"add": [name]}) for name in ("ALL", "SYS_ADMIN", "CAP_SYS_MODULE", "DAC_READ_SEARCH")),
    {**secured(procMount="Unmasked"), "hostUsers": False},
    {"hostPID": True},
    {"hostIPC": True},
    {"volumes": [{"name": "a", "hostPath": {"path": "/run"}}]},
    claiming("disk"),
]
STAYING = [
    {},
    {"hostNetwork": True, "volumes": [{"name": "a", "hostPath": {"path": "/run/xtables.lock"}}]},
    secured(privileged=False, capabilities={"add": ["CHOWN", "IPC_LOCK"]}),
    claiming("data"),
]


@pytest.fixture
def copy(shop):
    """The server as a copy, which is released again afterwards."""
    yield shop
    for kind in ("validatingadmissionpolicybindings", "validatingadmissionpolicies", "rolebindings", "roles"):
        for item in shop.client.list(kind, LEASE_NAMESPACE if "role" in kind else None, fields=f"metadata.name={POLICY}"):
            shop.client.delete(kind, POLICY, item["metadata"].get("namespace"))
    eventually(lambda: admits(shop, {"hostPID": True}))


def admits(shop, spec, **meta):
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": shop.name, **meta}, "spec": {**POD, **spec}}
    try:
        shop.client.create(pod, dry_run=True)
    except ApiError as error:
        assert "the drill holds back" in error.detail, error.detail
        return False
    return True


def may_lead(shop):
    """Tell for scheduler and controller manager whether they may read their leases."""
    lease = {"namespace": LEASE_NAMESPACE, "verb": "get", "group": "coordination.k8s.io", "resource": "leases"}
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview"}
    users = ("system:kube-scheduler", "system:kube-controller-manager")
    specs = [{"user": user, "groups": ["system:authenticated"], "resourceAttributes": lease} for user in users]
    return [shop.client.create({**review, "spec": spec})["status"]["allowed"] for spec in specs]


def create_host_volume(shop, name, **fields):
    spec = {"accessModes": CLAIM["accessModes"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/dev/sda"}, **fields}
    return shop.create("PersistentVolume", f"{shop.name}-{name}", spec=spec)["metadata"]["name"]


def test_pods_that_could_leave_are_refused_or_deleted_and_named_before_any_is_scheduled(copy):
    create_host_volume(copy, "disk", claimRef={"namespace": copy.name, "name": "disk"})
    spare = create_host_volume(copy, "spare")
    for index, spec in enumerate([*STAYING, *LEAVING]):
        copy.create("Pod", f"pod-{index}", spec={**POD, **spec})
    assert may_lead(copy) == [False, False]
    phase = ConfinePods(None, NODE)

    phase.confine(copy.client)

    assert copy.names("pods") == [f"pod-{index}" for index in range(len(STAYING))]
    assert [check.state for check in phase.held] == ["not-drilled"] * len(LEAVING)
    assert copy.client.get("pv", spare)["spec"]["claimRef"]["name"] == "held-back"
    for spec in (*STAYING, *LEAVING):
        pod = {"kind": "Pod", "metadata": {"namespace": copy.name, "name": "a"}, "spec": {**POD, **spec}}
        assert admits(copy, spec) == (not explain_escape_risk(pod, phase.host_claims)) == (spec in STAYING), spec
    proxy = owned_by({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "kube-proxy", "uid": "1"}})
    assert admits(copy, LEAVING[0], namespace="kube-system", **proxy) and not admits(copy, LEAVING[0], **proxy)
    assert not admits(copy, LEAVING[0], namespace="kube-system")
    with pytest.raises(ApiError, match="pod-0"):
        debugger = {"spec": secured("ephemeralContainers", privileged=True)}
        copy.client.patch("pods", "pod-0", debugger, copy.name, subresource="ephemeralcontainers", how="merge")
    eventually(lambda: may_lead(copy) == [True, True])


@pytest.mark.parametrize("fault", ["no policy", "early pod"])
def test_nothing_is_scheduled_without_the_confinement(copy, monkeypatch, fault):
    if fault == "no policy":
        monkeypatch.setattr(confine_pods, "build_policy", lambda _claims: [])
        monkeypatch.setattr(confine_pods, "_POLICY_TIMEOUT", 0)
    else:
        copy.create("Pod", "early", spec={**POD, "nodeName": NODE})
    with pytest.raises(MachinesError) as refusal:
        ConfinePods(None, NODE).confine(copy.client)
    assert refusal.value.code == "backup/drill-not-confined" and may_lead(copy) == [False, False]


def test_login_opens_no_cluster_that_has_the_same_keys_and_lacks_its_account(shop):
    token, unused = (create_token(shop.client, f"{shop.name}-{name}") for name in "ab")
    assert shop.client.token_review(token).name == f"system:serviceaccount:kube-system:{shop.name}-a"
    shop.client.delete("serviceaccounts", f"{shop.name}-b", "kube-system")
    shop.client.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": f"{shop.name}-b"}}, "kube-system")
    with pytest.raises(CredentialsError):
        shop.client.token_review(unused)
