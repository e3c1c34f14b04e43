"""Selects the key of the records from $SLOTH_SECRETS_PROVIDER: a passphrase or a key management service."""

from __future__ import annotations

import os
from pathlib import Path

from sloth.errors import CredentialsError
from sloth.model import hide_secret_env_variables
from sloth.state.aes_gcm_file_format import Keys
from sloth.state.passphrase import SOURCES, passphrase

_UNSUPPORTED_SCHEMES = ("gcpkms://", "azurekeyvault://", "hashivault://")


def select_state_key(root: Path, cluster: str, *, shared: bool) -> Keys:
    """Return the passphrase, or the service's key for this cluster.

    `shared` = the state is not on this machine, so no key may be generated here. Raises CredentialsError, StateError.
    """
    provider = os.environ.get("SLOTH_SECRETS_PROVIDER", "passphrase").strip()
    if not provider:  # a CI job's variable that is missing: a passphrase would take the service's place without a word
        raise CredentialsError(
            "credentials/secrets-provider",
            "$SLOTH_SECRETS_PROVIDER is set but empty",
            where="$SLOTH_SECRETS_PROVIDER",
            hint="unset SLOTH_SECRETS_PROVIDER",
        )
    if provider.startswith("awskms://"):
        from sloth.state.kms_aws import AwsKms

        return AwsKms(provider, cluster, lambda: passphrase(root))
    if provider != "passphrase":
        known = "passphrase, awskms://KEY?region=REGION"
        what = "is not supported" if provider.startswith(_UNSUPPORTED_SCHEMES) else "is unknown"
        raise CredentialsError(
            "credentials/secrets-provider",
            f"the secrets provider {provider} {what}",
            detail=f"known: {known}",
            where="$SLOTH_SECRETS_PROVIDER",
            hint="export SLOTH_SECRETS_PROVIDER=passphrase",
        )
    if shared and not any(name in hide_secret_env_variables.get_environment_with_secrets() for name in SOURCES):
        raise CredentialsError(
            "credentials/shared-passphrase",
            "shared state needs a passphrase that others can use too, not a key generated on this machine",
            detail=f"set one of {', '.join(SOURCES)}, or SLOTH_SECRETS_PROVIDER\nif a colleague has set it up, ask for theirs",
            hint=f"export SLOTH_PASSPHRASE_FILE={root / 'key'}"
            if (root / "key").is_file()
            else "read -rs SLOTH_PASSPHRASE && export SLOTH_PASSPHRASE",
        )
    return passphrase(root)
