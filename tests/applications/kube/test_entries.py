"""Entries that use a template: what they bring, what is refused, and what reaches their pods."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from sloth.addon_manager.render_manifest_templates import KEEP, build_reference_scope, render_addon_manifests
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.applications.image_pull import Build
from sloth.applications.render import render_entry
from sloth.cli.main import app as command_line
from sloth.config.default_addons import with_defaults
from sloth.config.enable_and_disable_addons import disable_addon, enable_addons
from sloth.config.load import load
from sloth.errors import SlothError
from sloth.files.env_file import read_secret_file
from sloth.kube.applying.parse_manifests import parse_manifests as read_manifests
from sloth.operations.support.redact import learn_referenced_secrets, redact_text
from sloth.runtime.list_file_and_env_references import list_references
from sloth.runtime.read_commit_files import find_sensitive_references
from sloth.runtime.state_sync.list_spec_local_actions import list_spec_effects

COVERS = (
    "sloth/config/merge_yaml_trees.py",
    "sloth/config/rules/app_values.py",
    "sloth/runtime/list_file_and_env_references.py",
    "sloth/runtime/state_sync/list_spec_local_actions.py",
    "sloth/files/env_file.py",
    "sloth/runtime/read_commit_files.py",
)

SITE = {"port": 80, "domain": "shop.example.com"}


def app(name="shop", **values):
    return {"name": name, "use": "app", "values": {"image": "shop:1", **values}}


@pytest.fixture
def read(tmp_path):
    def read(*addons, **kubernetes):
        spec = {"pools": [{"name": "node", "role": "control-plane"}], "addons": addons, "kubernetes": kubernetes}
        path = tmp_path / "sloth.yaml"
        path.write_text(json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "a"}, "spec": spec}))
        return load([path])

    return read


@pytest.mark.parametrize(
    ("values", "settings", "distribution", "brought", "issuer"),
    [
        ({}, None, "kubeadm", {"traefik", "cert-manager"}, "acme"),
        ({}, None, "k3s", {"cert-manager"}, "acme"),
        ({"domain": "shop.localhost"}, None, "kubeadm", {"traefik", "cert-manager"}, "private"),
        ({"domain": "shop.test"}, {"server": "https://ca.test/dir"}, "kubeadm", {"traefik", "cert-manager"}, "acme"),
        ({}, {"dnsToken": {"env": "TOKEN"}}, "kubeadm", {"traefik", "cert-manager"}, "acme-dns"),
        ({"issuer": "mine", "ingressClass": "nginx"}, None, "kubeadm", set(), "mine"),
    ],
)
def test_domain_brings_what_the_cluster_lacks(read, values, settings, distribution, brought, issuer):
    own = [{"name": "cert-manager", "values": settings}] if settings else []
    spec = with_defaults(read(app(**SITE | values), *own, distribution=distribution).spec, None)
    assert with_defaults(spec, None) == spec
    *earlier, site = chosen(spec, spec.kubernetes.version)
    assert {addon.name for addon in earlier} & {"traefik", "cert-manager"} == brought
    assert site.spec.values["issuer"] == issuer
    for addon in (addon for addon in earlier if addon.name == "cert-manager"):
        images = {image["name"]: image["name"] for image in addon.addon.images}
        objects = render_addon_manifests(
            addon.addon,
            build_reference_scope(addon.addon, addon.release, {"dnsToken": "", **addon.spec.values}, images, addon.cluster),
        )
        [made] = [item["metadata"] for item in objects if item["kind"] == "ClusterIssuer"]
        assert (made["name"], KEEP in made.get("annotations", {})) == (issuer, issuer == "acme")


def test_a_supplied_certificate_needs_no_cert_manager(read):
    spec = with_defaults(read(app(port=80, domain="*.example.com", tlsSecret="bought")).spec, None)
    *earlier, site = chosen(spec, spec.kubernetes.version)
    assert {addon.name for addon in earlier} & {"traefik", "cert-manager"} == {"traefik"}
    [ingress] = [item for item in render_entry(site.spec, {}) if item["kind"] == "Ingress"]
    assert "cert-manager.io/cluster-issuer" not in ingress["metadata"]["annotations"]
    assert ingress["spec"]["tls"] == [{"secretName": "bought", "hosts": ["*.example.com"]}]


def test_a_certificate_has_no_name_that_its_wildcard_covers(read):
    entry = app(port=80, domain=["example.com", "*.example.com", "a.b.example.com"], redirect="www.example.com", issuer="mine")
    [ingress] = [item for item in render_entry(read(entry).spec.addons[0], {}) if item["kind"] == "Ingress"]
    assert ingress["spec"]["tls"][0]["hosts"] == ["example.com", "*.example.com", "a.b.example.com"]


@pytest.mark.parametrize(
    ("addons", "words"),
    [
        (["app"], "`image`"),
        ([app(domain="a.example.com")], "no `port`"),
        ([app(port=80, domain="https://a.example.com")], "without `https://`"),
        ([app(**SITE), app("blog", **SITE)], "both have"),
        ([app(port=80, domain=["a.example.com", "a.lan"])], "private and public"),
        ([app(port=80, domain="a.lan"), {"name": "cert-manager", "values": {"privateDomains": ["b.lan"]}}], "no certificate"),
        ([app(port=80, domain="a.example.com", redirect="a.lan")], "private and public"),
        ([app(port=80, domain="a.example.com", redirect="a.example.com")], "both `domain` and `redirect`"),
        ([app(**SITE), app("blog", port=80, domain="b.example.com", redirect=SITE["domain"])], "both have"),
        ([app(port=80, domain="*.a.lan", redirect="a.lan")], "to a wildcard"),
        ([app(**SITE, redirect="www.example.com", ingressClass="nginx")], "needs Traefik"),
        ([app(port=80, redirect="www.example.com")], "no `domain`"),
        ([app(port=80, domain="*.example.com")], "`dnsToken`"),
        ([app(port=80, domain="*.a.lan", path="/api")], "`path` and a wildcard"),
        ([app(port=80, domain="a.*.example.com")], "lower-case name"),
        ([app(**SITE, tlsSecret="bought", issuer="mine")], "both an `issuer`"),
        ([app(**SITE, tlsSecret="shop-tls")], "may overwrite"),
        ([app(**SITE), {"name": "traefik", "enabled": False}], "addon traefik"),
        ([app(**SITE), {"name": "cert-manager", "enabled": False}], "addon cert-manager"),
        ([app(**SITE), {"name": "edge", "chart": "repo/ingress-nginx", "version": "4.0.0"}], "`ingressClass`"),
        ([app(database="mysql")], "no entry above"),
        ([{"name": "db", "use": "postgres"}, app(database="db")], "namespace"),
        (["postgres", app(database="postgres")], "of its own"),
        ([app(database={"version": "16.4"})], "16.10"),
        ([app(database={"versoin": 17})], "versoin"),
        ([app(env={"A": {"database": "url"}})], "no `database`"),
        ([app(env={"A": 1.10})], "A"),
        ([app(database="postgres", workers={"db": "run"})], "its database"),
        ([app(jobs={"j" * 48: {"schedule": "@daily", "command": "run"}})], "52"),
        ([app(command="echo 'a")], "quotes"),
        ([app(entrypoint=[])], "no `command`"),
        ([app(volume="/data", replicas=2)], "one volume"),
        ([app(image="example.com/Shop:1")], "lower case"),
        ([app(volume=["/data", "/data/"])], "twice"),
        ([app(volume="/a/..")], "cannot mount"),
        ([app(volume={"path": "/data", "size": "10GB"})], "10Gi"),
        ([app(database={"size": "10GB"})], "10Gi"),
        ([app(database={"replicas": 2})], "replicas"),
        ([app(database={"replicas": 3})], "needs 3 nodes"),
        ([{"name": "db", "use": "postgres", "values": {"replicas": 3}}], "needs 3 nodes"),
        ([app(memory="512MB")], "512Mi"),
        ([app(memoryLimit="64Mi")], "reserves 128Mi"),
        ([app(memoryLimit="1Gi", workers={"mail": {"command": "run", "memory": "2G"}})], "for mail"),
        ([app(jobs={"a": {"schedule": "0 24 * * *", "command": "run"}})], "from 0 to 23"),
        ([app(jobs={"a": {"schedule": "@daily", "command": "run", "timeZone": "Europe/Bonn"}})], "Europe/Bonn"),
        ([app(files={"/a": "../a"})], "below the spec"),
        ([app(files={"/a": "/etc/shadow"})], "below the spec"),
        ([app(path="/api")], "no `domain`"),
        ([app(**SITE, path="/api"), app("blog", **SITE, path="/api/")], "both have"),
        ([app(port=80, ports={"ssh": 80})], "twice"),
        ([app(ports={"ssh": {"port": 2222, "public": 22}})], "nodes use"),
        ([app(name, ports={"ssh": {"port": 22, "public": 2222}}) for name in ("a", "b")], "both have"),
        ([app(ports={"ssh": {"port": 22, "public": 2222}}), {"name": "traefik", "enabled": False}], "addon traefik"),
        ([app(env={"A": {"database": "url", "from": "db"}})], "no entry above"),
        ([{"name": "db", "use": "postgres"}, app(env={"A": {"database": "url", "from": "db"}})], "namespace"),
        ([app(workers={"mail": {"command": "run", "env": {"A": {"database": "url"}}}})], "no `database`"),
        ([app() | {"wait": True}], "no effect"),
        ([app() | {"path": "deploy"}], "several sources"),
    ],
)
def test_entry_that_cannot_work_is_refused(read, addons, words):
    with pytest.raises(SlothError) as caught:
        read(*addons)
    assert words in f"{caught.value.summary} {caught.value.detail} {caught.value.hint}"


def test_sites_share_a_domain_and_a_database(read):
    jobs = {"a": {"schedule": "*/120 3 1 * MON", "command": "run", "timeZone": "Europe/Berlin"}}
    second = app("api", **SITE, path="/api/", env={"PASSWORD": {"database": "password", "from": "shop-db"}}, jobs=jobs)
    spec = with_defaults(read(app(**SITE, database="postgres"), second | {"namespace": "shop"}).spec, None)
    objects = {item["kind"]: item.get("spec") for item in render_entry(spec.addons[1], {})}
    paths = objects["Ingress"]["rules"][0]["http"]["paths"]
    assert {each["path"]: each["pathType"] for each in paths} == {"/api": "Exact", "/api/": "Prefix"}
    variable = objects["Deployment"]["template"]["spec"]["containers"][0]["env"][0]
    assert variable["valueFrom"]["secretKeyRef"] == {"name": "shop-db", "key": "password"}


@pytest.mark.parametrize(("image", "moves"), [("shop", True), ("example.com:5000/shop:main", True), ("shop:v3", False)])
def test_validate_names_a_tag_that_moves(read, image, moves):
    spec = read(app(image=image)).spec
    assert any("sloth app deploy shop" in line for line in list_addon_warnings(spec, spec.kubernetes.version)) == moves


@pytest.mark.parametrize("image", ["nginx", "docker.io/nginx:latest", "library/nginx:1", "docker.io/library/nginx"])
def test_every_spelling_of_an_image_gets_its_digest(image):
    assert Build("docker.io/library/nginx@sha256:1").find_digest(image) == "sha256:1"
    assert not Build("docker.io/library/import-2027-01-04@sha256:1").find_digest(image)


def test_overlay_merges_a_map_and_its_edits_go_there(read, tmp_path):
    base, overlay = read("traefik", app(**SITE, env={"A": "a"}), app("blog")).files[0], tmp_path / "staging.yaml"
    overlay.write_text("spec: {addons: [{name: shop, values: {domain: staging.example.com}}]}")
    with pytest.raises(SlothError) as caught:
        load([base, overlay])
    assert "addons: {shop: {values:" in caught.value.hint
    overlay.write_text("spec: {addons: {blgo: null}}")
    with pytest.raises(SlothError, match="no `blgo`"):
        load([base, overlay])
    entries = "shop: {values: {domain: staging.example.com, env: {A: null, B: b}}}, traefik: {values: {nginx: true}}, blog: null"
    overlay.write_text(f"spec: {{addons: {{{entries}, db: {{use: postgres}}}}}}")
    loaded = load([base, overlay])
    assert [(entry.name, entry.values.get("env")) for entry in loaded.spec.addons] == [
        ("traefik", None),
        ("shop", {"B": "b"}),
        ("db", None),
    ]
    for edit, name, wanted in [
        (enable_addons(loaded, ["shop"], {("domain",): "new.example.com"}), "shop", "new.example.com"),
        (enable_addons(loaded, ["cert-manager"], {}), "cert-manager", "enabled=True"),
        (disable_addon(loaded, "db", is_default=False), "db", "enabled=False"),
    ]:
        assert list(edit.texts) == [str(overlay)]
        assert wanted in str(next(entry for entry in edit.loaded.spec.addons if entry.name == name))


@pytest.mark.parametrize("line", ["deploy shop", "deploy shop:2", "logs", "logs shop", "run shop bin/console", "psql"])
def test_verbs_of_other_tools_lead_to_sloth_app(read, tmp_path, monkeypatch, line):
    read(app())
    monkeypatch.chdir(tmp_path)
    assert f"next: sloth app {line}" in CliRunner().invoke(command_line, line.split()).output


@pytest.mark.parametrize("written", ["no", "True", "+4912345"])
def test_variable_that_yaml_would_change_needs_quotes(read, written):
    path = Path(read(app(env={"A": "HERE", "B": 1, "C": True})).files[0])
    path.write_text(path.read_text().replace('"HERE"', written))
    with pytest.raises(SlothError) as caught:
        load([path])
    assert f'"{written}"' in caught.value.hint


@pytest.mark.parametrize("value", ["$A", "$(op read a)", "pa$$word", "${A:?unset}", "${OTHER}"])
def test_dollar_in_an_env_file_needs_single_quotes(tmp_path, value):
    path = tmp_path / "a.env"
    path.write_text(f"A='{value}'\nB=${{A}}\n")
    assert read_secret_file(path, strict=True) == {"A": value, "B": value}
    path.write_text(f"A={value}\n")
    with pytest.raises(SlothError, match="env:1"):
        read_secret_file(path, strict=True)


def test_charts_and_folders_keep_the_names_of_templates(read):
    loaded = read({"name": "app", "path": "deploy"}, {"name": "postgres", "chart": "./db", "values": {"envFile": "theirs"}})
    assert [(entry.use, entry.namespace, entry.env_file) for entry in loaded.spec.addons] == [("", "", "")] * 2


def test_env_file_is_a_secret_of_this_computer(read):
    document = read(app(envFile="production.env", workers={"mail": {"command": ["run"]}})).raw
    assert [(each.target, each.is_secret_file) for each in list_references(document)] == [("production.env", True)]
    assert [found[1:] for found in find_sensitive_references(document)] == [("file", "production.env")]
    assert [each.target for each in list_spec_effects(document) if "addons" in each.field] == ['"production.env"']


def test_support_file_hides_the_env_file_without_the_cluster(read, tmp_path):
    (tmp_path / "production.env").write_text("MAIL_PASSWORD=plum-Harbour-71\nMODE=production\n")
    line = "production: cannot log in with plum-Harbour-71"
    assert redact_text(line) == line
    learn_referenced_secrets(read(app(envFile="production.env", **SITE)))
    assert redact_text(line).startswith("production") and "Harbour" not in redact_text(line)


@pytest.mark.parametrize(
    ("values", "field", "wanted"),
    [
        ({"command": "run --title 'a b'"}, "args", ["run", "--title", "a b"]),
        ({"command": "a && b $(c)"}, "args", ["sh", "-ec", "a && b $$(c)"]),
        ({"command": "A=b run -p $PORT", "env": {"PORT": 80}}, "args", ["sh", "-ec", "A=b exec run -p $$PORT"]),
        ({"command": "A='b c' run"}, "args", ["sh", "-ec", "A='b c' run"]),
        ({"command": "false"}, "args", ["false"]),
        ({"command": ["$${values.image}"], "entrypoint": ["tini"]}, "command", ["tini", "$${values.image}"]),
        ({"env": {"B": True, "A": "$(B)"}}, "env", [{"name": "A", "value": "$$(B)"}, {"name": "B", "value": "true"}]),
    ],
)
def test_text_reaches_the_container_as_written(read, values, field, wanted):
    _, deployment, *_ = render_entry(read(app(**values)).spec.addons[0], {})
    assert deployment["spec"]["template"]["spec"]["containers"][0][field] == wanted


def test_compose_file_is_answered_with_the_guide(tmp_path):
    path = tmp_path / "compose.yaml"
    path.write_bytes(b"name: shop\r\nservices:\r\n  web:\r\n    image: shop:1\r\n")
    for attempt in (lambda: load([path]), lambda: read_manifests([("compose.yaml", path.read_bytes())])):
        with pytest.raises(SlothError) as caught:
            attempt()
        assert "docs/guide/publish.md" in caught.value.detail
