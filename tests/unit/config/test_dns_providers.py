"""Providers of octoDNS in a spec: what is refused, which code may be loaded, and what the addon external-dns takes."""

import json
import sys
from types import SimpleNamespace

import pytest

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.config.load import load
from sloth.dns.load_octodns_provider import load_provider
from sloth.errors import ConfigError, ManyErrors, flat
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.runtime.read_commit_files import refuse_new_references

COVERS = ("sloth/dns/load_octodns_provider.py", "sloth/runtime/read_commit_files.py")

KEY = {"env": "DNS_KEY"}
RFC2136 = {"host": "192.0.2.53", "key_name": "sloth", "key_secret": KEY}
OVH = "octodns:octodns_ovh.OvhProvider"


def read(provider, options, addons=()):
    pool = {"name": "cp", "role": "control-plane", "provider": "ssh", "hosts": [{"name": "a", "address": "192.0.2.1"}]}
    dns = {"provider": provider, "zone": "example.com", "options": options}
    spec = {"pools": [pool], "kubernetes": {"api": {"hostname": "api.example.com"}}, "network": {"dns": dns}, "addons": addons}
    return load(["sloth.yaml"], texts={"sloth.yaml": json.dumps({"metadata": {"name": "demo"}, "spec": spec}).encode()})


@pytest.mark.parametrize(
    ("provider", "options", "text"),
    [
        ("cloudflare", {}, "lacks the option token"),
        ("cloudflare", {"token": "hunter-two"}, "`token` is a secret"),
        ("cloudflare", {"token": KEY, "plan_type": "business"}, "no option `plan_type`"),
        ("cloudflare", {"token": {"variable": "A"}}, "variable"),
        ("rfc2136", RFC2136 | {"host": KEY}, "takes no reference"),
        ("rfc2136", RFC2136 | {"port": "dns"}, "a port number"),
        ("rfc2136", RFC2136 | {"host": "192.0.2.53:53"}, "without scheme and port"),
        ("powerdns", {"host": "https://a:hunter-two@ns.example.com", "api_key": KEY}, "without scheme and port"),
        ("hcloud", {"token": KEY}, "no effect"),
        (OVH, {"application_secret": "hunter-two"}, "is a secret"),
        ("octodns:subprocess.Popen", {}, "not the class"),
        ("octodns:octodns.provider.yaml.YamlProvider", {}, "not the class"),
        ("octodns:octodns_bind.__main__.Provider", {}, "not the class"),
    ],
)
def test_bad_fields_are_refused(provider, options, text):
    with pytest.raises((ConfigError, ManyErrors)) as caught:
        read(provider, options)
    said = str([each.as_dict() for each in flat([caught.value])])
    assert text in said and "hunter-two" not in said


@pytest.mark.parametrize("path", ["os.system", "octodns_bind.AxfrSource", "octodns_bind.BaseProvider", "octodns_bind.No"])
def test_only_a_provider_of_the_package_is_loaded(path):
    with pytest.raises(ConfigError) as caught:
        load_provider(f"octodns:{path}", {})
    assert caught.value.code == "dns/not-a-provider"


def test_a_module_that_is_not_installed_is_not_imported(tmp_path, monkeypatch):
    (tmp_path / "octodns_stray.py").write_text("class Provider: pass")
    monkeypatch.syspath_prepend(tmp_path)
    dns = read("octodns:octodns_stray.Provider", {}).spec.network.dns
    with pytest.raises(ConfigError) as caught:
        load_provider(dns.provider, dns.options)
    assert caught.value.code == "dns/not-installed" and caught.value.hint.endswith(" octodns-stray")
    assert "octodns_stray" not in sys.modules


@pytest.mark.parametrize(("provider", "options"), [(OVH, {}), ("rfc2136", RFC2136 | {"host": "192.0.2.66"})])
def test_a_commit_alone_changes_neither_class_nor_server(provider, options, tmp_path):
    known, new = read("rfc2136", RFC2136), read(provider, options)
    files = SimpleNamespace(source=SimpleNamespace(known=known, label="main", home=tmp_path), loaded=new, root=tmp_path)
    with pytest.raises(ConfigError) as caught:
        refuse_new_references(files, known.raw)
    assert caught.value.code == "git/new-reference"
    refuse_new_references(files, new.raw)


def render(provider, options, values=None, *, secrets=True):
    (addon,) = chosen(read(provider, options, [{"name": "external-dns", "values": values or {}}]).spec, "1.36")
    image = Artifact(name="external-dns", version="v1", kind="image", sha256="", size=0, file="", ref="example.com/dns:v1")
    found = addon.objects(Delivery(artifacts=(image,)), secrets=secrets, reveal=lambda reference: f"value of {reference['env']}")
    (secret,), (deployment,) = ([each for each in found if each["kind"] == kind] for kind in ("Secret", "Deployment"))
    return deployment["spec"]["template"]["spec"]["containers"][0]["args"], secret["stringData"]


@pytest.mark.parametrize(
    ("provider", "options", "flag", "variable"),
    [
        ("rfc2136", RFC2136, "rfc2136", "EXTERNAL_DNS_RFC2136_TSIG_SECRET"),
        ("powerdns", {"host": "192.0.2.53", "api_key": KEY}, "pdns", "EXTERNAL_DNS_PDNS_API_KEY"),
        ("cloudflare", {"token": KEY}, "cloudflare", "CF_API_TOKEN"),
    ],
)
def test_external_dns_follows_the_field(provider, options, flag, variable):
    args, variables = render(provider, options)
    assert {f"--provider={flag}", "--domain-filter=example.com"} <= set(args)
    assert variables[variable] == "value of DNS_KEY" and "value of" not in str(args)
    assert render(provider, options, secrets=False)[1][variable] == "***"
    assert render(provider, options, {"token": {"env": "OWN"}})[1][variable] == "value of OWN"


def test_external_dns_with_its_own_provider_gets_nothing_of_the_field():
    args, variables = render("rfc2136", RFC2136, {"provider": "linode", "token": {"env": "OWN"}})
    assert "--provider=linode" in args and "DNS_KEY" not in str(variables)
    with pytest.raises(ConfigError, match="given by its class"):
        render(OVH, {})
