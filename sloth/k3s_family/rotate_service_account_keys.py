"""Replaces the keys for the tokens of service accounts on one server.

`certificate rotate-ca` stores a service.key in the datastore, and a server fetches it when it starts or joins (docs.k3s.io "k3s
certificate", "Service-Account Issuer Key Rotation"; docs.rke2.io says the same). Every key in it is trusted, and the first
private one signs (k3s-io/k3s pkg/daemons/control/deps, genServiceAccount). No stage needs `--force`, because each keeps the key
that signs at that time. The command stores all other bootstrap data again, from its server's disk (pkg/server/handlers/cert.go).
"""

from __future__ import annotations

from shlex import quote

from sloth.certificates.service_account_key_type import TokenKeys
from sloth.k3s_family import rotate_encryption_key
from sloth.k3s_family.node_membership_steps import wait_until_ready
from sloth.k3s_family.prepare_host_steps import build_restart_step
from sloth.k3s_family.variant import K3sVariant
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Script, Step, Wait, run_step, run_steps
from sloth.model.secret import Secret
from sloth.node_setup.admin_kubectl_commands import WHY

# While this folder exists, the server may differ from the datastore. It is in /run, because a reboot ends that.
_STAGED = "/run/sloth/token-keys"
_STAGED_KEYS = f"{_STAGED}/tls/service.key"
_AS_KEY_ID = " -outform DER | openssl dgst -sha256 -binary | base64 | tr +/ -_ | tr -d ="


def get_keys_path(variant: K3sVariant) -> str:
    """Return the file with all trusted keys."""
    return f"{variant.data}/server/tls/service.key"


def read_keys(variant: K3sVariant) -> Script[TokenKeys]:
    """Read the public keys. Fails while servers have different encryption keys, as one would store outdated keys for all."""
    path = get_keys_path(variant)
    published = _build_jwks_command(variant)
    encrypts = f"test -s {variant.data}/server/cred/encryption-config.json"
    _, trusted, signer, loaded, encrypted = yield from run_steps(
        [
            Wait(
                title="wait for the API server's keys", until=f"{published} >/dev/null", diagnose=published, hint="sloth health"
            ),
            Ask(title="read the trusted keys", run=_build_public_keys_command(path)),
            Ask(title="read which key signs", run=f"openssl pkey -in {_get_signing_key_path(variant)} -pubout"),
            Ask(
                title="check that the keys are loaded",
                run=f"test ! -e {_STAGED} && {_build_loaded_condition(path, variant)}",
                check=False,
            ),
            Ask(title="check whether Secrets are encrypted", run=encrypts, check=False),
        ]
    )
    if encrypted.ok:
        yield from rotate_encryption_key.wait_for_matching_keys(variant)
    return TokenKeys.parse(trusted=trusted.out, signer=signer.out, is_loaded=loaded.ok)


def apply_keys(node: Node, trusted: frozenset[str], key: Secret | None, variant: K3sVariant) -> Script[None]:
    """Store the service account keys in the datastore, and restart the server with these keys.

    Each server stores the keys itself, so that its own clock dates the keys. A server refuses to start if its key file is newer
    than the file in the datastore (pkg/cluster/bootstrap.go).
    """
    signer = f"{_STAGED}/signer" if key else _get_signing_key_path(variant)
    if key:
        yield Put(path=signer, content=key, mode=0o600)
    public = yield from run_step(Ask(title="read which key will sign", run=f"openssl pkey -in {signer} -pubout"))
    others = sorted(trusted - {f"{public.out.strip()}\n"})
    journal = f"sloth ssh {node.name} -- journalctl -u {variant.server_unit} -n 100"
    steps: list[Step] = [
        Put(path=f"{_STAGED}/others", content="".join(others), mode=0o600),
        Do(
            title="load the keys into the datastore",
            run=f"umask 077 && mkdir -p {_STAGED}/tls && cat {signer} {_STAGED}/others >{_STAGED_KEYS} && "
            f"{variant.binary} certificate rotate-ca {variant.itself} --path={_STAGED} >/dev/null",
            timeout=120.0,
            hint=journal,
        ),
        build_restart_step(node, variant, "the service account keys"),
        Wait(
            title="wait until the API server has the keys",
            until=f"{_build_loaded_condition(_STAGED_KEYS, variant)} && {variant.admin.own_api_answers}",
            timeout=420.0,
            every=2.0,
            diagnose=WHY,
            hint=journal,
        ),
    ]
    if variant.static_pods and others:  # also without `key`: the stage `trust` completes an interrupted `sign`
        steps.append(_restart_controller_manager(variant))
    yield [*steps, Do(title="delete the staged keys", run=f"rm -rf {_STAGED}")]


def restart_kubelet(node: Node, cni: str, variant: K3sVariant) -> list[Step]:
    """Restart the supervisor, which runs the kubelet. Containers keep running."""
    return [build_restart_step(node, variant, "new tokens for its pods"), wait_until_ready(node, variant, cni)]


def _restart_controller_manager(variant: K3sVariant) -> Do:
    """Kill the controller manager, which the kubelet then starts again.

    The old pod may still be running, and would sign Secrets with the old key.
    """
    pattern = quote(f"^([^ ]*/)?kube-controller-manager .*--service-account-private-key-file={_get_signing_key_path(variant)}")
    return Do(
        title="restart the controller manager",
        run=f"for pid in $(pgrep -f {pattern}); do kill $pid; while kill -0 $pid 2>/dev/null; do sleep 1; done; done",
        timeout=120.0,
        hint="sloth health",
    )


def _build_loaded_condition(path: str, variant: K3sVariant) -> str:
    """Return a shell test that the node's API server has exactly the keys in `path`.

    RKE2's old pod briefly outlives a restart. The API server publishes the keys in the file's order, so the order also shows
    which key signs (kubernetes/kubernetes pkg/serviceaccount).
    """
    published = f"""{_build_jwks_command(variant)} | grep -o '"kid":"[^"]*' | cut -d'"' -f4"""
    return f'ids=$({published}) && [ -n "$ids" ] && [ "$ids" = "$({_build_public_keys_command(path, _AS_KEY_ID)})" ]'


def _build_jwks_command(variant: K3sVariant) -> str:
    own_server = f"--kubeconfig {variant.kubeconfig} --cache-dir /run/sloth/kubectl --request-timeout=10s"
    return f"kubectl get --raw /openid/v1/jwks {own_server}"


def _build_public_keys_command(path: str, conversion: str = "") -> str:
    """Return a command that prints the public half of each key, so that no private key leaves the node.

    OpenSSL reads only one key per call.
    """
    program = (
        f'/^-----BEGIN/ {{ to = "openssl pkey " ($0 ~ /PUBLIC/ ? "-pubin" : "-pubout") "{conversion}" }} '
        "to { print | to } "
        '/^-----END/ { close(to); to = "" }'
    )
    return f"awk {quote(program)} {path}"


def _get_signing_key_path(variant: K3sVariant) -> str:
    return f"{variant.data}/server/tls/service.current.key"
