"""Replaces the key that signs the tokens of service accounts.

The API server trusts every key in sa.pub, which it reads at its start.
"""

from __future__ import annotations

from sloth.api import Ask, Do, Node, Put, Script, Secret, Step, TokenKeys, run_steps

from .static_pods import restart

_PUBLIC = "/etc/kubernetes/pki/sa.pub"
_PRIVATE = "/etc/kubernetes/pki/sa.key"
_RESTART_DUE = "/run/sloth/token-keys.due"  # in /run, because a reboot restarts everything


def read_keys() -> Script[TokenKeys]:
    """Read the node's public keys."""
    trusted, signer, loaded = yield from run_steps(
        [
            Ask(title="read the trusted keys", run=f"cat {_PUBLIC}"),
            Ask(title="read which key signs", run=f"openssl pkey -in {_PRIVATE} -pubout"),
            Ask(title="check that the keys are loaded", run=f"test ! -e {_RESTART_DUE}", check=False),
        ]
    )
    return TokenKeys.parse(trusted=trusted.out, signer=signer.out, is_loaded=loaded.ok)


def apply_keys(node: Node, trusted: frozenset[str], key: Secret | None) -> Script[None]:
    """Write the keys, and restart the API server and the controller manager, which read the keys."""
    files: list[Step] = [Put(path=_PUBLIC, content="".join(sorted(trusted)), mode=0o600)]
    if key:
        files.append(Put(path=_PRIVATE, content=key, mode=0o600))
    yield [
        Do(title="record that a restart is due", run=f"mkdir -p /run/sloth && touch {_RESTART_DUE}"),
        *files,
        *restart("kube-apiserver", node),
        *restart("kube-controller-manager", node),
        Do(title="record the restart", run=f"rm -f {_RESTART_DUE}"),
    ]
