"""Creates certificate authorities, self-signed or signed by an old CA, and the key for tokens of service accounts."""

from __future__ import annotations

import datetime
from typing import TYPE_CHECKING

from sloth.certificates.ca_rotation_stages import Authority
from sloth.model.secret import Secret

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.hazmat.primitives.asymmetric.types import CertificateIssuerPrivateKeyTypes
    from cryptography.x509 import Certificate

YEARS = 10  # as kubeadm's own (kubernetes/kubernetes: cmd/kubeadm/app/constants, CACertificateValidityPeriod)
BACKDATED = datetime.timedelta(days=1)  # this clock may be ahead of the nodes', which would trust nobody until then


def create_ca(name: str) -> tuple[str, Secret]:
    """Create a CA, and return its certificate and key (ECDSA P-256) as PEM. The certificate is valid from yesterday."""
    key = _generate_key()
    return _encode_certificate(_sign_ca_certificate(name, key)), _encode_private_key(key)


def create_cross_signed_ca(name: str, old: str, old_key: Secret) -> Authority:
    """Create a root CA and a CA below it. The first certificate in `old` also signs the root, with `old_key`.

    `new` is the authority and its root; `old` is the same root signed by the old authority, followed by the old certificates.
    Components that trust either accept the signed certificates: the topology of docs.k3s.io, "k3s certificate", "Rotating
    Self-Signed CA Certificates". The root's key is not kept. Raises ValueError for an invalid certificate or key.
    """
    from cryptography.hazmat.primitives.serialization import load_pem_private_key
    from cryptography.x509 import load_pem_x509_certificates

    signer = load_pem_x509_certificates(old.encode())[0]
    signing: CertificateIssuerPrivateKeyTypes = load_pem_private_key(old_key.reveal().encode(), None)  # type: ignore[assignment]
    root_key, key = _generate_key(), _generate_key()
    root = _sign_ca_certificate(f"{name} root", root_key)
    crossed = _sign_ca_certificate(f"{name} root", root_key, by=signer, with_key=signing)
    own = _sign_ca_certificate(name, key, by=root, with_key=root_key)
    return Authority(
        old=_encode_certificate(crossed) + old,
        new=_encode_certificate(own) + _encode_certificate(root),
        key=_encode_private_key(key),
    )


def create_service_account_key() -> Secret:
    """Generate a private key for service account tokens, as PEM.

    The key is RSA, like kubeadm's default, because verifiers outside the cluster expect RS256.
    """
    from cryptography.hazmat.primitives.asymmetric import rsa

    return _encode_private_key(rsa.generate_private_key(public_exponent=65537, key_size=2048))


def derive_public_key(key: Secret) -> str:
    """Return the public half of a private key, both PEM."""
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key

    public = load_pem_private_key(key.reveal().encode(), None).public_key()
    return public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()


def _sign_ca_certificate(
    name: str,
    key: EllipticCurvePrivateKey,
    by: Certificate | None = None,
    with_key: CertificateIssuerPrivateKeyTypes | None = None,
) -> Certificate:
    """Return a CA certificate, which is self-signed unless the issuer `by` is given."""
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.x509 import (
        AuthorityKeyIdentifier,
        BasicConstraints,
        CertificateBuilder,
        KeyUsage,
        Name,
        NameAttribute,
        SubjectKeyIdentifier,
        random_serial_number,
    )
    from cryptography.x509.oid import NameOID

    subject = Name([NameAttribute(NameOID.COMMON_NAME, name)])
    now = datetime.datetime.now(datetime.UTC)
    usage = KeyUsage(
        digital_signature=True,
        key_encipherment=True,
        key_cert_sign=True,
        content_commitment=False,
        data_encipherment=False,
        key_agreement=False,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    builder = CertificateBuilder(
        issuer_name=by.subject if by else subject,
        subject_name=subject,
        public_key=key.public_key(),
        serial_number=random_serial_number(),
        not_valid_before=now - BACKDATED,
        not_valid_after=now + datetime.timedelta(days=365 * YEARS),
    )
    builder = builder.add_extension(BasicConstraints(ca=True, path_length=None), critical=True)
    builder = builder.add_extension(usage, critical=True)
    builder = builder.add_extension(SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    if by:  # a root names no other signer: that is what K3s tells it by
        known = by.extensions.get_extension_for_class(SubjectKeyIdentifier).value
        builder = builder.add_extension(AuthorityKeyIdentifier.from_issuer_subject_key_identifier(known), critical=False)
    return builder.sign(with_key or key, SHA256())


def _generate_key() -> EllipticCurvePrivateKey:
    from cryptography.hazmat.primitives.asymmetric import ec

    return ec.generate_private_key(ec.SECP256R1())


def _encode_certificate(certificate: Certificate) -> str:
    from cryptography.hazmat.primitives.serialization import Encoding

    return certificate.public_bytes(Encoding.PEM).decode()


def _encode_private_key(key: CertificateIssuerPrivateKeyTypes) -> Secret:
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    return Secret(key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption()).decode())
