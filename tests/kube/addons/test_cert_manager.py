"""cert-manager's own programs against a real API server: they issue a certificate, with no other rights than the addon's."""

import base64
import time

import pytest
import yaml
from cryptography import x509

from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import compare_addons
from sloth.addon_manager.run_readiness_probes import run_probe
from sloth.kube import ApiError, Client
from tests.kube.addons.programs import Programs
from tests.ports import free_port

pytestmark = pytest.mark.kube
SPACE = "cert-manager"
ISSUER = {
    "apiVersion": "cert-manager.io/v1",
    "kind": "Issuer",
    "metadata": {"name": "self", "namespace": "default"},
    "spec": {"selfSigned": {}},
}
CERTIFICATE = {
    "apiVersion": "cert-manager.io/v1",
    "kind": "Certificate",
    "metadata": {"name": "web", "namespace": "default"},
    "spec": {"secretName": "web", "dnsNames": ["web.example.com"], "issuerRef": {"name": "self"}},
}


def on_loopback(objects, port):
    """The webhook is a process here, not a Service with pods."""
    for item in objects:
        for hook in item.get("webhooks", ()):
            path = hook["clientConfig"].pop("service")["path"]
            hook["clientConfig"]["url"] = f"https://localhost:{port}{path}"
    return objects


def configured(programs, objects, name, **changes):
    """The configuration file out of the addon's ConfigMap, with addresses of the loopback."""
    maps = {item["metadata"]["name"]: item["data"] for item in objects if item["kind"] == "ConfigMap"}
    settings = yaml.safe_load(maps[name]["config.yaml"]) | {"metricsListenAddress": "127.0.0.1:0"} | changes
    path = programs.folder / f"{name}.yaml"
    path.write_text(yaml.safe_dump(settings))
    return path


def compared(objects, client, said=print):
    return compare_addons([Installation(name=SPACE, objects=lambda _: objects)], client, said)[SPACE].proposal


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    made = Programs("cert-manager", tmp_path_factory.mktemp("cert-manager"))
    port = free_port()
    objects = on_loopback(made.objects(), port)
    try:
        with Client(made.server.connection) as client:
            client.manifests.apply(compared(objects, client))
            names = (SPACE, f"{SPACE}-webhook", f"{SPACE}-cainjector")
            accounts = {name: made.kubeconfig(client, f"{SPACE}/{name}") for name in names}
            health = {"healthzListenAddress": f"127.0.0.1:{free_port()}"}
            settings = configured(made, objects, SPACE, kubeConfig=str(accounts[SPACE]), **health)
            made.start("cert-manager-controller", f"--config={settings}")
            tls = {"secretNamespace": SPACE, "secretName": "cert-manager-webhook-ca", "dnsNames": ["localhost"]}
            settings = configured(
                made,
                objects,
                f"{SPACE}-webhook",
                kubeConfig=str(accounts[f"{SPACE}-webhook"]),
                securePort=port,
                healthzPort=free_port(),
                tlsConfig={"dynamic": tls},
            )
            made.start("cert-manager-webhook", f"--config={settings}")
            settings = configured(made, objects, f"{SPACE}-cainjector")
            made.start("cert-manager-cainjector", f"--config={settings}", f"--kubeconfig={accounts[f'{SPACE}-cainjector']}")
            until(made, lambda: not run_probe(made.chosen.addon.probe({"dryRun": "probe.yaml"}), client))
        made.objects_there = objects
        yield made
    finally:
        made.stop()


def until(programs, work, seconds=120):
    end = time.monotonic() + seconds
    while not work():
        assert time.monotonic() < end, programs.said()
        time.sleep(0.2)


@pytest.fixture
def admin(programs):
    with Client(programs.server.connection) as client:
        yield client


def test_a_self_signed_certificate_is_issued(programs, admin):
    admin.apply(ISSUER)
    admin.apply(CERTIFICATE)
    try:
        admin.wait("certificates", "web", "default", until="Ready", seconds=60)
    except Exception as error:
        raise AssertionError(programs.said()) from error
    stored = admin.get("secrets", "web", "default")["data"]
    made = x509.load_pem_x509_certificate(base64.b64decode(stored["tls.crt"]))
    names = made.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == ["web.example.com"]


def test_what_its_programs_add_to_its_objects_is_no_difference(programs, admin):
    """The CA injector completes the webhooks, for instance."""
    hooks = admin.get("validatingwebhookconfigurations", f"{SPACE}-webhook")["webhooks"]
    assert all(hook["clientConfig"]["caBundle"] for hook in hooks)
    said = []
    found = compared(programs.objects_there, admin, said.append)
    assert [(each.entry.name, each.fields) for each in found.changes if not each.settled] == []
    assert said == []


def test_the_webhook_refuses_what_cannot_work(admin):
    spec = {"secretName": "bad", "dnsNames": ["web.example.com"], "issuerRef": {"name": "self"}, "duration": "1m"}
    with pytest.raises(ApiError) as caught:
        admin.create({**CERTIFICATE, "metadata": {"name": "bad", "namespace": "default"}, "spec": spec})
    assert "webhook.cert-manager.io" in f"{caught.value.summary} {caught.value.detail}"


def test_issuers_made_from_values_are_accepted(programs, admin, monkeypatch):
    """Their server is a closed port of the loopback, so they do not become ready."""
    monkeypatch.setenv("DNS_TOKEN", "correct-horse-battery")
    values = {"email": "ops@example.com", "server": f"https://127.0.0.1:{free_port()}/dir", "dnsToken": {"env": "DNS_TOKEN"}}
    issuers = [item for item in programs.objects(**values) if item["metadata"]["name"] in ("acme", "acme-dns")]
    assert [item["kind"] for item in issuers] == ["ClusterIssuer", "Secret", "ClusterIssuer"]
    admin.manifests.apply(admin.manifests.plan(*issuers))

    def tried():
        conditions = [admin.get("clusterissuers", name).get("status", {}).get("conditions", ()) for name in ("acme", "acme-dns")]
        return all(any("127.0.0.1" in condition["message"] for condition in each) for each in conditions)

    until(programs, tried)
    for item in issuers:
        admin.delete(item["kind"], item["metadata"]["name"], item["metadata"].get("namespace"))
