"""Recognizes files that are credentials."""

from __future__ import annotations

from fnmatch import fnmatch

from sloth.model.redaction.secret_patterns import find_private_keys, list_url_credentials

_CREDENTIALS = ("*.env", "*.key", "*.p12", "*.pfx", "*.jks", "*.sloth", "kubeconfig", "*.kubeconfig", "*.tfstate")
# They may name a private package index, with its password or token in the address.
_OF_INSTALLERS = (
    "pyproject.toml",
    "uv.toml",
    "pylock*",
    "*.lock",
    "*.txt",
    "*.in",
    "pip.conf",
    "pip.ini",
    "pipfile",
    "setup.cfg",
)


def is_credential_file(name: str, content: bytes) -> bool:
    """Whether a file is a credential by its name, or has a private key or the login of a package index."""
    if any(fnmatch(name.lower(), pattern) for pattern in _CREDENTIALS):
        return True
    text = content.decode("latin-1")
    is_of_installer = any(fnmatch(name.lower(), pattern) for pattern in _OF_INSTALLERS)
    if is_of_installer and any("$" not in login for login in list_url_credentials(text)):
        return True
    return any(find_private_keys(text))
