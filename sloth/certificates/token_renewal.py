"""Scripts that renew the tokens of service accounts in Secrets and pods, for every distribution.

The controller manager fills a token's Secret whenever the token is missing: kubernetes/kubernetes,
pkg/controller/serviceaccount/tokens_controller.go.
"""

from __future__ import annotations

from collections.abc import Sequence
from shlex import quote

from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Retry, Script, Step, Wait, run_step, run_steps
from sloth.node_setup.admin_kubectl_commands import Admin
from sloth.node_setup.file_templates import Texts

_TEXTS = Texts(__package__)
_RENEWED = "/run/sloth/tokens.renewed"
_RETRY = Retry(attempts=5, delay=3.0, reason="the API server may have just started")
_SECRETS = "kubectl get secrets -A --field-selector type=kubernetes.io/service-account-token"
_NAME = "SPACE:.metadata.namespace,NAME:.metadata.name"
_OWNER = ".metadata.ownerReferences[0]"
_NONE = "<none>"  # an empty column


def renew_token_secrets(admin: Admin) -> Script[list[str]]:
    """Have the controller manager write a new token into each token Secret.

    Return notes about the manual actions that the owners of the Secrets must take.
    """
    rows = yield from _list_table_rows(
        "list the Secrets with tokens", f"{_SECRETS} {admin.quick}", f"{_NAME},IMMUTABLE:.immutable"
    )
    patch = quote('{"data":{"token":null}}')
    notes = []
    for space, name, immutable in rows:
        if immutable == "true":
            notes.append(f"the Secret {space}/{name} is immutable, and its token stops working: recreate the Secret")
            continue
        secret = f"secret {quote(name)} -n {quote(space)} {admin.quick}"
        yield [
            Do(title=f"remove the token of {space}/{name}", run=f"kubectl patch {secret} --type merge -p {patch}", retry=_RETRY),
            Wait(
                title=f"wait for the new token of {space}/{name}",
                until=f"kubectl get {secret} -o jsonpath={{.data.token}} | grep -q .",
                timeout=180.0,
                hint="sloth health",
            ),
        ]
        notes.append(f"the Secret {space}/{name} has a new token: replace its copies")
    return notes


def renew_token_files(restart_kubelet: Sequence[Step]) -> Script[list[str]]:
    """Restart the kubelet, which then requests all tokens again. Return the pods that did not get a new token."""
    script = _TEXTS.text("await-tokens.sh", PODS="/var/lib/kubelet/pods", LOGS="/var/log/pods", SINCE=_RENEWED, SECONDS="120")
    results = yield from run_steps(
        [
            Do(title="record the time", run=f"mkdir -p /run/sloth && touch {_RENEWED}"),
            *restart_kubelet,
            Do(title="wait for the pods' new tokens", run=f"(\n{script})"),
        ]
    )
    return results[-1].out.split()


def restart_network_pods(node: Node, admin: Admin, *, waits: bool) -> Script[None]:
    """Replace the node's DaemonSet pods that have a token and use the host's network.

    Calico, for example, copies a token to disk. The pods are deleted, because a rollout would wait for every node that is off.
    The pods of a DaemonSet with the strategy `OnDelete` are left for the owner to restart.
    """
    listed = f"kubectl get daemonsets -A {admin.quick}"
    sets = yield from _list_table_rows("list DaemonSets", listed, "UID:.metadata.uid,STRATEGY:.spec.updateStrategy.type")
    rolling = {uid for uid, strategy in sets if strategy != "OnDelete"}
    pods = f"kubectl get pods -A --field-selector spec.nodeName={node.name},spec.hostNetwork=true {admin.quick}"
    lifetime = "TOKEN:.spec.volumes[*].projected.sources[*].serviceAccountToken.expirationSeconds"
    rows = yield from _list_table_rows("list the network's pods", pods, f"{_NAME},OWNER:{_OWNER}.uid,{lifetime}")
    state = f'OWNER:{_OWNER}.uid,DELETED:.metadata.deletionTimestamp,READY:.status.conditions[?(@.type=="Ready")].status'
    for space, name, owner, token in rows:
        if owner not in rolling or token == _NONE:
            continue
        delete = f"kubectl delete pod {quote(name)} -n {quote(space)} --ignore-not-found --wait=false {admin.quick}"
        yield Do(title=f"restart {space}/{name}", run=delete, retry=_RETRY)
        if waits:
            yield Wait(
                title=f"wait for the successor of {space}/{name}",
                until=f"{_with_columns(pods, state)} | grep -qE {quote(f'^{owner} +{_NONE} +True')}",
                timeout=300.0,
                every=2.0,
                diagnose=pods,
                hint="sloth health",
            )


def _with_columns(command: str, columns: str) -> str:
    return f"{command} --no-headers -o {quote(f'custom-columns={columns}')}"


def _list_table_rows(title: str, command: str, columns: str) -> Script[list[list[str]]]:
    result = yield from run_step(Ask(title=title, run=_with_columns(command, columns), retry=_RETRY))
    return [line.split() for line in result.out.splitlines() if line.strip()]
