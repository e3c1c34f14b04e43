"""Builds the TLS context of a connection. On Linux, private keys are never written to a disk."""

from __future__ import annotations

import os
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from sloth.errors import CredentialsError
from sloth.kube.connection import Connection
from sloth.kube.pem import extract_certificates, extract_private_key, is_key_encrypted, split_certificates
from sloth.kube.read_kubeconfig_file_fields import broken
from sloth.model.secret import Secret


def create_trust_context(authorities: bytes) -> ssl.SSLContext:
    """Create a context that trusts `authorities`, or else the system's CAs, as Go does. Raises ValueError for invalid PEM.

    Python 3.13 and later refuse CAs without key identifiers (VERIFY_X509_STRICT), such as the CAs of EKS, whereas Go accepts such
    CAs. Go also trusts every given certificate as a CA, even a certificate that another CA signed, and skips unreadable
    certificates.
    """
    named = [each.decode("ascii", "backslashreplace") for each in split_certificates(authorities)]
    try:
        made = ssl.create_default_context(cadata="".join(named) or None)
    except ssl.SSLError:
        named = [each for each in named if _is_loadable_certificate(each)]
        made = ssl.create_default_context(cadata="".join(named) or None)
    if authorities and not named:
        raise ValueError("it is no PEM certificate")
    made.verify_flags = (made.verify_flags & ~ssl.VERIFY_X509_STRICT) | ssl.VERIFY_X509_PARTIAL_CHAIN
    return made


def _is_loadable_certificate(certificate: str) -> bool:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=certificate)
    except ssl.SSLError:
        return False
    return True


def create_connection_context(connection: Connection, certificate: tuple[bytes, Secret] | None) -> ssl.SSLContext:
    """Create a context that trusts the cluster's CA, or else the system's CAs. `certificate` overrides the connection's own.

    Raises KubernetesError, CredentialsError.
    """
    try:
        made = create_trust_context(connection.ca)
    except ValueError as error:
        raise broken(connection.name, f"`certificate-authority`: {error}") from error
    if connection.insecure:
        made.check_hostname = False
        made.verify_mode = ssl.CERT_NONE
    chain, key = certificate or (connection.client_certificate, connection.client_key)
    if chain and key:
        with _expose_as_path(extract_certificates(chain) + extract_private_key(key.reveal().encode())) as path:
            try:
                made.load_cert_chain(path, password="")  # else OpenSSL asks for one on the terminal
            except (ssl.SSLError, ValueError) as error:
                why = (
                    "the key has a passphrase, and a kubeconfig has no place for one"
                    if is_key_encrypted(key.reveal())
                    else str(error)
                )
                raise CredentialsError(
                    "kube/client-certificate",
                    "the client certificate and its key do not match",
                    detail=why,
                    hint="sloth kubeconfig --merge",
                ) from error
    return made


@contextmanager
def _expose_as_path(text: bytes) -> Iterator[str]:
    """Yield a path from which OpenSSL can read `text`: an in-memory file if the system has one, else a private temporary file."""
    if hasattr(os, "memfd_create"):
        handle = os.memfd_create("client", os.MFD_CLOEXEC)
        try:
            os.write(handle, text)
            yield f"/proc/self/fd/{handle}"
        finally:
            os.close(handle)
        return
    import tempfile

    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "client.pem")
        path.touch(mode=0o600)
        path.write_bytes(text)
        yield str(path)
