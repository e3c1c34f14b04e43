"""The administrator's certificate that leaves the nodes, signed by the real OpenSSL."""

import base64
import json
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509

from sloth.certificates.admin_certificate import issue_admin_kubeconfig
from sloth.contracts.kubernetes_api_protocol import expires_within, with_expiry
from sloth.model.node_step_types import Result
from sloth.model.secret import Secret
from sloth.operations.certificates.generate_keys import create_ca
from sloth.runtime.kube_transport_for_phases import renew_if_expired

COVERS = ("sloth/certificates/admin_certificate.py", "sloth/contracts/kubernetes_api_protocol.py")


@pytest.mark.needs("openssl")
def test_login_has_its_own_key_and_lasts_a_year(tmp_path):
    authority, key = create_ca("new")
    (tmp_path / "ca.crt").write_text(authority + create_ca("old")[0])  # as during a rotation
    (tmp_path / "ca.key").write_text(key.reveal())
    own = create_ca("admin")[0]
    user = {"client-certificate-data": base64.b64encode((own + authority).encode()).decode(), "client-key-data": "the node's"}
    script = issue_admin_kubeconfig(Secret(json.dumps({"users": [{"user": user}]})), str(tmp_path / "ca"))
    command = next(script).run
    with pytest.raises(StopIteration) as ended:
        script.send(Result(out=subprocess.check_output(["sh", "-c", command], text=True)))
    kubeconfig, end = ended.value.value
    issued = json.loads(kubeconfig.reveal())["users"][0]["user"]
    login, chain = x509.load_pem_x509_certificates(base64.b64decode(issued["client-certificate-data"]))
    login.verify_directly_issued_by(chain)
    node = x509.load_pem_x509_certificate(own.encode())
    assert (login.subject, login.not_valid_before_utc) == (node.subject, node.not_valid_before_utc)
    assert login.not_valid_after_utc == end.replace(microsecond=0) < node.not_valid_after_utc - timedelta(days=8 * 365)
    assert "PRIVATE" not in command and issued["client-key-data"] != user["client-key-data"]


@pytest.mark.parametrize(("days", "is_due"), [(-400, True), (0, True), (59, True), (62, False)])
def test_comment_tells_whether_a_kubeconfig_is_due(days, is_due):
    assert expires_within(with_expiry(Secret("kind: Config\n"), datetime.now(UTC) + timedelta(days=days)), 60) == is_due


def test_only_an_expired_kubeconfig_costs_a_login():
    def open_run(*_, **__):
        raise ConnectionError

    old = Secret("kind: Config\n")
    for kubeconfig in (old, with_expiry(old, datetime.now(UTC) + timedelta(days=3))):
        assert renew_if_expired(kubeconfig, open_run) == kubeconfig
    with pytest.raises(ConnectionError):
        renew_if_expired(with_expiry(old, datetime.now(UTC)), open_run)
