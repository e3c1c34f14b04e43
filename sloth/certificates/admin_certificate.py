"""Issues the administrator's client certificate for use outside the nodes.

This certificate is valid for one year. The administrator's certificate on the nodes is valid for ten years.
"""

from __future__ import annotations

import base64
import json
from datetime import UTC, datetime, timedelta
from shlex import quote

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID

from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.secret import Secret

LIFETIME = timedelta(days=365)
_CERTIFICATE, _KEY = "client-certificate-data", "client-key-data"


def issue_admin_kubeconfig(kubeconfig: Secret, authority: str) -> Script[tuple[Secret, datetime | None]]:
    """On a control-plane node: return its kubeconfig with a new key and certificate for the same user, and their expiry.

    `authority` is the path of the clients' CA, without `.crt` and `.key`.
    """
    document = json.loads(kubeconfig.reveal())
    if not document.get("users"):  # a dry run returns an empty kubeconfig
        return kubeconfig, None
    user = document["users"][0]["user"]
    own, *chain = x509.load_pem_x509_certificates(base64.b64decode(user[_CERTIFICATE]))
    key, end = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC) + LIFETIME
    # OpenSSL 3.0 cannot backdate a certificate, but it can sign one again. The start is one that the nodes accept already.
    draft = x509.CertificateBuilder(own.subject, own.subject, key.public_key(), 1, own.not_valid_before_utc, end)
    draft = draft.add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH]), critical=False)
    text = draft.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()
    sign = f"openssl x509 -CA {authority}.crt -CAkey {authority}.key -preserve_dates -set_serial {x509.random_serial_number()}"
    signed = yield from run_step(Ask(title="sign the administrator's certificate", run=f"echo {quote(text)} | {sign}"))
    certificates = [x509.load_pem_x509_certificate(signed.out.encode()), *chain]
    private = key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())
    user[_CERTIFICATE] = base64.b64encode(b"".join(each.public_bytes(Encoding.PEM) for each in certificates)).decode()
    user[_KEY] = Secret(base64.b64encode(private).decode()).reveal()  # the masker knows it from here on
    return Secret(json.dumps(document)), end
