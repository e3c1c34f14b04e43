"""Obtains a client certificate from the cluster's signer (kubernetes.io, "Certificates and Certificate Signing Requests").

The private key is generated on this machine and is never sent. The CA's key stays on the nodes.
"""

from __future__ import annotations

import base64
import json
import re
import secrets
from dataclasses import dataclass
from datetime import datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.kube.threads import sleep
from sloth.kube.wire import Object
from sloth.model.secret import Secret
from sloth.model.timeout_factor import stretched
from sloth.operations.logins.validate_user_and_groups import Login

SIGNER_TIMEOUT = 30.0  # seconds for the signer; it takes milliseconds
_POLL_INTERVAL = 0.2
_KIND = "certificatesigningrequests"
_BACKDATED = timedelta(minutes=5)  # by the controller manager, for clocks that are behind


@dataclass(frozen=True, kw_only=True)
class IssuedCertificate:
    """A client certificate and its key, both in PEM format.

    `credential` is the identifier that API servers log for requests made with this certificate.
    """

    certificate: bytes
    key: Secret
    expires: datetime
    credential: str


def generate_request_name(login: Login) -> str:
    """Return a name for the signing request that identifies the user.

    The API server logs only a request's name, not its content.
    """
    words = re.sub(r"[^a-z0-9]+", "-", login.user.lower()).strip("-")
    return "-".join(filter(None, ["sloth-login", words, secrets.token_hex(4)]))


def issue_certificate(client: Client, login: Login, name: str) -> IssuedCertificate:
    """Create, approve and read a certificate signing request, which Kubernetes deletes after an hour. Raises KubernetesError."""
    key = ec.generate_private_key(ec.SECP256R1())
    client.create(_build_signing_request(login, name, key))
    approved = {"type": "Approved", "status": "True", "reason": "SlothKubeconfig", "message": "Approved by sloth kubeconfig."}
    client.patch(_KIND, name, {"status": {"conditions": [approved]}}, subresource="approval")
    pem = _wait_for_signer(client, name)
    certificate = x509.load_pem_x509_certificate(pem)
    expires = certificate.not_valid_after_utc
    if expires - certificate.not_valid_before_utc > timedelta(seconds=login.seconds) + 2 * _BACKDATED:
        raise _not_signed_error(name, f"the signer ignored the time limit: its certificate would last until {expires:%Y-%m-%d}")
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    credential = f"X509SHA256={certificate.fingerprint(hashes.SHA256()).hex()}"
    return IssuedCertificate(certificate=pem, key=Secret(private), expires=expires, credential=credential)


def _build_signing_request(login: Login, name: str, key: ec.EllipticCurvePrivateKey) -> Object:
    groups = [x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, group) for group in login.groups]
    subject = x509.Name([*groups, x509.NameAttribute(x509.NameOID.COMMON_NAME, login.user)])
    request = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    return {
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": {"name": name, "annotations": {"sloth.dev/user": login.user, "sloth.dev/groups": json.dumps(login.groups)}},
        "spec": {
            "request": base64.b64encode(request.public_bytes(Encoding.PEM)).decode(),
            "signerName": "kubernetes.io/kube-apiserver-client",
            "expirationSeconds": login.seconds,
            "usages": ["digital signature", "client auth"],
        },
    }


def _wait_for_signer(client: Client, name: str) -> bytes:
    for _ in range(round(stretched(SIGNER_TIMEOUT) / _POLL_INTERVAL)):
        status = client.get(_KIND, name).get("status") or {}
        if status.get("certificate"):
            return base64.b64decode(status["certificate"])
        for condition in status.get("conditions") or ():
            if condition["type"] in ("Denied", "Failed"):
                raise _not_signed_error(name, f"{condition['type']}: {condition.get('message', '')}")
        sleep(_POLL_INTERVAL)
    raise _not_signed_error(name, f"the controller manager did not sign it within {stretched(SIGNER_TIMEOUT):g} s")


def _not_signed_error(name: str, why: str) -> KubernetesError:
    summary = f"the cluster gave no usable certificate for the request {name}"
    return KubernetesError("kubeconfig/not-signed", summary, detail=why, hint="sloth health")
