"""Replaces the key that signs the tokens of service accounts, and the tokens in pods and Secrets.

The API server trusts every key in sa.pub, which it reads at its start. The controller manager fills a token's Secret whenever the
token is missing: kubernetes/kubernetes, pkg/controller/serviceaccount/tokens_controller.go.
"""

from __future__ import annotations

import re
from shlex import quote

from sloth.api import Ask, Cluster, Do, Node, Put, Retry, Script, Secret, Step, TokenKeys, Wait, run_step, run_steps

from .kubelet import restart_kubelet
from .layout import QUICK
from .static_pods import restart
from .text import text

_PUBLIC = "/etc/kubernetes/pki/sa.pub"
_PRIVATE = "/etc/kubernetes/pki/sa.key"
# Both are in /run, because a reboot restarts everything.
_RESTART_DUE = "/run/sloth/token-keys.due"
_RENEWED = "/run/sloth/tokens.renewed"
_PEM = re.compile(r"-----BEGIN .+?-----END [A-Z ]+-----", re.DOTALL)
_RETRY = Retry(attempts=5, delay=3.0, reason="the API server may have just started")
_SECRETS = f"kubectl get secrets -A --field-selector type=kubernetes.io/service-account-token {QUICK}"
_NAME = "SPACE:.metadata.namespace,NAME:.metadata.name"
_OWNER = ".metadata.ownerReferences[0]"
_NONE = "<none>"  # an empty column


def read_keys() -> Script[TokenKeys]:
    """Read the node's public keys."""
    trusted, signer, loaded = yield from run_steps(
        [
            Ask(title="read the trusted keys", run=f"cat {_PUBLIC}"),
            Ask(title="read which key signs", run=f"openssl pkey -in {_PRIVATE} -pubout"),
            Ask(title="check that they are loaded", run=f"test ! -e {_RESTART_DUE}", check=False),
        ]
    )
    keys = frozenset(f"{key}\n" for key in _PEM.findall(trusted.out))
    return TokenKeys(trusted=keys, signer=f"{signer.out.strip()}\n", is_loaded=loaded.ok)


def apply_keys(node: Node, trusted: frozenset[str], key: Secret | None) -> Script[None]:
    """Write the keys, and restart both programs that read them."""
    files: list[Step] = [Put(path=_PUBLIC, content="".join(sorted(trusted)), mode=0o600)]
    if key:
        files.append(Put(path=_PRIVATE, content=key, mode=0o600))
    yield [
        Do(title="note that a restart is due", run=f"mkdir -p /run/sloth && touch {_RESTART_DUE}"),
        *files,
        *restart("kube-apiserver", node),
        *restart("kube-controller-manager", node),
        Do(title="note the restart", run=f"rm -f {_RESTART_DUE}"),
    ]


def renew_secrets() -> Script[list[str]]:
    """Have the controller manager write a new token into each token's Secret. Returns what their owners must do."""
    rows = yield from _list("list the Secrets with tokens", _SECRETS, f"{_NAME},IMMUTABLE:.immutable")
    patch = quote('{"data":{"token":null}}')
    notes = []
    for space, name, immutable in rows:
        if immutable == "true":
            notes.append(f"the Secret {space}/{name} is immutable, and its token stops working: recreate the Secret")
            continue
        secret = f"secret {quote(name)} -n {quote(space)} {QUICK}"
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


def renew_pods(node: Node, cluster: Cluster) -> Script[list[str]]:
    """Restart the kubelet, which then requests all tokens again. Returns the pods that have not got theirs."""
    script = text("await-tokens.sh", PODS="/var/lib/kubelet/pods", LOGS="/var/log/pods", SINCE=_RENEWED, SECONDS="120")
    results = yield from run_steps(
        [
            Do(title="note the time", run=f"mkdir -p /run/sloth && touch {_RENEWED}"),
            *restart_kubelet(node, cluster),
            Do(title="wait for the pods' new tokens", run=f"(\n{script})"),
        ]
    )
    return results[-1].out.split()


def restart_network_pods(node: Node, *, waits: bool) -> Script[None]:
    """Replace the node's pods of DaemonSets that have a token and the host's network: Calico, for one, copies a token to disk.

    They are deleted, because a rollout would wait for every node that is off. `OnDelete` leaves restarts to the owner.
    """
    listed = f"kubectl get daemonsets -A {QUICK}"
    sets = yield from _list("list DaemonSets", listed, "UID:.metadata.uid,STRATEGY:.spec.updateStrategy.type")
    rolling = {uid for uid, strategy in sets if strategy != "OnDelete"}
    pods = f"kubectl get pods -A --field-selector spec.nodeName={node.name},spec.hostNetwork=true {QUICK}"
    lifetime = "TOKEN:.spec.volumes[*].projected.sources[*].serviceAccountToken.expirationSeconds"
    rows = yield from _list("list the network's pods", pods, f"{_NAME},OWNER:{_OWNER}.uid,{lifetime}")
    state = f'OWNER:{_OWNER}.uid,DELETED:.metadata.deletionTimestamp,READY:.status.conditions[?(@.type=="Ready")].status'
    for space, name, owner, token in rows:
        if owner not in rolling or token == _NONE:
            continue
        delete = f"kubectl delete pod {quote(name)} -n {quote(space)} --ignore-not-found --wait=false {QUICK}"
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


def _list(title: str, command: str, columns: str) -> Script[list[list[str]]]:
    result = yield from run_step(Ask(title=title, run=_with_columns(command, columns), retry=_RETRY))
    return [line.split() for line in result.out.splitlines() if line.strip()]
