"""Phase: write the kubeconfig of a drill cluster, with credentials that the real cluster rejects.

The drill cluster has the real cluster's keys, so a client certificate would give access to both clusters. A token contains the
uid of a service account, and an API server accepts the token only while that account exists in its cluster (kubernetes.io,
"Managing Service Accounts").
"""

from __future__ import annotations

from base64 import b64encode
from dataclasses import dataclass
from pathlib import Path

import yaml

from sloth.files.atomic_write import explain_read_errors, explain_write_errors, replace_file
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube import ApiError, Client
from sloth.kube.wire import JSON, Request, dumps
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, Say
from sloth.model.secret import Secret
from sloth.phases.find_control_plane_node import build_api_request

_NAMESPACE = "kube-system"
_RBAC = "rbac.authorization.k8s.io"
_LIFETIME = 365 * 86400  # seconds


@dataclass(frozen=True)
class WriteKubeconfig:
    """A phase that writes the kubeconfig, if it gets a token: a webhook that does not run in the drill may refuse the account."""

    path: Path
    certificate: Path  # both ends of a connection to the published port show it
    title: str = "Kubeconfig of the drill cluster"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Create a token, and write the kubeconfig. Raises StateError."""
        if cluster.record.kubeconfig is None:
            return cluster
        try:
            token = yield build_api_request(
                "create a login", None, cluster, lambda client, _say: create_token(client, cluster.spec.name)
            )
        except ApiError as error:
            yield Say(text=f"the copy gets no kubeconfig: {error.summary}", warning=True)
            return cluster
        document = yaml.safe_load(cluster.record.kubeconfig.reveal())
        with explain_read_errors(self.certificate):
            pem = self.certificate.read_bytes()
        start = pem.rindex(b"-----BEGIN")  # of the key, which follows the certificate
        certificate, key = (b64encode(part).decode() for part in (pem[:start], pem[start:]))
        [server], [user] = document["clusters"], document["users"]
        server["cluster"] = {"server": server["cluster"]["server"], "certificate-authority-data": certificate}
        user["user"] = {"token": token.reveal(), "client-certificate-data": certificate, "client-key-data": key}
        with explain_write_errors(self.path.parent):
            replace_file(self.path, yaml_text(document).encode())
        return cluster


def create_token(client: Client, name: str) -> Secret:
    """Create a service account with administrator permissions, and return a token for the account.

    The account is new, and so exists in no other cluster. Raises ApiError.
    """
    account = {"name": name, "namespace": _NAMESPACE}
    client.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account})
    binding = {
        "apiVersion": f"{_RBAC}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", **account}],
    }
    client.create(binding)
    path = client.resource("serviceaccounts").path(_NAMESPACE, name, "token")
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": _LIFETIME}}
    return Secret(client.ask(Request("POST", path, (), {"Content-Type": JSON}, dumps(body)))["status"]["token"])
