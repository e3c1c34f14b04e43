"""The keys of a cluster's backups: one for encryption, and one for nodes to sign with."""

from __future__ import annotations

import base64
import datetime
from collections.abc import Sequence

from sloth.backup.read_key_certificate import REPLACES
from sloth.backup.read_key_certificate import compute_fingerprint as compute_fingerprint  # noqa: PLC0414
from sloth.backup.state_entries import Keys
from sloth.errors import KubernetesError
from sloth.model.secret import Secret

_BITS = 3072  # as strong as AES-128 (NIST SP 800-57 part 1, table 2)
_YEARS = 100  # it only carries a public key: nothing looks at its dates


def generate_backup_keys(cluster: str, replacing: Sequence[Keys] = ()) -> Keys:
    """Generate new backup keys for a cluster."""
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
    from cryptography.x509 import (
        CertificateBuilder,
        Name,
        NameAttribute,
        SubjectAlternativeName,
        UniformResourceIdentifier,
        random_serial_number,
    )
    from cryptography.x509.oid import NameOID

    key = rsa.generate_private_key(65537, _BITS)
    name = Name([NameAttribute(NameOID.COMMON_NAME, f"sloth backup {cluster}")])
    now = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)
    builder = CertificateBuilder().subject_name(name).issuer_name(name).public_key(key.public_key())
    builder = builder.serial_number(random_serial_number()).not_valid_before(now)
    if replacing:
        replaced = [UniformResourceIdentifier(REPLACES + compute_fingerprint(keys.certificate)) for keys in replacing]
        builder = builder.add_extension(SubjectAlternativeName(replaced), critical=False)
    certificate = builder.not_valid_after(now.replace(year=now.year + _YEARS)).sign(key, SHA256())
    signer = ec.generate_private_key(ec.SECP256R1())

    def private(of: rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey) -> Secret:
        return Secret(of.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode())

    return Keys(
        certificate=certificate.public_bytes(Encoding.PEM).decode(),
        key=private(key),
        signing_key=private(signer),
        signing_public=signer.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode(),
    )


def append_signature(line: bytes, signing_key: Secret) -> bytes:
    """Return `line` followed by its signature, in the format in which a node stores a manifest."""
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    key = load_pem_private_key(signing_key.reveal().encode(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)  # noqa: S101  sloth made it
    return line + base64.b64encode(key.sign(line, ec.ECDSA(SHA256()))) + b"\n"


def check_signature(line: bytes, signature: str, public: str, name: str) -> None:
    """Verify the signature. Raises KubernetesError `backup/forged` if no node of this cluster created the signature."""
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import load_pem_public_key

    key = load_pem_public_key(public.encode())
    assert isinstance(key, ec.EllipticCurvePublicKey)  # noqa: S101  sloth made it
    try:
        key.verify(base64.b64decode(signature, validate=True), line, ec.ECDSA(SHA256()))
    except (InvalidSignature, ValueError) as error:
        raise KubernetesError(
            "backup/forged",
            f"{name} has no valid signature of a node of this cluster, so it was not used",
            where=name,
            hint="sloth backup list",
        ) from error
