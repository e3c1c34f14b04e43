"""Where addons come from: repositories, registries, values files and secrets; and how sloth gets and confines Helm."""

import base64
import hashlib
import io
import json
import ssl
import subprocess
import tarfile
from dataclasses import replace
from functools import partial
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest

from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import Installer
from sloth.addon_manager.object_lookup import name_of
from sloth.addon_manager.render_upstream_chart import render_upstream_chart
from sloth.addon_manager.run_helm_hooks import select_hooks
from sloth.artifacts.download_addon_manifests import CHART_LAYER
from sloth.artifacts.http_download import Http
from sloth.errors import ConfigError, SlothError
from sloth.manifests import run_helm
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.manifests.chart_files import read_chart, read_objects
from sloth.manifests.encrypt_history_secrets import KeySeal
from sloth.manifests.helm_read_only_proxy import serve_api
from sloth.model.secret import Reference, Secret
from sloth.model.spec import AddonSpec, ClusterSpec, KubernetesSpec, NetworkSpec, RegistryLogin
from sloth.operations.mirror.actions import create_mirror
from sloth.runtime.load_spec_and_state import load
from tests import tools
from tests.kube.addons.test_bundled import definition
from tests.unit.artifacts.conftest import secure_web, tls, web  # noqa: F401  fixtures
from tests.unit.artifacts.web import reply

COVERS = ("sloth/manifests", "sloth/artifacts/write_oci_archive.py", "sloth/operations/mirror/actions.py")

CONFIG = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\n"
CHART = {
    "shop/Chart.yaml": "apiVersion: v2\nname: shop\nversion: 1.0.0\n",
    "shop/templates/all.yaml": CONFIG % "shop" + "data: {values: {{ toJson .Values | quote }}}\n",
}
LOGIN = "Basic dXNlcjpjb3JyZWN0LWhvcnNl"  # user:correct-horse


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def packed(files):
    with tarfile.open(fileobj=(content := io.BytesIO()), mode="w:gz") as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text.encode()))
    return content.getvalue()


def objects(folder, cluster=None, **entry):
    fetcher = ExternalAddons(folder, cluster=cluster)
    try:
        source = fetcher.fetch(AddonSpec(name="shop", **entry))
        return source.chart.template(None) if source.chart else source.objects
    finally:
        fetcher.close()


def names(*words, **entry):
    return sorted(each["metadata"]["name"] for each in objects(*words, **entry))


def values(folder, **entry):
    write(folder, CHART)
    return json.loads(objects(folder, chart="shop", **entry)[0]["data"]["values"])


def test_submodule_below_the_path_is_fetched_and_others_are_not_needed(tmp_path):
    def git(name, *words):
        settings = ["-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "protocol.file.allow=always"]
        subprocess.run(["git", "-C", tmp_path / name, *settings, *words], check=True, capture_output=True)

    write(tmp_path, {"shared/deny.yaml": CONFIG % "deny", "private/a": "", "shop/deploy/shop.yaml": CONFIG % "shop"})
    for name in ("shared", "private", "shop"):
        git(name, "init")
        for other, path in (("shared", "deploy/shared"), ("private", "docs")) if name == "shop" else ():
            git(name, "submodule", "add", f"../{other}", path)
        git(name, "add", ".")
        git(name, "commit", "-m", "one")
    (tmp_path / "private").rename(tmp_path / "gone")
    entry = {"git": f"file://{tmp_path}/shop", "ref": "HEAD"}
    assert names(tmp_path, **entry, path="deploy") == ["deny", "shop"]
    assert names(tmp_path, **entry, path="deploy/shared/deny.yaml") == ["deny"]
    with pytest.raises(SlothError, match="the submodule docs"):
        names(tmp_path, **entry)
    with pytest.raises(ConfigError, match="missing not found"):
        names(tmp_path, **entry, path="missing")


def publish(server, repository, layers, *, private=False):
    """An artifact with the tag 1.0.0 of layers `(media type, title, content)`; returns its digest."""

    def put(path, content, kind="application/octet-stream"):
        digest = f"sha256:{hashlib.sha256(content).hexdigest()}"

        def answer(handler):
            if private and handler.headers["Authorization"] != LOGIN:
                return reply(handler, 401, WWW_Authenticate='Basic realm="test"')
            return reply(handler, 200, content, Content_Type=kind, Docker_Content_Digest=digest)

        for reference in (digest, "1.0.0"):
            server.routes[f"/v2/{repository}/{path}/{reference}"] = answer
        return {"mediaType": kind, "digest": digest, "size": len(content)}

    kind = "application/vnd.oci.image.manifest.v1+json"
    manifest = {
        "schemaVersion": 2,
        "mediaType": kind,
        "config": put("blobs", b'{"name": "shop", "version": "1.0.0"}', "application/vnd.cncf.helm.config.v1+json"),
        "layers": [
            {**put("blobs", content, media), "annotations": {"org.opencontainers.image.title": title}}
            for media, title, content in layers
        ],
    }
    return put("manifests", json.dumps(manifest).encode(), kind)["digest"]


@pytest.fixture
def registry(secure_web, tmp_path, monkeypatch):  # noqa: F811
    """A server with TLS: `host`, and `cluster`, a spec that trusts it."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    pem = ssl.get_server_certificate(("127.0.0.1", urlsplit(secure_web.url).port))
    secure_web.host = urlsplit(secure_web.url).netloc
    secure_web.cluster = ClusterSpec(name="demo", network=NetworkSpec(certificate_authorities=(Reference(pem, Secret),)))
    return secure_web


def with_login(registry):
    login = RegistryLogin(username="user", password=Reference("correct-horse", Secret))
    return replace(registry.cluster, kubernetes=KubernetesSpec(logins={registry.host: login}))


def test_artifact_of_plain_files_by_digest_with_a_login(registry, tmp_path):
    files = [("application/vnd.oci.image.layer.v1.tar", f"{x}/{x}.yaml", (CONFIG % x).encode()) for x in ("db", "web")]
    digest = publish(registry, "deploy", files, private=True)
    with pytest.raises(SlothError) as caught:
        names(tmp_path, registry.cluster, oci=f"{registry.host}/deploy:1.0.0")
    assert (caught.value.code, caught.value.hint) == ("addons/no-login", f"docker login {registry.host}")
    assert names(tmp_path, with_login(registry), oci=f"{registry.host}/deploy:moved@{digest}") == ["db", "web"]
    assert names(tmp_path, with_login(registry), oci=f"oci://{registry.host}/deploy@{digest}", path="db") == ["db"]
    with pytest.raises(SlothError) as caught:
        names(tmp_path, registry.cluster, oci=f"{registry.host}/missing:1.0.0")
    assert caught.value.code == "addons/not-downloaded"


def test_file_of_an_artifact_stays_in_its_folder(registry, tmp_path):
    publish(registry, "deploy", [("text/plain", "../outside.yaml", (CONFIG % "a").encode())])
    with pytest.raises(SlothError) as caught:
        names(tmp_path, registry.cluster, oci=f"{registry.host}/deploy:1.0.0")
    assert "outside of the artifact" in caught.value.detail


def test_chart_in_a_registry_with_login_digest_or_mirror(registry, real_helm, tmp_path):
    digest = publish(registry, "shop", [(CHART_LAYER, "shop.tgz", packed(CHART))], private=True)
    cluster = with_login(registry)
    assert names(tmp_path, cluster, chart=f"oci://{registry.host}/shop@{digest}") == ["shop"]
    assert names(tmp_path, cluster, oci=f"{registry.host}/shop:1.0.0") == ["shop"]
    mirrored = replace(cluster, kubernetes=replace(cluster.kubernetes, registries={"127.0.0.1:1": (registry.url,)}))
    assert names(tmp_path, mirrored, chart="oci://127.0.0.1:1/shop", version="1.0.0") == ["shop"]


def test_dependency_comes_through_a_registry_mirror_in_its_locked_version(registry, real_helm, tmp_path):
    publish(registry, "charts/shop", [(CHART_LAYER, "shop.tgz", packed(CHART))])
    remote = {"name": "shop", "version": "1.x", "repository": "oci://127.0.0.1:1/charts"}
    local = {"name": "db", "version": "1.0.0", "repository": "file://../db"}
    chart = {"apiVersion": "v2", "name": "all", "version": "1.0.0", "dependencies": [remote, local]}
    lock = {"dependencies": [{**remote, "version": "1.0.0"}, local]}
    write(tmp_path, {"all/Chart.yaml": json.dumps(chart), "all/Chart.lock": json.dumps(lock)})
    write(tmp_path, {"all/templates/a.yaml": CONFIG % "'{{ .Chart.Name }}'", "db/templates/a.yaml": CONFIG % "db"})
    write(tmp_path, {"db/Chart.yaml": "apiVersion: v2\nname: db\nversion: 1.0.0\n"})
    mirrored = replace(registry.cluster, kubernetes=KubernetesSpec(registries={"127.0.0.1:1": (registry.url,)}))
    assert names(tmp_path, mirrored, chart="all") == ["all", "db", "shop"]


def test_chart_repository_needs_no_repo_add(web, real_helm, tmp_path, monkeypatch):  # noqa: F811
    monkeypatch.setenv("HOME", str(tmp_path))
    entry = {"apiVersion": "v2", "name": "shop", "version": "1.0.0", "urls": ["shop-1.0.0.tgz"]}
    web.routes["/charts/index.yaml"] = json.dumps({"apiVersion": "v1", "entries": {"shop": [entry]}}).encode()
    web.routes["/charts/shop-1.0.0.tgz"] = packed(CHART)
    monkeypatch.chdir(tmp_path)
    write(tmp_path, {**CHART, "shop/templates/all.yaml": CONFIG % "local"})  # a folder of that name plays no part
    assert names(tmp_path, chart=f"{web.url}/charts/shop", version="1.0.0") == ["shop"]
    dependency = f"dependencies: [{{name: shop, version: 1.x, repository: '{web.url}/charts'}}]\n"
    write(tmp_path, {"all/Chart.yaml": f"apiVersion: v2\nname: all\nversion: 1.0.0\n{dependency}"})
    subprocess.run(["helm", "dependency", "update", tmp_path / "all"], check=True, capture_output=True)  # writes Chart.lock
    (tmp_path / "all/charts/shop-1.0.0.tgz").unlink()
    assert names(tmp_path, path="all") == ["shop"]


def test_definitions_of_a_subchart_follow_its_condition(real_helm, fake_client, tmp_path):
    kind = json.dumps(definition("sub.test", "v1", "Thing", True))
    dependency = "dependencies: [{name: shop, version: 1.0.0, condition: shop.enabled}]\n"
    write(tmp_path, {"all/Chart.yaml": f"apiVersion: v2\nname: all\nversion: 1.0.0\n{dependency}", "all/charts/.keep": ""})
    (tmp_path / "all/charts/shop-1.0.0.tgz").write_bytes(packed({**CHART, "shop/crds/thing.yaml": f"---\n{kind}\n"}))
    for enabled in (True, False):
        source = ExternalAddons(tmp_path).fetch(AddonSpec(name="all", chart="all", values={"shop": {"enabled": enabled}}))
        assert len(source.chart.definitions(fake_client)) == enabled


def test_chart_of_the_catalogue_has_its_namespace_keeps_random_values_and_names_hooks(real_helm, fake_client, tmp_path):
    files = {"Chart.yaml": CHART["shop/Chart.yaml"], "templates/a.yaml": CONFIG % "a" + "data: {key: {{ randAlpha 20 }}}\n"}
    files["templates/b.yaml"] = CONFIG % "b, annotations: {helm.sh/hook: pre-install}"
    spec, said = AddonSpec(name="shop", files=files, namespace="shop"), []
    render = partial(render_upstream_chart, spec, fetcher=ExternalAddons(None), client=fake_client, say=said.append)
    wanted = Installation(
        name="shop", objects=lambda _: render(customized=True), again=lambda _: render(customized=True, again=True)
    )
    installer = Installer(KeySeal(tmp_path))
    installer.start([wanted], fake_client, print)
    assert [change.kind for change in installer.applied["shop"].changes] == ["Namespace", "ConfigMap"]
    assert installer.compare([wanted], fake_client, print)["shop"].settled
    assert said[0].endswith("left out: ConfigMap b")


def test_secret_files_are_next_to_the_spec_and_arrive_unchanged(real_helm, tmp_path, monkeypatch):
    write(tmp_path, {"prod/line": "production\n", "prod/lines": "one\ntwo", "line": "staging\n"})
    monkeypatch.chdir(tmp_path)
    secrets = {"a,b=c": {"file": "line"}, "key": {"file": "lines"}}
    assert values(tmp_path / "prod", secrets=secrets) == {"a,b=c": "production", "key": "one\ntwo"}


def test_secret_files_outside_addons_are_next_to_the_spec_too(world, tmp_path, monkeypatch):
    world.addons("[]\n  kubernetes: {registries: {logins: {registry.example.com: {username: a, password: {file: word}}}}}")
    write(tmp_path, {"other/word": "staging"})

    def read(folder):
        monkeypatch.chdir(folder)
        loaded = load(world.options)
        return loaded.spec.kubernetes.logins["registry.example.com"].password.value.reveal(), len(loaded.warnings), loaded.raw

    *found, raw = read(tmp_path / "other")
    assert found == ["staging", 1]
    write(world.spec.parent, {"word": "production"})
    assert read(tmp_path / "other") == ("production", 1, raw)
    assert read(world.spec.parent) == ("production", 0, raw)


def test_values_arrive_with_every_character(real_helm, tmp_path):
    given = {"text": "a\x85b\u2028 c\x7f🦥", "zip": "01234", "commit": "01443e5", "word": "no"}
    write(tmp_path, {**CHART, "shop/templates/all.yaml": CONFIG % "a" + "data: {all: {{ toJson .Values | b64enc }}}"})
    (tmp_path / "windows.yaml").write_text("more: é\r\n", encoding="utf-16")
    (found,) = objects(tmp_path, chart="shop", values={"file": "windows.yaml", **given})
    assert json.loads(base64.b64decode(found["data"]["all"])) == {**given, "more": "é"}


@pytest.mark.parametrize(
    "rules", ["*.bak\n/top\nsub/\n", "\ufeff# a\r\n[a-b].tx?\r\nsub/*/c\r\n", "!*[^k]\n", "[^a].txt\ntop/\n"]
)
def test_ignored_files_are_those_that_helm_ignores(real_helm, tmp_path, rules):
    paths = ("a.txt", "b.txt", "x.bak", "top", "sub/top", "sub/deep/c", "other/sub", "other/y.bak", ".hidden")
    listing = CONFIG % "a" + "data: {all: '{{ range $name, $_ := .Files }}{{ $name }} {{ end }}'}"
    write(tmp_path, {**CHART, "shop/templates/all.yaml": listing, "shop/.helmignore": rules})
    write(tmp_path / "shop", dict.fromkeys(paths, "text"))
    loaded = objects(tmp_path, chart="shop")[0]["data"]["all"].split()
    assert set(read_chart(tmp_path / "shop")) == {*loaded, "Chart.yaml", "templates/all.yaml"}


def test_chart_that_is_too_large_or_endless_is_refused_unless_that_part_is_ignored(tmp_path):
    write(tmp_path, CHART)
    with (tmp_path / "shop/dump.sql").open("w") as stream:
        stream.truncate(3 << 30)
    (tmp_path / "shop/loop").symlink_to(".")
    for name in ("dump.sql", "loop"):
        with pytest.raises(SlothError) as caught:
            read_chart(tmp_path / "shop")
        assert name in caught.value.detail
        with (tmp_path / "shop/.helmignore").open("a") as stream:
            stream.write(f"{name}\n")
    assert "Chart.yaml" in read_chart(tmp_path / "shop")


def test_values_file_encrypted_with_sops(real_helm, tmp_path, monkeypatch):
    for folder in (tools.conda("go-sops", "3.13.1"), tools.conda("age", "1.3.1")):
        monkeypatch.setenv("PATH", str(folder), prepend=":")
    made = subprocess.run(["age-keygen", "-o", tmp_path / "key"], capture_output=True, text=True, check=True)
    write(tmp_path, {"secrets.yaml": "word: correct-horse\n"})
    subprocess.run(["sops", "--encrypt", "--in-place", "--age", made.stderr.split()[-1], tmp_path / "secrets.yaml"], check=True)
    monkeypatch.setenv("SOPS_AGE_KEY_FILE", str(tmp_path / "key"))
    assert values(tmp_path, values={"file": "secrets.yaml"}) == {"word": "correct-horse"}


def test_values_for_plain_manifests_and_missing_values_file_are_refused(tmp_path):
    write(tmp_path, {"deploy.yaml": CONFIG % "shop"})
    with pytest.raises(ConfigError, match="no use for `values`"):
        objects(tmp_path, path="deploy.yaml", values={"replicas": 2})
    with pytest.raises(ConfigError) as caught:
        values(tmp_path, values={"file": "missing.yaml"})
    assert caught.value.code == "addons/values-file"


@pytest.mark.parametrize(
    ("entry", "valid"),
    [
        (f"{{name: shop, chart: 'oci://registry.example.com/shop@sha256:{'0' * 64}'}}", True),
        ("{name: shop, chart: 'oci://registry.example.com:5000/shop'}", False),
        (f"{{name: shop, oci: 'registry.example.com/shop:v1@sha256:{'0' * 64}', path: deploy}}", True),
        ("{name: shop, path: chart, ref: v1}", False),
        ("{name: shop, path: chart, secrets: {'a\\.b[0].c': {env: A}}}", True),
        ("{name: shop, path: chart, secrets: {'a..b': {env: A}}}", False),
        ("{name: hello, namespace: shop}", False),
        ("{name: hello, secrets: {a: {env: A}}}", False),
    ],
)
def test_entry_is_valid_or_refused(world, entry, valid):
    world.addons(f"[{entry}]")
    if valid:
        assert load(world.options).spec.addons[0].external
    else:
        with pytest.raises(ConfigError) as caught:
            load(world.options)
        assert caught.value.code == "config/addon-source"


def test_null_reaches_a_chart_in_a_folder(world):
    world.addons("[{name: shop, path: chart, values: {limits: {cpu: null}}}]")
    assert load(world.options).spec.addons[0].values == {"limits": {"cpu": None}}


@pytest.fixture
def helm_server(web, tmp_path, monkeypatch):  # noqa: F811
    """A machine without Helm, and its release server. Names of the archive and its member as in helm/helm, scripts/get-helm-4."""
    for name in ("PATH", "SLOTH_CACHE_DIR"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.delenv("SLOTH_ENGINE_MIRROR", raising=False)
    monkeypatch.setattr(run_helm, "_RELEASES", web.url)
    monkeypatch.setattr("sloth.artifacts.download_or_build_all.Http", partial(Http, schemes=frozenset({"http"})))
    platform = "-".join(run_helm.get_local_platform())
    archive = packed({f"{platform}/helm": "the program"})
    web.routes[f"/helm-{run_helm.VERSION}-{platform}.tar.gz"] = archive
    web.routes[f"/helm-{run_helm.VERSION}-{platform}.tar.gz.sha256"] = hashlib.sha256(archive).hexdigest().encode()
    return web


def test_helm_is_downloaded_and_held_against_its_checksum(helm_server, tmp_path):
    path = next(each for each in helm_server.routes if each.endswith(".tar.gz"))
    intact, helm_server.routes[path] = helm_server.routes[path], helm_server.routes[path] + b"more"
    with pytest.raises(SlothError, match="cannot be downloaded"):
        run_helm.find_helm()
    helm_server.routes[path] = intact
    assert (tmp_path / run_helm.find_helm()).read_text() == "the program"


def test_mirror_brings_helm_to_a_site_without_its_server(world, helm_server, tmp_path, monkeypatch):
    monkeypatch.setattr("sloth.operations.mirror.actions.fetch_artifacts", lambda *_, **__: ())  # what nodes need
    world.addons("[{name: shop, path: chart}]")
    create_mirror(world.options, from_source=False, directory=tmp_path / "carried")
    helm_server.routes.clear()
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "site"))
    assert (tmp_path / run_helm.find_helm(str(tmp_path / "carried"))).read_text() == "the program"


def test_proxy_only_reads_and_only_with_its_token(fake_client):
    def status(method, path):
        connection = HTTPConnection(address.netloc)
        try:
            connection.request(method, f"{path}/api/v1/namespaces/default")
            return connection.getresponse().status
        finally:
            connection.close()

    with serve_api(fake_client) as url:
        address = urlsplit(url)
        assert [status("GET", address.path), status("DELETE", address.path), status("GET", "/other")] == [200, 501, 403]


def test_hooks_are_read_and_ordered_as_by_helm():
    def hook(meta, weight):
        annotations = {"helm.sh/hook": "pre-install", "helm.sh/hook-weight": weight}
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {**meta, "annotations": annotations}}

    listed = {**hook({}, "-1"), "kind": "List", "items": [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "z"}}]}
    documents = [hook({"name": "b"}, " -5"), hook({"name": "a"}, "1_0"), hook({"generateName": "c-"}, "0"), listed]
    found = read_objects("chart", "\n---\n".join(map(json.dumps, documents)).encode())
    assert [name_of(each) for each in select_hooks("pre-install", found)] == ["z", "c-", "a", "b"]


@pytest.mark.parametrize(
    ("text", "entry", "code"),
    [
        (CONFIG % "a, annotations: [b]", {"path": "given.yaml"}, "kube/render"),
        (CONFIG % "a, annotations: {helm.sh/hook: test}", {"path": "given.yaml"}, "addons/empty"),
        ("- a\n", {"chart": "shop", "values": {"file": "given.yaml"}}, "addons/values-file"),
    ],
)
def test_file_of_the_wrong_form_is_refused_by_name(tmp_path, text, entry, code):
    write(tmp_path, {**CHART, "given.yaml": text})
    with pytest.raises(SlothError) as caught:
        objects(tmp_path, **entry)
    assert (caught.value.code, "given.yaml" in caught.value.summary + caught.value.detail) == (code, True)
