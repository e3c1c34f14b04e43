"""Which certificate authorities sloth trusts when it sends a request from this machine."""

from __future__ import annotations

import os
import ssl
import sys
from contextlib import suppress
from pathlib import Path

_HAS_KEYCHAIN = sys.platform == "darwin"
# Where Debian and Alpine, Fedora and RHEL, and SUSE put the bundle that their tools for adding an authority write.
_SYSTEM_BUNDLES = (
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
)


def create_tls_context(authorities: str = "") -> ssl.SSLContext:
    """Return a client's context that trusts the system's store, SSL_CERT_FILE, SSL_CERT_DIR and `authorities` (PEM).

    docs/decisions/0057-certificates.md says why macOS and Linux differ.
    """
    context = _create_keychain_context() if _HAS_KEYCHAIN else _create_openssl_context()
    _relax_format_checks(context)
    if authorities:
        context.load_verify_locations(cadata=authorities)
    return context


def create_private_tls_context(*, file: str | None = None, authorities: str | None = None) -> ssl.SSLContext:
    """Return a client's context that trusts only the authorities in `file` or `authorities` (PEM); without any, Python's own.

    Raises OSError if they cannot be read.
    """
    context = ssl.create_default_context(cafile=file, cadata=authorities)
    _relax_format_checks(context)
    return context


def find_ca_bundle() -> str:
    """Return the file of trusted authorities: SSL_CERT_FILE, else the system's, else Python's; "" if there is none."""
    candidates = (os.environ.get("SSL_CERT_FILE"), *_SYSTEM_BUNDLES, ssl.get_default_verify_paths().cafile)
    return next((path for path in candidates if path and Path(path).is_file()), "")


def _relax_format_checks(context: ssl.SSLContext) -> None:
    # Python 3.13 began to refuse authorities that curl and Docker accept, such as those of many companies' proxies.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT


def _create_openssl_context() -> ssl.SSLContext:
    context = ssl.create_default_context()
    # A Python from conda or uv has a bundle of its own, or none, and would miss what the administrator has added.
    bundle, own_bundle = find_ca_bundle(), ssl.get_default_verify_paths().cafile
    if bundle and not (own_bundle and Path(bundle).samefile(own_bundle)):
        with suppress(OSError):  # as OpenSSL passes over its default file if that is unreadable
            context.load_verify_locations(bundle)
    return context


def _create_keychain_context() -> ssl.SSLContext:
    import truststore  # loads the system's frameworks

    context = truststore.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # On macOS, truststore reads no variable. It adds the certificates that are loaded, which those of a folder are not.
    context.set_default_verify_paths()
    for folder in filter(None, os.environ.get("SSL_CERT_DIR", "").split(os.pathsep)):
        for path in Path(folder).glob("*.[0-9]"):
            with suppress(OSError):
                context.load_verify_locations(path)
    return context
