"""Where manifests come from: folders, stdin, web addresses, and what other tools render."""

import gzip
import hashlib
import http.server
import os
import sys
import textwrap
import threading

import pytest

from sloth.errors import KubernetesError, UsageError
from sloth.kube.applying.parse_manifests import parse_manifests
from sloth.manifests.download import LIMIT, download
from sloth.manifests.read_apply_sources import Sources
from sloth.manifests.render_kustomize_and_helm import Chart, render_chart, render_kustomization
from tests.kube.addons.helm import helm as helm_folder

COVERS = ("sloth/manifests/read_apply_sources.py", "sloth/manifests/download.py", "sloth/manifests/render_kustomize_and_helm.py")

TEXT = b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"


@pytest.fixture
def web():
    """A web server of this test's own: `web.pages[path] = body`; gives 404 for anything else."""
    pages = {}

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = pages.get(self.path)
            self.send_response(200 if body is not None else 404)
            self.send_header("Content-Length", str(len(body or b"")))
            self.end_headers()
            self.wfile.write(body or b"")

        def log_message(self, *args):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.pages, server.url = pages, f"http://127.0.0.1:{server.server_address[1]}"
    thread = threading.Thread(target=server.serve_forever, args=(0.02,))
    thread.start()
    yield server
    server.shutdown()
    thread.join()
    server.server_close()


@pytest.fixture
def tool(tmp_path, monkeypatch):
    """`tool(name, program)`: a program of this name, alone on PATH, whose command line is the variable `words`."""
    folder = tmp_path / "bin"
    folder.mkdir()
    monkeypatch.setenv("PATH", str(folder))

    def made(name, program):
        path = folder / name
        path.write_text(f"#!{sys.executable}\nimport sys\nwords = sys.argv[1:]\n{textwrap.dedent(program)}")
        path.chmod(0o755)
        return path

    return made


def test_a_folder_is_read_with_all_below_it_by_path(tmp_path):
    for name in ("b.yaml", "a/z.yml", "a/deep/x.json", "a/README.md", ".git/no.yaml", "a/.hidden.yaml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(name.encode())
    found = Sources([str(tmp_path)]).read()
    assert [text.decode() for _, text in found] == ["a/deep/x.json", "a/z.yml", "b.yaml"]
    assert [name for name, _ in found] == [str(tmp_path / text.decode()) for _, text in found]


def test_files_keep_the_order_in_which_they_are_named(tmp_path):
    for name in "ab":
        (tmp_path / f"{name}.yaml").write_bytes(name.encode())
    assert [text for _, text in Sources([str(tmp_path / "b.yaml"), str(tmp_path / "a.yaml")]).read()] == [b"b", b"a"]


@pytest.mark.parametrize(("name", "hint"), [("kustomization.yaml", "--kustomize"), ("Chart.yaml", "--helm")])
def test_a_folder_of_another_tool_is_not_taken_for_manifests(tmp_path, name, hint):
    (tmp_path / name).write_text("x: 1")
    for given in (tmp_path, tmp_path / name):
        with pytest.raises(UsageError) as caught:
            Sources([str(given)]).read()
        assert (caught.value.code, caught.value.hint) == ("kube/other-source", f"{hint} {tmp_path}")


def test_nothing_to_read_is_a_failure(tmp_path):
    for sources in (Sources(), Sources([str(tmp_path)]), Sources([str(tmp_path / "none.yaml")])):
        with pytest.raises(UsageError) as caught:
            sources.read()
        assert caught.value.code == "kube/no-file"


def test_an_address_is_fetched_and_held_against_its_checksum(web):
    web.pages["/a.yaml"] = TEXT
    url = f"{web.url}/a.yaml"
    digest = hashlib.sha256(TEXT).hexdigest()
    assert Sources([url], digests=[digest.upper()]).read() == [(url, TEXT)]
    assert download(url, plain_http=True) == TEXT
    web.pages["/a.yaml"] = TEXT + b"# changed"
    with pytest.raises(KubernetesError) as caught:
        Sources([url], digests=[digest]).read()
    assert caught.value.code == "kube/checksum"
    assert digest in caught.value.detail


def test_what_a_store_sends_packed_is_unpacked(web):
    web.pages["/a.yaml"] = gzip.compress(TEXT)
    assert download(f"{web.url}/a.yaml", plain_http=True) == TEXT
    for body in (web.pages["/a.yaml"][:9] + b"damaged", gzip.compress(b" " * (LIMIT + 1))):
        web.pages["/a.yaml"] = body
        with pytest.raises(KubernetesError) as caught:
            download(f"{web.url}/a.yaml", plain_http=True)
        assert caught.value.code == "kube/download"


def test_an_unencrypted_address_needs_a_word_or_a_checksum(web):
    web.pages["/a.yaml"] = TEXT
    with pytest.raises(UsageError) as caught:
        download(f"{web.url}/a.yaml")
    assert caught.value.code == "kube/plain-http"


def test_what_is_not_there_or_too_large_is_a_failure(web):
    web.pages["/large"] = b" " * (LIMIT + 1)
    for path, why in (("/none", "404"), ("/large", "")):
        with pytest.raises(KubernetesError) as caught:
            download(web.url + path, plain_http=True)
        assert caught.value.code == "kube/download"
        assert why in caught.value.detail


def test_each_address_has_its_own_checksum():
    with pytest.raises(UsageError) as caught:
        Sources(["https://a.test/x", "https://a.test/y"], digests=["00"]).read()
    assert caught.value.code == "kube/checksum"


def test_kustomize_builds_a_folder(tool, tmp_path):
    tool("kustomize", "assert words == ['build', 'overlay'], words\nprint('kind: A')")
    assert render_kustomization("overlay") == ("kustomize overlay", b"kind: A\n")


def test_kubectl_serves_where_there_is_no_kustomize(tool):
    tool("kubectl", "assert words == ['kustomize', 'overlay'], words\nprint('kind: B')")
    assert render_kustomization("overlay")[1] == b"kind: B\n"


@pytest.fixture
def chart(tmp_path):
    """A chart with a hook and a ConfigMap `b`, which says what its template saw."""
    (tmp_path / "chart" / "templates").mkdir(parents=True)
    (tmp_path / "chart" / "Chart.yaml").write_text("apiVersion: v2\nname: chart\nversion: 1.2.3\n")
    seen = '{{ .Release.Namespace }} {{ .Values.x }}{{ .Values.y }} {{ (lookup "v1" "Namespace" "" "default").kind }}'
    hook = TEXT.decode().replace("name: a", "name: hook, annotations: {helm.sh/hook: pre-install}")
    (tmp_path / "chart" / "templates" / "all.yaml").write_text(
        f'{TEXT.decode().replace("name: a", "name: b, labels: {a: b, a: c}")}data: {{seen: "{seen}"}}\n---\n{hook}'
    )
    return tmp_path / "chart"


def test_helm_renders_a_chart_without_its_hooks(chart, real_helm, tmp_path):
    (tmp_path / "a.yaml").write_text("x: file\n")
    (only,) = parse_manifests([render_chart(Chart(str(chart), "web", "shop", "", [str(tmp_path / "a.yaml")], ["y=1"]))])
    assert only.object["data"] == {"seen": "shop file1 "}


def test_a_tool_that_is_missing_is_named(tool):
    with pytest.raises(KubernetesError) as caught:
        render_kustomization("x")
    assert caught.value.code == "kube/no-tool"
    assert "--filename -" in caught.value.hint


def test_what_a_tool_says_when_it_fails_is_shown(chart, real_helm):
    (chart / "templates" / "bad.yaml").write_text('{{ fail "no host" }}')
    with pytest.raises(KubernetesError) as caught:
        render_chart(Chart(str(chart), "web"))
    assert (caught.value.code, caught.value.summary) == ("kube/render", f"`helm template web {chart}` failed")
    assert "no host" in caught.value.detail


@pytest.mark.kube
def test_kustomization_with_a_chart(chart, kubectl_path, tmp_path, monkeypatch):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "kubectl").symlink_to(kubectl_path)
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}{os.pathsep}{helm_folder()}")
    (chart / "values.yaml").write_text("{}")  # kustomize wants one
    (chart / "templates" / "all.yaml").write_bytes(TEXT)
    (tmp_path / "kustomization.yaml").write_text("helmGlobals: {chartHome: .}\nhelmCharts: [{name: chart, releaseName: web}]\n")
    assert [each.name for each in parse_manifests([render_kustomization(str(tmp_path))])] == ["a"]


@pytest.mark.kube
def test_the_real_kubectl_builds_a_kustomize_folder(tmp_path, monkeypatch, kubectl_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "kubectl").symlink_to(kubectl_path)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    folder = tmp_path / "overlay"
    folder.mkdir()
    (folder / "a.yaml").write_bytes(TEXT)
    (folder / "kustomization.yaml").write_text("resources: [a.yaml]\nnamePrefix: pre-\nnamespace: shop\n")
    manifests = parse_manifests(Sources(kustomize=[str(folder)]).read())
    assert [(each.kind, each.namespace, each.name) for each in manifests] == [("v1/ConfigMap", "shop", "pre-a")]
    (folder / "kustomization.yaml").write_text("resources: [missing.yaml]\n")
    with pytest.raises(KubernetesError) as caught:
        Sources(kustomize=[str(folder)]).read()
    assert "missing.yaml" in caught.value.detail


def test_on_the_command_line(run, client, space, chart, monkeypatch, request):
    folder, tool = helm_folder(), request.getfixturevalue("tool")  # which empties PATH
    tool("kubectl", f"assert words == ['kustomize', 'overlay'], words\nprint({TEXT.decode()!r})")
    monkeypatch.setenv("PATH", f"{os.environ['PATH']}{os.pathsep}{folder}")
    words = ("-k", "overlay", "--helm", str(chart), "--set", "app", "--namespace", space)
    code, _, err = run("apply", *words, "-f", "-", stdin=TEXT.decode().replace("name: a", "name: c"))
    assert code == 0, err
    assert "left out: ConfigMap hook" in err
    assert {"a", "b", "c"} <= {item["metadata"]["name"] for item in client.list("cm", space)}
    assert client.get("cm", "b", space)["data"] == {"seen": f"{space}  Namespace"}
    code, _, err = run("apply", "-f", "http://127.0.0.1:9/x.yaml")
    assert code == 2
    assert "kube/plain-http" in err


def test_several_files_in_one_word_patterns_and_pipes(tmp_path):
    for name in ("a.yaml", "b.yaml", "below/c.yaml"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(name.encode())
    both = [b"a.yaml", b"b.yaml"]
    assert [text for _, text in Sources([f"{tmp_path}/a.yaml,{tmp_path}/b.yaml"]).read()] == both
    assert [text for _, text in Sources([f"{tmp_path}/*.yaml"]).read()] == both
    assert [text for _, text in Sources([str(tmp_path)], below=False).read()] == both
    os.mkfifo(tmp_path / "pipe")
    writer = threading.Thread(target=(tmp_path / "pipe").write_bytes, args=(TEXT,))
    writer.start()
    assert [text for _, text in Sources([str(tmp_path / "pipe")]).read()] == [TEXT]
    writer.join()
