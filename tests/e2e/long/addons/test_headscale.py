"""headscale: two Tailscale clients log in through the Ingress, and talk through its relay."""

import json

import pytest

from sloth.addon_manager.definition import load_addon
from tests.e2e import policies
from tests.e2e.long.addons.images import BIN, Image
from tests.e2e.long.addons.lab import becomes
from tests.e2e.long.addons.programs import TAILSCALE
from tests.e2e.long.addons.servers import self_signed
from tests.e2e.long.addons.workloads import SERVE, pod

SPACE, HOST, DEVICES = "devices", "vpn.sloth.test", ["laptop", "printer"]
DAEMON = "tailscaled --tun=userspace-networking --statedir=/tmp/state --outbound-http-proxy-listen=127.0.0.1:1055"
CLIENT = {
    "image": "sloth.test/tailscale:1",
    "command": ["sh", "-c", f"({SERVE}) & exec {DAEMON} --no-logs-no-support"],
    "env": [{"name": "SSL_CERT_FILE", "value": "/trust/tls.crt"}, {"name": "TS_DEBUG_ALWAYS_USE_DERP", "value": "true"}],
    "volumeMounts": [{"name": "trust", "mountPath": "/trust"}],
}


@pytest.fixture(scope="module", autouse=True)
def devices(lab, tmp_path_factory):
    certificate, key = self_signed(tmp_path_factory.mktemp("tls"), f"DNS:{HOST}")
    files, links = {f"{BIN}/tailscaled": TAILSCALE.build()}, {f"{BIN}/tailscale": "tailscaled"}
    lab.load(CLIENT["image"], Image(files, packages=["busybox-static"], links=links))
    with lab.installed("traefik", newest=True), lab.installed("headscale", values={"host": HOST}), lab.namespace(SPACE):
        lab.kubectl("create", "secret", "tls", "headscale-tls", "-n", "headscale", f"--cert={certificate}", f"--key={key}")
        lab.kubectl("create", "configmap", "trust", "-n", SPACE, f"--from-file={certificate}")
        names = [{"ip": lab.address("work-1"), "hostnames": [HOST]}]
        trust = [{"name": "trust", "configMap": {"name": "trust"}}]
        # Clients that lose their server ask Tailscale's own for its address.
        ingress = {"ipBlock": {"cidr": f"{lab.address('work-1')}/32"}}
        policies.apply(lab, policies.policy("inside", SPACE, {}, egress=[{"to": [ingress]}]))
        for name in DEVICES:
            lab.apply(pod(SPACE, name, CLIENT, hostAliases=names, volumes=trust, nodeName="control-1"))
            lab.wait(SPACE, f"pod/{name}")
        yield
        lab.kubectl("delete", "pods", "--all", "-n", SPACE)  # without the Ingress, they would look for other name servers


def headscale(lab, *words):
    return json.loads(lab.run("headscale", "deploy/headscale", "headscale", *words, "--output", "json"))


def online(lab):
    return sorted(each["name"] for each in headscale(lab, "nodes", "list") if each.get("online"))


def page(lab, caller, name):
    script = f"http_proxy=http://127.0.0.1:1055 timeout 10 wget -qO- http://{name}.tailnet.internal:8080/ || true"
    return lab.run(SPACE, caller, "sh", "-c", script)


def test_devices_log_in_and_reach_each_other_by_name(lab):
    user = headscale(lab, "users", "create", "office")["id"]
    for name in DEVICES:
        key = headscale(lab, "preauthkeys", "create", "--user", str(user))["key"]
        lab.run(SPACE, name, "tailscale", "up", f"--login-server=https://{HOST}", f"--auth-key={key}", "--timeout=90s")
    becomes(lambda: page(lab, "laptop", "printer"), "welcome")
    becomes(lambda: page(lab, "printer", "laptop"), "welcome")


def test_it_answers_stun_at_its_node(lab):
    assert lab.address("control-1") in lab.run(SPACE, "laptop", "tailscale", "netcheck", "--format=json")


def test_devices_stay_logged_in_through_an_upgrade(lab):
    lab.upgrade("headscale")
    assert headscale(lab, "version")["version"] == load_addon("headscale").releases[0].version
    becomes(lambda: online(lab), DEVICES)
    becomes(lambda: page(lab, "laptop", "printer"), "welcome")


def test_a_policy_allows_one_direction(lab):
    laptop, printer = (lab.run(SPACE, name, "tailscale", "ip", "-4") for name in DEVICES)
    lab.configure("headscale", policy=json.dumps({"acls": [{"action": "accept", "src": [laptop], "dst": [f"{printer}:8080"]}]}))
    becomes(lambda: (page(lab, "laptop", "printer"), page(lab, "printer", "laptop")), ("welcome", ""))


def test_a_removal_keeps_the_devices(lab):
    lab.kubectl("delete", "pods", "--all", "-n", SPACE)
    lab.remove("headscale")
    lab.install("headscale", values={"host": HOST})
    assert sorted(each["name"] for each in headscale(lab, "nodes", "list")) == DEVICES
