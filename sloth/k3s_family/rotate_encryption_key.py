"""Rotates the key for Secrets at rest in stages; all servers have a stage before the next one starts.

`secrets-encrypt prepare`, `rotate`, `reencrypt`, and a restart of every server after each: docs.rke2.io "Secrets Encryption",
"Encryption Key Rotation Classic". The newer `rotate-keys` has one server write with a key that the others get only afterwards:
until then they cannot read Secrets (k3s-io/k3s pkg/server/handlers/secrets-encrypt.go). Output of `status --output json`
(`stage`, `hashmatch`, which is omitted if false): the same file. RKE2's API server is a pod that survives the restart and reads
its keys once a minute, so it is asked for its keys (k8s.io/apiserver pkg/server/options/encryptionconfig).
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from sloth.errors import KubernetesError
from sloth.k3s_family.node_membership_steps import wait_until_ready
from sloth.k3s_family.prepare_host_steps import build_restart_step
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Script, Wait, run_steps
from sloth.node_setup.admin_kubectl_commands import WHY

_REENCRYPT_TIMEOUT = 3600.0  # seconds: some five Secrets are rewritten in a second
_NEXT = {"start": "prepare", "reencrypt_finished": "prepare", "prepare": "rotate", "rotate": "reencrypt"}
_TITLES = {"prepare": "create a new key", "rotate": "encrypt with the new key", "reencrypt": "rewrite all Secrets"}
_WRITING = ("reencrypt_request", "reencrypt_active")


def advance_key_rotation(node: Node, variant: K3sVariant) -> Script[bool]:
    """Start the next stage of the key rotation on one server, and return whether another stage follows.

    If the servers' keys differ, or a server is still writing, an earlier run was interrupted, and all servers restart first. A
    server that was writing then returns to the previous stage, in which all servers have both keys.
    """
    status = _build_status_command(variant)
    wait = Wait(
        title="wait for the state of the encryption keys",
        until=f"{status} 2>/dev/null | grep -q '\"stage\"'",
        diagnose=f"{status}; {WHY}",
        hint=f"sloth ssh {node.name} -- journalctl -u {variant.server_unit} -n 50",
    )
    ask = Ask(
        title="read the stage of the key rotation", run=f'echo "$({status})"', expected='{"stage": "start", "hashmatch": true}'
    )
    said = _parse_rotation_status((yield from run_steps([wait, ask]))[1].out, node, variant)
    stage = str(said["stage"])
    if stage in _WRITING or not said.get("hashmatch"):
        return stage != "reencrypt_finished"
    verb = _NEXT[stage]
    yield Do(
        title=_TITLES[verb],
        run=f"{variant.binary} secrets-encrypt {verb} {variant.itself} >/dev/null",
        timeout=120.0,
        hint=f"sloth ssh {node.name} -- journalctl -u {variant.server_unit} -n 50",
    )
    if verb != "reencrypt":
        return True
    yield Wait(
        title="wait until all Secrets are rewritten",
        until=f'{status} 2>/dev/null | grep -qE \'"stage": ?"reencrypt_finished"\'',
        timeout=_REENCRYPT_TIMEOUT,
        every=2.0,
        diagnose=f"{status}; {WHY}",
        hint="sloth certs rotate --encryption-key",
    )
    return False


def reload_encryption_keys(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Restart this server, which loads the keys when it starts, and wait until its API server has them."""
    restart = build_restart_step(node, variant, "the keys")
    has = Wait(
        title="wait until the API server has the keys",
        until=_build_keys_loaded_condition(variant),
        timeout=180.0,
        every=2.0,
        diagnose=f"{_build_status_command(variant)}; {WHY}",
        hint=f"sloth ssh {node.name} -- journalctl -u {variant.server_unit} -n 50",
    )
    yield [restart, wait_until_ready(node, variant), has]


def wait_for_matching_keys(variant: K3sVariant) -> Script[None]:
    """Wait until every server has the same keys."""
    yield Wait(
        title="wait until all control-plane nodes have the same keys",
        until=f"{_build_status_command(variant)} 2>/dev/null | grep -qE '\"hashmatch\": ?true'",
        timeout=120.0,
        diagnose=_build_status_command(variant),
        hint="sloth certs rotate --encryption-key",
    )


def _build_status_command(variant: K3sVariant) -> str:
    return f"{variant.binary} secrets-encrypt status {variant.itself} --output json"


def _build_keys_loaded_condition(variant: K3sVariant) -> str:
    """Shell condition: this node's API server uses the current file."""
    kube = f"kubectl --kubeconfig {variant.kubeconfig} --cache-dir /run/sloth/kubectl --request-timeout=10s"
    digest = f"$(sha256sum <{variant.data}/server/cred/encryption-config.json | cut -d' ' -f1)"
    metric = "apiserver_encryption_config_controller_last_config_info"
    return f'{kube} get --raw /metrics 2>/dev/null | grep "^{metric}" | grep -qF "sha256:{digest}"'


def _parse_rotation_status(text: str, node: Node, variant: K3sVariant) -> Mapping[str, Any]:
    try:
        said = json.loads(text)
    except ValueError:
        said = None
    if not isinstance(said, dict) or said.get("stage") not in (*_NEXT, *_WRITING):
        raise KubernetesError(
            "encryption/unknown-stage",
            f"{variant.name} on {node.name} does not report the stage of its key rotation",
            detail=text,
            where=node.name,
            hint=f"sloth ssh {node.name} -- {variant.name} secrets-encrypt status",
        )
    return said
