"""What the gateway does with other servers and with certificates: TLS, mTLS, remote keys, traces."""

import ipaddress
import json
import ssl
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from joserfc import jwt
from joserfc.jwk import ECKey
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from sloth.micro.gateway.envoy import token_and_role_filters
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks
from tests.micro.envoy import JWT, KEY, Echo, Gateway, bearer, route, until


def certify(folder, name):
    """A certificate for this machine that is its own authority."""
    key, subject, now = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}"), datetime.now(UTC)
    builder = x509.CertificateBuilder(subject, subject, key.public_key(), 1, now - timedelta(days=1), now + timedelta(days=1))
    names = x509.SubjectAlternativeName([x509.DNSName("localhost"), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
    certificate, pem = builder.add_extension(names, False).sign(key, hashes.SHA256()), serialization.Encoding.PEM
    (folder / name).mkdir()
    (folder / name / "tls.crt").write_bytes(certificate.public_bytes(pem))
    (folder / name / "tls.key").write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    return folder / name


def context(trusted=None, own=None):
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT if trusted else ssl.PROTOCOL_TLS_SERVER)
    if trusted:
        made.load_verify_locations(trusted / "tls.crt")
    if own:
        made.load_cert_chain(own / "tls.crt", own / "tls.key")
    return made


def mount(volume, version):
    """As the kubelet updates a Secret (kubernetes/pkg/volume/util/atomic_writer.go)."""
    (volume / "..data_tmp").symlink_to(version)
    (volume / "..data_tmp").replace(volume / "..data")
    for name in ("tls.crt", "tls.key"):
        if not (volume / name).is_symlink():
            (volume / name).symlink_to(f"..data/{name}")


def test_client_certificates_guard_routes_and_a_renewed_certificate_is_served(tmp_path):
    old, new, ann, stranger = (certify(tmp_path, name) for name in ("old", "new", "ann", "stranger"))
    (volume := tmp_path / "volume").mkdir()
    mount(volume, old)
    tls = {"cert": str(volume / "tls.crt"), "key": str(volume / "tls.key"), "client_ca": str(ann / "tls.crt")}
    routes = [route("GET /open", cache="1h"), route("GET /closed", auth="mtls", cache="1h")]
    with Gateway() as gateway, Echo() as echo:

        def status(line, *of):
            try:
                return gateway(line, context=context(*of)).status
            except (ssl.SSLError, ConnectionError):
                return None

        gateway.serve(routes, echo, tls=tls)
        for path in ("/open", "/closed"):
            assert (
                'Subject="CN=ann"' in gateway(f"GET {path}", context=context(old, ann)).json["headers"]["x-forwarded-client-cert"]
            )
        assert b"CN=ann" not in gateway("GET /open", context=context(old)).body
        assert (status("GET /closed", old), status("GET /closed", old, stranger), status("GET /open", new)) == (401, None, None)
        mount(volume, new)
        until(lambda: status("GET /open", new) == 200)
        gateway.serve(routes, echo, tls=tls | {"require_client_cert": True})
        until(lambda: status("GET /open", new) is None)
        assert status("GET /open", new, ann) == 200


@pytest.mark.parametrize(("trusted", "status"), [("issuer", 200), ("other", 503)])
def test_keys_come_from_a_verified_server_and_roles_from_a_nested_claim(tmp_path, monkeypatch, trusted, status):
    issuer, _ = certify(tmp_path, "issuer"), certify(tmp_path, "other")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / trusted / "tls.crt"))
    claims = {"iss": JWT["issuer"], "aud": "shop", "exp": 2**32, "realm": {"roles": ["admin"]}}
    token = jwt.encode({"alg": "ES256"}, claims, ECKey.import_key(json.loads(KEY)))
    with (
        Gateway() as gateway,
        Echo() as echo,
        Echo("keys", lambda _: (200, {}, JWT["jwks"].encode()), context(own=issuer)) as keys,
    ):
        remote = JWT | {"jwks": f"https://127.0.0.1:{keys.port}/keys", "roles_claim": "realm.roles"}
        gateway.serve([route("GET /x", roles=["admin"])], echo, jwt=remote)
        until(lambda: gateway("GET /x", {"authorization": f"Bearer {token}"}).status == status)
        assert gateway("GET /x", bearer("admin")).status == (403 if status == 200 else 503)
        assert bool(keys.seen) == (status == 200)


def test_keys_follow_the_issuer_and_outlast_its_failure(monkeypatch):
    monkeypatch.setattr(token_and_role_filters, "_KEYS_SECONDS", 1)
    new, answers = create_key(), [(500, {}, b"")]
    with Gateway() as gateway, Echo() as echo, Echo("keys", lambda _: answers[-1]) as issuer:
        gateway.serve([route("GET /x", auth="jwt")], echo, jwt=JWT | {"jwks": f"http://127.0.0.1:{issuer.port}/keys"})
        assert until(lambda: gateway("GET /x", bearer())).json["code"] == "keys-unavailable"
        assert gateway("GET /x").status == 401
        for key in (KEY, new):
            answers.append((200, {}, public_jwks(key).encode()))
            until(lambda key=key: gateway("GET /x", bearer(key=key)).status == 200)
        # Keys that a request has fetched expire. Only those that Envoy fetched by itself outlast a failure.
        for answer in (answers[-1], (500, {}, b"")):
            answers.append(answer)
            until(lambda asked=len(issuer.seen): len(issuer.seen) > asked + 3)  # noqa: B008
        assert [gateway("GET /x", bearer(key=key, subject="bob")).status for key in (new, KEY)] == [200, 401]


def test_the_collector_gets_the_parent_of_the_service_span_without_the_query():
    with Gateway() as gateway, Echo() as echo, Echo("collector") as collector:
        gateway.serve([route("GET /u/{id}")], echo, otlp_endpoint=f"http://127.0.0.1:{collector.port}")
        _, trace, parent, flags = gateway("GET /u/1?access_token=hush").json["headers"]["traceparent"].split("-")
        (export,) = until(lambda: collector.seen)
    (span,) = ExportTraceServiceRequest.FromString(export["body"]).resource_spans[0].scope_spans[0].spans
    assert (export["path"], span.name, flags) == ("/v1/traces", "GET /u/{id}", "01")
    assert (span.trace_id.hex(), span.span_id.hex()) == (trace, parent)
    assert b"hush" not in export["body"]
