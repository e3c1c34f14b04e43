"""cert-manager: a certificate is issued, again after an upgrade, and a removal leaves no webhook."""

import pytest

CERTIFICATE = """
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: self, namespace: default}
spec: {selfSigned: {}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: web, namespace: default}
spec: {secretName: web, dnsNames: [web.example.com], issuerRef: {name: self}}
"""
# The version before supports only the Kubernetes before the lab's, so sloth would refuse to install it.
ANY_KUBERNETES = "from sloth.addon_manager.definition import Release\nRelease.supports = lambda self, kubernetes: True\n"


@pytest.fixture(scope="module", autouse=True)
def cert_manager(lab, tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    (folder / "sitecustomize.py").write_text(ANY_KUBERNETES)
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(lab.env, "PYTHONPATH", str(folder))
        with lab.installed("cert-manager"):
            yield


def certificate(lab):
    lab.wait("default", "secret/web", "create")
    lab.wait("default", "certificate/web")
    return lab.get("secret", "web")["data"]["tls.crt"]


def test_a_certificate_is_issued(lab):
    lab.apply(CERTIFICATE)  # it counts as installed only when its webhook answers, so this needs no second try
    assert certificate(lab)


def test_an_upgrade_keeps_it_and_issues_new_ones(lab):
    before = certificate(lab)
    lab.upgrade("cert-manager")
    assert certificate(lab) == before
    lab.kubectl("delete", "secret", "web")
    assert certificate(lab) != before


def test_a_removal_keeps_it_and_blocks_nobody(lab):
    before = certificate(lab)
    lab.remove("cert-manager")
    assert certificate(lab) == before
    lab.apply(CERTIFICATE.replace("web.example.com", "www.example.com"))
