"""Certificates as Go takes them, since kubectl is what people compare with."""

import ssl
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from sloth.errors import CredentialsError, KubernetesError
from sloth.kube import Client
from sloth.kube.connection import Connection
from sloth.kube.credentials import Credentials
from sloth.kube.faults import ApiError
from sloth.kube.kubeconfig import load
from sloth.kube.pem import describe_validity_problem, extract_certificates, extract_private_key
from sloth.model.secret import Secret
from tests.kube.conftest import QUICK
from tests.kube.trust import loopback
from tests.kube.trust.loopback import TlsKube, authority, server_context

NOW = datetime.now(UTC)


def certificate(days, name="me", key=None, subject=None):
    """Valid until that many days from now, signed by a key that nobody knows; its PEM and its key's."""
    signer, key = ec.generate_private_key(ec.SECP256R1()), key or ec.generate_private_key(ec.SECP256R1())
    issuer = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    end = NOW + timedelta(days=days)
    made = x509.CertificateBuilder(issuer, subject or issuer, key.public_key(), 7, end - timedelta(days=365), end)
    made = made.add_extension(x509.BasicConstraints(ca=subject is not None, path_length=None), critical=True)
    private = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return made.sign(signer, hashes.SHA256()).public_bytes(serialization.Encoding.PEM), private


@pytest.fixture
def server(tmp_path):
    with TlsKube(server_context(tmp_path, "127.0.0.1")) as made:
        yield made


def asked(server, **more):
    connection = Connection(server.url, token=server.connection.token, **{"ca": authority(), **more})
    with Client(connection, policy=QUICK) as client:
        return client.get("namespaces", "default")


def test_an_authority_without_key_identifiers_is_trusted_whatever_python_s_defaults_are(server, monkeypatch):
    real = ssl.create_default_context

    def of_python_3_13(*words, **more):
        made = real(*words, **more)
        made.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
        return made

    monkeypatch.setattr(ssl, "create_default_context", of_python_3_13)
    assert asked(server)


def test_an_authority_that_another_one_signed_is_trusted_alone(server):
    key, root = loopback._authority()
    signed, _ = certificate(30, "above", key, root.subject)
    assert asked(server, ca="Zertifikat für alle\n".encode() + signed)


def test_of_several_authorities_one_that_cannot_be_read_is_passed_over(server):
    """Go: crypto/x509, CertPool.AppendCertsFromPEM."""
    broken = b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
    assert asked(server, ca=broken + authority().replace(b"\n", b"\r\n"))


@pytest.mark.parametrize(
    "text",
    [
        b"-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n",
        b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
        b"-----BEGIN CERTIFICATE-----\\nAAAA\\n-----END CERTIFICATE-----\\n",
        "-----BEGIN CERTIFICATE-----\nÄ\n-----END CERTIFICATE-----\n".encode(),
    ],
)
def test_text_without_a_certificate_is_no_authority(server, text):
    with pytest.raises(KubernetesError) as caught:
        asked(server, ca=text)
    assert caught.value.code == "kube/config-broken"


@pytest.mark.parametrize("form", ["PKCS8", "TraditionalOpenSSL"])
def test_a_key_with_a_passphrase_is_named(server, form):
    chain, key = certificate(10)
    private = serialization.load_pem_private_key(key, None)
    phrase = serialization.BestAvailableEncryption(b"a phrase")
    key = private.private_bytes(serialization.Encoding.PEM, getattr(serialization.PrivateFormat, form), phrase)
    with pytest.raises(CredentialsError) as caught:
        asked(server, client_certificate=chain, client_key=Secret(key.decode()))
    assert "passphrase" in caught.value.detail


@pytest.mark.parametrize(
    ("renewal", "hint"),
    [
        ("sloth certs rotate --cluster demo", "sloth certs rotate --cluster demo"),
        ("", "made by sloth: `sloth kubeconfig --merge`"),
    ],
)
def test_a_client_certificate_that_ran_out_is_named(server, renewal, hint):
    chain, key = certificate(-1)
    server.tokens.clear()
    connection = Connection(
        server.url, ca=authority(), client_certificate=chain, client_key=Secret(key.decode()), renewal=renewal
    )
    with Client(connection, policy=QUICK) as client, pytest.raises(ApiError) as caught:
        client.get("namespaces", "default")
    assert (caught.value.code, caught.value.status, caught.value.exit) == ("kube/unauthorized", 401, 11)
    assert f"ran out on {NOW - timedelta(days=1):%Y-%m-%d}" in caught.value.summary
    assert caught.value.hint.endswith(hint)


def test_a_refused_certificate_gets_the_remedy_of_its_connection(server):
    chain, key = certificate(10)
    server.tokens.clear()
    finish = "sloth certs rotate --ca"
    connection = Connection(server.url, ca=authority(), client_certificate=chain, client_key=Secret(key.decode()), renewal=finish)
    with Client(connection, policy=QUICK) as client, pytest.raises(ApiError) as caught:
        client.get("namespaces", "default")
    assert (caught.value.code, caught.value.hint) == ("kube/unauthorized", finish)


def test_only_a_certificate_that_is_not_valid_now_is_blamed():
    assert describe_validity_problem(certificate(10)[0]) == ""
    assert "clock" in describe_validity_problem(certificate(400)[0])
    assert describe_validity_problem(b"no certificate") == ""


def test_one_file_may_hold_certificate_and_key_as_the_kubelet_s_does():
    chain, key = certificate(10)
    both = b"subject=me\n" + chain.replace(b"\n", b"\r\n") + key
    assert extract_certificates(both).split() == chain.split()
    assert extract_private_key(both) == key


@pytest.mark.parametrize(
    "user", ["token: secret", "username: a, password: secret", "tokenFile: /nowhere", "exec: {command: /nowhere, apiVersion: v0}"]
)
def test_credentials_are_not_sent_through_a_network_without_tls(tmp_path, user):
    """As kubectl: client-go, ClientConfig, "only try to read the auth information if we are secure"."""
    path = tmp_path / "config"
    path.write_text(
        f"clusters: [{{name: c, cluster: {{server: 'http://192.0.2.1'}}}}]\nusers: [{{name: u, user: {{{user}, as: jane}}}}]\n"
        "contexts: [{name: c, context: {cluster: c, user: u}}]\ncurrent-context: c\n"
    )
    connection = load(path).connection()
    assert Credentials(connection).headers() == {}
    assert connection.acting_as is not None


def test_a_fake_api_server_on_this_machine_is_sent_its_token(fake, tmp_path):
    path, token = tmp_path / "config", next(iter(fake.tokens))
    path.write_text(
        f"clusters: [{{name: c, cluster: {{server: '{fake.url}'}}}}]\nusers: [{{name: u, user: {{token: {token}}}}}]\n"
        "contexts: [{name: c, context: {cluster: c, user: u}}]\ncurrent-context: c\n"
    )
    with Client(load(path).connection(), policy=QUICK) as client:
        assert client.get("namespaces", "default")
