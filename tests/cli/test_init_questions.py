"""`sloth init` in a terminal. Price lists come from loopback, shaped as providers/*/prices.py says; amounts are made up."""

import json
import os
import pty
import signal
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import unquote_plus

import pytest
import yaml
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.config.load import load
from sloth.config.starter_specs import list_spec_templates, render_starter_spec

COVERS = ("sloth/cli/init_questions.py", "sloth/runtime/fetch_cloud_prices.py")

TOKEN = "token-k2Jx81qPz"
PRICED = sorted(path.parent.name for path in Path(__file__).parents[2].glob("providers/*/prices.py"))


def server_type(name, cores, net, architecture="x86", available=True):
    prices = [{"location": "fsn1", "price_monthly": {"net": net, "gross": "99.0000"}}]
    places = [{"name": "fsn1", "available": available, "deprecation": None}]
    return {"name": name, "cores": cores, "memory": 4.0, "architecture": architecture, "prices": prices, "locations": places}


def sku(description, region, nanos):
    rates = {"tieredRates": [{"unitPrice": {"currencyCode": "USD", "units": "0", "nanos": nanos}}]}
    return {"description": description, "serviceRegions": [region], "pricingInfo": [{"pricingExpression": rates}]}


AWS = "/aws/pricing/2.0/meteredUnitMaps/ec2/USD/current/ec2-ondemand-without-sec-sel"
AZURE = "/azure/retail/prices?$filter=serviceName eq 'Virtual Machines' and priceType eq 'Consumption'"
GCP = "/gcp/services/6F81-5844-456A/skus?pageToken="
LISTS = {
    "/aws/locations/1.0/aws/current/locations.json": {"EU (Frankfurt)": {"name": "EU (Frankfurt)", "code": "eu-central-1"}},
    f"{AWS}/EU (Frankfurt)/Linux/index.json": {"regions": {"EU (Frankfurt)": {
        "m7i xlarge EU Frankfurt Linux": {"Instance Type": "m7i.xlarge", "price": "0.2000000000"},
        "t3 medium EU Frankfurt Linux": {"Instance Type": "t3.medium", "price": "0.0500000000"},
        "m7i large EU Frankfurt Linux": {"Instance Type": "m7i.large", "price": "0.1000000000"},
    }}},
    "/azure/retail/prices": {"Items": []},
    f"{AZURE} and armRegionName eq 'westeurope' and armSkuName eq 'Standard_D2s_v5'": {"Items": [
        {"productName": "Virtual Machines Dsv5 Series Windows", "skuName": "Standard_D2s_v5", "retailPrice": 0.3},
        {"productName": "Virtual Machines Dsv5 Series", "skuName": "Standard_D2s_v5 Spot", "retailPrice": 0.02},
        {"productName": "Virtual Machines Dsv5 Series", "skuName": "Standard_D2s_v5 Low Priority", "retailPrice": 0.03},
        {"productName": "Virtual Machines Dsv5 Series", "skuName": "Standard_D2s_v5", "retailPrice": 0.2},
    ]},
    f"{AZURE} and armRegionName eq 'westeurope' and armSkuName eq 'Standard_D2ls_v5'": {"Items": [
        {"productName": "Virtual Machines Dlsv5 Series", "skuName": "Standard_D2ls_v5", "retailPrice": 0.1},
    ]},
    GCP: {"nextPageToken": "a+b=", "skus": [
        sku("E2 Instance Core running in Frankfurt", "europe-west3", 30_000_000),
        sku("Spot Preemptible E2 Instance Ram running in Frankfurt", "europe-west3", 1_000_000),
        sku("E2 Instance Ram running in Americas", "us-east1", 2_000_000),
    ]},
    f"{GCP}a+b=": {"nextPageToken": "", "skus": [sku("E2 Instance Ram running in Frankfurt", "europe-west3", 4_000_000)]},
    "/hcloud/pricing": {"pricing": {"currency": "EUR"}},
    "/hcloud/server_types": {"server_types": [
        server_type("cx33", 4, "6.5000"), server_type("cx23", 2, "4.0000"), server_type("tiny", 1, "1.0000"),
        server_type("cax11", 2, "2.0000", "arm"), server_type("sold-out", 2, "3.0000", available=False),
    ]},
    "/digitalocean/sizes": {"sizes": [
        {"slug": "s-2vcpu-4gb", "vcpus": 2, "memory": 4096, "price_monthly": 24, "regions": ["fra1"], "available": True},
    ]},
    "/linode/regions": {"data": [{"id": "br-gru", "capabilities": ["Linodes", "VPCs", "Metadata", "Cloud Firewall"]}]},
    "/linode/linode/types": {"data": [
        {"id": "g6-standard-2", "vcpus": 2, "memory": 4096, "price": {"monthly": 24},
         "region_prices": [{"id": "br-gru", "monthly": 33}]},
        {"id": "hourly-only", "vcpus": 2, "memory": 4096, "price": {"monthly": None}, "region_prices": []},
    ]},
    "/vultr/plans": {"plans": [
        {"id": "vc2-2c-4gb", "vcpu_count": 2, "ram": 4096, "monthly_cost": 20, "locations": ["fra", "sao"],
         "location_cost": {"sao": {"monthly_cost": 30}}},
    ]},
}  # fmt: skip


class Prices(BaseHTTPRequestHandler):
    def do_GET(self):
        wanted = f"Bearer {TOKEN}" if self.path.startswith(("/hcloud", "/digitalocean", "/gcp")) else None
        self.send_response(200 if self.headers["Authorization"] == wanted else 401)
        self.end_headers()
        path = unquote_plus(self.path)
        self.wfile.write(json.dumps(LISTS.get(path) or LISTS[path.partition("?")[0]]).encode())

    def log_message(self, *words):
        pass


@pytest.fixture
def init(monkeypatch):
    monkeypatch.setattr("sloth.cli.init.is_interactive", lambda: True)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    for name in ("HCLOUD_TOKEN", "DIGITALOCEAN_TOKEN", "GOOGLE_OAUTH_ACCESS_TOKEN"):
        monkeypatch.setenv(name, TOKEN)
    with HTTPServer(("127.0.0.1", 0), Prices) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        for name in PRICED:
            monkeypatch.setattr(registry.provider(name)._part("prices"), "API", f"http://127.0.0.1:{server.server_port}/{name}")
        yield lambda *answers, words=(): CliRunner().invoke(app, ["init", *words], input="\n".join(answers) + "\n" * 12)
        server.shutdown()


def pools(text):
    return [(pool["provider"], pool.get("size"), pool["count"]) for pool in yaml.safe_load(text)["spec"]["pools"]]


def test_existing_hosts_are_among_the_providers(init):
    assert "hosts:" in init("ssh").stdout == init(words=["--provider", "ssh"]).stdout


@pytest.mark.parametrize("to", ["s3://bucket/shop?region=eu-central-1", "file:///mnt/backups"])
def test_backup_location_is_asked_for_until_nodes_could_write_to_it(init, to):
    done = init("gs://bucket", "s3://bucket", "s3://bucket?colour=red", to, words=["--provider", "ssh"])
    backup = yaml.safe_load(done.stdout)["spec"]["backup"]
    assert backup["to"] == to and ("accessKey" in backup) == to.startswith("s3:")


def test_only_a_cluster_that_is_not_local_is_asked_for_a_backup_location(init):
    assert ["Backup location" in init(provider).stderr for provider in ("local", "ssh", "hcloud")] == [False, True, True]


def test_enter_alone_gives_the_first_template(init):
    assert init().stdout == render_starter_spec("demo")


@pytest.mark.parametrize("name", sorted(set(registry.names("providers")) - {"local", "ssh"}))
def test_every_cloud_gets_a_highly_available_spec(init, name):
    size = registry.provider(name).example["size"]
    assert pools(init(name).stdout) == [(name, registry.provider(name).control_plane_size or size, 3), (name, size, 2)]


@pytest.mark.parametrize(
    ("answers", "price"),
    [
        (["hcloud"], "3 x 4.00 + 2 x 6.50 = 25.00 EUR"),
        (["hcloud", "", "1", "n", "0"], "1 x 4.00 = 4.00 EUR"),  # the cheapest that is big enough, amd64 and available
        (["hcloud", "", "cx33", "n", "0"], "1 x 6.50 = 6.50 EUR"),
        (["digitalocean"], "5 x 24.00 = 120.00 USD"),
        (["linode"], "5 x 33.00 = 165.00 USD"),
        (["vultr", "sao"], "5 x 30.00 = 150.00 USD"),
        (["aws"], "3 x 36.50 + 2 x 73.00 = 255.50 USD"),
        (["azure"], "3 x 73.00 + 2 x 146.00 = 511.00 USD"),
        (["gcp"], "5 x 67.16 = 335.80 USD"),
        (["gcp", "", "e2-highmem-4"], "5 x 181.04 = 905.20 USD"),
        *(([name, "nowhere-1a"], f"see {name}'s price list") for name in ("aws", "azure", "gcp")),
        *(([name, "", "huge"], f"see {name}'s price list for 5 x huge") for name in ("gcp", "openstack")),
        (["aws", "", "huge"], "see aws's price list for 3 x t3.medium and 2 x huge"),
    ],
)
def test_the_price_is_shown(init, answers, price):
    assert f"Price: {price}" in init(*answers).stderr


@pytest.mark.parametrize(
    ("token", "reason"), [("", "HCLOUD_TOKEN"), ("wrong-token-1", "HTTP 401"), ("wrong-token\n1", "no prices")]
)
def test_without_prices_it_says_why_and_continues(init, monkeypatch, token, reason):
    monkeypatch.setenv("HCLOUD_TOKEN", token)
    done = init("hcloud")
    assert reason in done.stderr and "wrong-token" not in done.output
    assert pools(done.stdout)[0] == ("hcloud", "cx23", 3)


def test_it_names_a_missing_token_that_only_the_price_list_needs(init, monkeypatch):
    monkeypatch.delenv("GOOGLE_OAUTH_ACCESS_TOKEN")
    done = init("gcp")
    assert done.exit_code == 0 and "GOOGLE_OAUTH_ACCESS_TOKEN is not set" in done.stderr


def test_a_changed_price_list_is_no_crash(init, monkeypatch):
    monkeypatch.setitem(LISTS, "/vultr/plans", {"plans": ["text"]})
    done = init("vultr")
    assert done.exit_code == 0 and "unexpected response" in done.stderr


def test_wrong_answers_are_asked_again(init):
    done = init("awss", "0", " AWS ", "", "a: {b", "t3.large", "perhaps", "No", "-1", "²", "4")
    assert "did you mean `aws`?" in done.stderr
    assert pools(done.stdout) == [("aws", "t3.medium", 1), ("aws", "t3.large", 4)]


def test_enter_alone_at_a_cloud_gives_what_its_option_gives(init):
    assert "hcloud-csi" in init("hcloud").stdout == init(words=["--provider", "hcloud"]).stdout


def choices(text):
    spec = yaml.safe_load(text)["spec"]
    return spec["kubernetes"].get("distribution"), spec.get("access", {}).get("ports")


HETZNER = ("hcloud", "", "", "", "")  # up to the distribution


@pytest.mark.parametrize(
    ("answers", "words", "expected"),
    [
        (HETZNER, (), ("kubeadm", None)),
        ((*HETZNER, "", "n", "y"), (), ("kubeadm", [80, 443])),
        ((*HETZNER, "k8s", "K3s", "n"), (), ("k3s", None)),
        ((*HETZNER, "3", "n", "no"), (), ("rke2", None)),
        (("", "", "", "k3s", "y"), (), ("k3s", None)),  # local nodes have no firewall
        ((*HETZNER, "n", "no"), ("--distribution", "rke2"), ("rke2", None)),
        ((*HETZNER, "k3s", "n", "yes"), ("--no-http-ports",), ("k3s", None)),
        ((*HETZNER, "", "no"), ("--http-ports",), ("kubeadm", [80, 443])),
    ],
)
def test_distribution_and_ports_are_asked_unless_an_option_answers(init, answers, words, expected):
    assert choices(init(*answers, words=words).stdout) == expected


@pytest.mark.parametrize(("answers", "fields"), [(("", ""), set()), (("y", ""), {"maintenance"}), (("", "y"), {"notify"})])
def test_clouds_are_asked_for_maintenance_and_messages(init, answers, fields):
    assert yaml.safe_load(init(*HETZNER, "", "", *answers).stdout)["spec"].keys() & {"maintenance", "notify"} == fields


@pytest.mark.parametrize(
    "template", [*(x for x in list_spec_templates() if "provider: local" not in render_starter_spec("a", x)), "aks", "gke"]
)
def test_templates_for_hosts_and_clouds_offer_valid_maintenance(template, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/id_ed25519").touch()
    text = CliRunner().invoke(app, ["init", "--template", template]).stdout
    text = text.replace("# maintenance:", "maintenance:").replace("# notify:", "notify:")
    spec = load(["new"], texts={"new": text.encode()}).spec
    assert spec.maintenance and bool(spec.notify.url) == (template in list_spec_templates())


def test_options_leave_out_the_providers_that_would_ignore_them(init):
    assert "  local " not in init("hcloud", words=["--http-ports"]).stderr
    assert "  eks " not in init(words=["--distribution", "k3s"]).stderr
    assert "  local " in (menu := init().stderr) and "  eks " in menu


@pytest.mark.parametrize("distribution", ["kubeadm", "k3s", "rke2"])
@pytest.mark.parametrize("template", list_spec_templates())
def test_options_change_a_template_and_nothing_else(template, distribution, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/id_ed25519").write_text("the key that templates name")
    expected = yaml.safe_load(render_starter_spec("demo", template))
    expected["spec"].setdefault("kubernetes", {})["distribution"] = distribution
    bundled = {"k3s": ["traefik", "gateway-api-crd"], "rke2": ["rke2-traefik", "rke2-traefik-crd", "rke2-gateway-api-crd"]}
    if distribution in bundled:
        expected["spec"]["kubernetes"]["disable"] = bundled[distribution]
    words = ["init", "--template", template, "--distribution", distribution]
    if any(pool["provider"] == "hcloud" for pool in expected["spec"]["pools"]):
        words.append("--http-ports")
        expected["spec"]["access"]["ports"] = [80, 443]
    text = CliRunner().invoke(app, words).stdout
    assert yaml.safe_load(text) == expected
    assert load(["new"], texts={"new": text.encode()}).spec.kubernetes.distribution == distribution


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        ("--distribution k3", "sloth init --distribution k3s"),
        ("--distribution=", "sloth init --distribution kubeadm"),
        ("--distribution eks", "sloth init --template eks"),
        ("--template gke --distribution k3s", "sloth init demo --template gke"),
        ("--template aks --http-ports", "sloth init demo --template aks"),
        ("--http-ports", "sloth init demo --template multi-cloud --http-ports"),
        ("--from kind.yaml --no-http-ports", "sloth init --help"),
    ],
)
def test_options_that_cannot_apply_are_refused(words, hint):
    done = CliRunner().invoke(app, ["init", *words.split()])
    assert (done.exit_code, done.stdout) == (2, "")
    assert hint in done.stderr


def in_terminal(command, typed, folder):
    """Run a shell command on a pseudo-terminal; `typed` is text, or a signal to send at the first question."""
    ours, theirs = pty.openpty()
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
    process = subprocess.Popen(f"exec {command}", shell=True, cwd=folder, env={**os.environ, "CI": ""}, **streams)
    os.close(theirs)
    try:
        screen = b""
        while typed and b"]: " not in screen:
            screen += os.read(ours, 4096)
        if isinstance(typed, str):
            os.write(ours, typed.encode())
        else:
            # CPython misses a signal that comes between its last check and the read.
            while "State:\tS" not in Path(f"/proc/{process.pid}/status").read_text():
                time.sleep(0.01)
            process.send_signal(typed)
        return process.wait(60)
    finally:
        process.kill()
        process.wait()
        os.close(ours)


def test_in_a_terminal_it_saves_the_spec_but_overwrites_none(tmp_path):
    assert in_terminal("sloth init", "\ny\n0\n\n", tmp_path) == 0
    assert in_terminal("sloth init", "", tmp_path) == 2
    assert pools((tmp_path / "sloth.yaml").read_text()) == [("local", None, 3)]


@pytest.mark.parametrize(
    ("command", "typed"),
    [("sloth init", "\n\n\n\n"), ("sloth init | cat", ""), ("env CI=true sloth init", ""), ("sloth init --template first", "")],
)
def test_a_redirected_file_gets_only_the_spec_and_scripts_are_not_asked(tmp_path, command, typed):
    assert in_terminal(f"{command} > sloth.yaml", typed, tmp_path) == 0
    assert (tmp_path / "sloth.yaml").read_text() == render_starter_spec("demo")


@pytest.mark.parametrize(("typed", "code"), [(signal.SIGINT, 130), ("\x04", 2)])
def test_ctrl_c_and_ctrl_d_write_nothing(tmp_path, typed, code):
    assert in_terminal("sloth init", typed, tmp_path) == code
    assert list(tmp_path.iterdir()) == []
