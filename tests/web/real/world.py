"""A team on a real API server: a viewer of everything but Secrets, a tenant of one namespace, and an administrator."""

import base64
import json
from datetime import UTC, datetime

import yaml

from sloth import registry
from sloth.web.runs.run_files import Start
from sloth.web.runs.store import RunStore

CLOSED, OWN = "rights-closed", "rights-tenant"
HIDDEN = "hidden-from-tenant"  # in every object of the closed namespace, and in no address
VALUE = "value-for-administrators"  # of its Secret
FORMS_OF_VALUE = (VALUE, base64.b64encode(VALUE.encode()).decode())
_RBAC = "rbac.authorization.k8s.io"
_POD = {"containers": [{"name": "web", "image": f"example.com/{HIDDEN}:1"}]}


def bind(role, group, namespace=None):
    """`view` and `edit` are filled by a controller, which does not run here; `system:aggregate-to-…` have their rules."""
    return {
        "apiVersion": f"{_RBAC}/v1",
        "kind": "RoleBinding" if namespace else "ClusterRoleBinding",
        "metadata": {"name": f"{group}-{role}", **({"namespace": namespace} if namespace else {})},
        "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": role},
        "subjects": [{"apiGroup": _RBAC, "kind": "Group", "name": group}],
    }


def make(kind, name="web", namespace=CLOSED, api="v1", **fields):
    labels = {"app": "web", **({"note": HIDDEN} if namespace == CLOSED else {})}
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, "namespace": namespace, "labels": labels}, **fields}


def populate(client):
    template = {"metadata": {"labels": {"app": "web"}}, "spec": _POD}
    about = {"apiVersion": "v1", "kind": "Pod", "name": "web", "namespace": CLOSED}
    for item in (
        *({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in (CLOSED, OWN)),
        *yaml.safe_load_all((registry.addon("sloth-ui") / "manifests/roles.yaml").read_text()),
        make("Secret", stringData={"password": VALUE}),
        make("ConfigMap", data={"a": "b"}),
        make("ConfigMap", HIDDEN),
        make("ConfigMap", namespace=OWN),
        make("Pod", spec=_POD),
        make("Deployment", api="apps/v1", spec={"selector": {"matchLabels": {"app": "web"}}, "template": template}),
        make("Event", involvedObject=about, type="Warning", reason="Failed", message=HIDDEN),
        bind("system:aggregate-to-view", "sloth:viewers"),
        bind("sloth-viewer", "sloth:viewers"),
        bind("system:aggregate-to-view", "sloth:tenants", OWN),
        bind("system:aggregate-to-edit", "sloth:tenants", OWN),
        bind("sloth-operator", "sloth:tenants", OWN),  # within a namespace, sloth's verbs must count for nothing
        bind("cluster-admin", "sloth:administrators"),
    ):
        client.apply(item)


def record_run(server):
    """Return the id of a backup that has succeeded."""
    folder = RunStore(server.folder).create_folder()
    words = ["backup", "create"]
    folder.write_start(
        Start(cluster="test", title=HIDDEN, by="jo", request={"verb": "backup"}, words=words, at=datetime.now(UTC))
    )
    for name, text in {"lock": "", "lines.jsonl": "", "result.json": json.dumps({"kind": "Backup", "errors": []})}.items():
        (folder.path / name).write_text(text)
    folder.write_end(0)
    return folder.id
