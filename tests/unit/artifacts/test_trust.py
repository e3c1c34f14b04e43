"""Which certificates requests accept, and what is said about the others."""

import datetime
import ipaddress
import ssl
import subprocess
from contextlib import contextmanager

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from sloth.artifacts.http_download import Http, tls_context
from sloth.errors import MachinesError
from sloth.net import tls_trust
from tests.tools import require
from tests.unit.artifacts.web import running

COVERS = ("sloth/net/tls_trust.py",)


@contextmanager
def serving(folder, *, days=(-1, 1), address="127.0.0.1"):
    """A server whose certificate is its own authority, in `authority.pem`, and is valid between these days from now."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test")])
    first, last = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=day) for day in days)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, first, last)
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(address))]), critical=False)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    pem = serialization.Encoding.PEM
    (folder / "authority.pem").write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(pem))
    (folder / "key").write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "authority.pem", folder / "key")
    with running(context) as web:
        web.routes["/"] = b"release"
        yield web


@pytest.fixture(autouse=True)
def no_variables(monkeypatch):
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)


def name_in_variables(variable, folder, monkeypatch):
    if variable == "SSL_CERT_DIR":
        subprocess.run([require("openssl"), "rehash", folder], check=True, capture_output=True)
    monkeypatch.setenv(variable, str(folder if variable == "SSL_CERT_DIR" else folder / "authority.pem"))


@pytest.mark.parametrize("keychain", [False, True])
@pytest.mark.parametrize("place", ["spec", "SSL_CERT_FILE", "SSL_CERT_DIR"])
def test_an_authority_is_trusted_once_it_is_named(tmp_path, monkeypatch, keychain, place):
    monkeypatch.setattr(tls_trust, "_HAS_KEYCHAIN", keychain)
    with serving(tmp_path) as web:
        with pytest.raises(MachinesError):
            Http().read(web.url)
        if place != "spec":
            name_in_variables(place, tmp_path, monkeypatch)
        authorities = (tmp_path / "authority.pem").read_text() if place == "spec" else ""
        assert Http(context=tls_context(authorities)).read(web.url) == b"release"


@pytest.mark.parametrize("variable", ["SSL_CERT_FILE", "SSL_CERT_DIR"])
def test_macos_is_given_the_authorities_of_the_variables(tmp_path, monkeypatch, variable):
    """truststore's _macos.py passes on only what `get_ca_certs` of its inner context lists."""
    monkeypatch.setattr(tls_trust, "_HAS_KEYCHAIN", True)
    with serving(tmp_path):
        name_in_variables(variable, tmp_path, monkeypatch)
    authority = ssl.PEM_cert_to_DER_cert((tmp_path / "authority.pem").read_text())
    assert authority in tls_trust.create_tls_context()._ctx.get_ca_certs(binary_form=True)


def test_the_bundle_of_the_system_counts_although_python_has_its_own(tmp_path, monkeypatch):
    monkeypatch.setattr(tls_trust, "_HAS_KEYCHAIN", False)
    monkeypatch.setattr(tls_trust, "_SYSTEM_BUNDLES", (str(tmp_path / "absent"), str(tmp_path / "authority.pem")))
    with serving(tmp_path) as web:
        assert Http().read(web.url) == b"release"


@pytest.mark.parametrize(
    ("certificate", "hint"),
    [({"days": (-9, -2)}, "date -u"), ({"days": (2, 9)}, "date -u"), ({"address": "192.0.2.1"}, "in a browser")],
)
def test_a_wrong_date_or_name_gets_its_own_hint_at_the_first_attempt(tmp_path, certificate, hint):
    pauses = []
    with serving(tmp_path, **certificate) as web, pytest.raises(MachinesError) as caught:
        Http(context=tls_context((tmp_path / "authority.pem").read_text()), sleep=pauses.append).read(web.url)
    assert (caught.value.code, pauses) == ("artifacts/untrusted-certificate", [])
    assert hint in caught.value.hint


@pytest.mark.parametrize("form", ["file", "authorities"])
def test_a_private_authority_is_trusted_alone_and_without_the_format_checks_of_python_3_13(tmp_path, monkeypatch, form):
    create = ssl.create_default_context

    def create_strictly(**places):
        context = create(**places)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", create_strictly)
    with serving(tmp_path) as web:
        path = tmp_path / "authority.pem"
        context = tls_trust.create_private_tls_context(**{form: str(path) if form == "file" else path.read_text()})
        assert not context.verify_flags & ssl.VERIFY_X509_STRICT
        assert Http(context=context).read(web.url) == b"release"
        assert len(context.get_ca_certs()) == 1
