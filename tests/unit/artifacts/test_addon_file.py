"""Manifests and charts of addons: downloaded from their addresses, verified by addon.yaml or else by the lock."""

import hashlib
import io
import json
import tarfile
from dataclasses import replace

import pytest

from sloth.artifacts import write_oci_archive
from sloth.artifacts.download_addon_manifests import fetch_file
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.artifacts.http_download import Http
from sloth.artifacts.lock_file import read_lock
from sloth.artifacts.mirror_layout import Variant
from sloth.errors import MachinesError, StateError
from sloth.model.node_binary_and_image_types import Need
from tests.ports import free_port
from tests.unit.artifacts.web import reply

CHART = {"shop/Chart.yaml": b"name: shop\n", "shop/charts/db/Chart.yaml": b"name: db\n", "shop/logo.png": b"\x89PNG\xff"}
TOOL = Need(name="tool", version="v1", kind="binary", path="/bin/tool", source="one", package="x.io/one/tool")


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def archive(files):
    """A text in place of bytes is the target of a link."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w:gz") as tar:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            if isinstance(data, str):
                entry.type, entry.linkname = tarfile.SYMTYPE, data
                tar.addfile(entry)
            else:
                entry.size = len(data)
                tar.addfile(entry, io.BytesIO(data))
    return stream.getvalue()


def need(url, **more):
    return Need(name="kinds", version="v1.2.0", kind="file", url=url, **more)


@pytest.fixture
def fetch(store, http):
    def call(url, http=http, **more):
        return json.loads(fetch_file(Variant(need=need(url, **more), origin="upstream"), store, http).path.read_text())

    return call


@pytest.fixture
def run(tmp_path, sources, events, monkeypatch):
    """`ensure_artifacts` on a machine with an empty cache, and with one lock for all calls."""
    monkeypatch.setattr(Http, "check", lambda *_: None)  # allows plain http

    def call(source, *needs):
        cache = tmp_path / f"cache-{len(list(tmp_path.iterdir()))}"
        return ensure_artifacts(
            needs, source=source, cache=cache, source_dirs=sources, emit=events.append, lock_path=tmp_path / "lock"
        )

    return call


def test_members_are_joined_in_order_and_downloaded_once(web, fetch):
    web.routes = {"/v1.2.0/b.yaml": b"kind: B\n", "/v1.2.0/a.yaml": b"kind: A\n---\n---\nkind: A2\n"}
    given = {"members": ("b.yaml", "a.yaml"), "sha256": sha256(b"".join(web.routes.values()))}
    for _ in range(2):
        assert [item["kind"] for item in fetch(f"{web.url}/{{version}}/", **given)] == ["B", "A", "A2"]
    assert web.paths() == list(web.routes)


def test_wrong_checksum_is_refused(web, fetch):
    web.routes["/a.yaml"] = b"kind: Other\n"
    for _ in range(2):
        with pytest.raises(MachinesError, match=r"a\.yaml does not match its checksum"):
            fetch(f"{web.url}/a.yaml", sha256=sha256(b"kind: A\n"))


def test_chart_keeps_subcharts_and_binary_files(web, fetch):
    web.routes["/shop-1.2.0.tgz"] = data = archive(CHART)
    found = fetch(f"{web.url}/shop-{{number}}.tgz", sha256=sha256(data))
    assert {f"shop/{name}": text.encode(errors="surrogateescape") for name, text in found.items()} == CHART


def test_chart_comes_from_a_registry(web, fetch):
    """The media types are those of helm.sh/docs/topics/registries; a signed chart has a second layer."""
    blobs = {"config.v1+json": b"{}", "chart.provenance.v1.prov": b"signed", "chart.content.v1.tar+gzip": archive(CHART)}
    config, *layers = (
        {"mediaType": f"application/vnd.cncf.helm.{kind}", "digest": f"sha256:{sha256(data)}", "size": len(data)}
        for kind, data in blobs.items()
    )
    web.routes = {f"/v2/a/shop/blobs/sha256:{sha256(data)}": data for data in blobs.values()}
    web.routes["/v2/a/shop/manifests/v1.2.0"] = write_oci_archive.encode_canonical_json(
        {"schemaVersion": 2, "config": config, "layers": layers}
    )
    url, plain = f"{web.url.replace('http', 'oci')}/a/shop:{{version}}", Http(schemes=frozenset({"http"}))
    assert fetch(url, plain)["Chart.yaml"] == "name: shop\n"
    with pytest.raises(MachinesError, match="does not match its checksum"):
        fetch(url, plain, sha256="0" * 64)


@pytest.mark.parametrize(
    ("name", "body"),
    [
        ("a.yaml", b"<html>Log in to the proxy</html>"),
        ("a.yaml", b""),
        ("a.yaml", b"kind: [A\n"),
        ("a.tgz", b"<html>Log in to the proxy</html>"),
        ("a.tgz", archive(CHART)[:-40]),
        ("a.tgz", archive({"shop/values.yaml": b""})),
        ("a.tgz", archive({**CHART, "shop/../../outside": b""})),
        ("a.tgz", archive({**CHART, "/tmp/outside": b""})),
        ("a.tgz", archive({**CHART, "shop/link": "Chart.yaml"})),
    ],
    ids=["page", "empty", "not YAML", "page for a chart", "truncated", "no chart", "parent", "absolute", "link"],
)
def test_other_content_is_refused(web, fetch, name, body):
    web.routes[f"/{name}"] = body
    with pytest.raises(MachinesError, match=f"/{name} is not a") as caught:
        fetch(f"{web.url}/{name}")
    assert caught.value.code == "artifacts/wrong-content"


@pytest.mark.parametrize("revision", [0, 1])
@pytest.mark.parametrize("source", ["upstream", "build"])
def test_file_without_checksum_is_pinned_at_first_use(web, run, no_go, source, revision):
    file = need(f"{web.url}/a.yaml", revision=revision)
    web.routes["/a.yaml"] = b"kind: A\n"
    assert run(source, file) == run(source, file)
    web.routes["/a.yaml"] = b"kind: Other\n"
    with pytest.raises(StateError) as caught:
        run(source, file)
    assert caught.value.code == "artifacts/digest-changed"


def test_new_revision_replaces_the_pin(web, run, events, tmp_path):
    file = need(f"{web.url}/a.yaml", revision=1)
    web.routes["/a.yaml"] = b"kind: A\n"
    (before,) = run("upstream", file)
    web.routes["/a.yaml"] = b"kind: B\n"
    (after,) = run("upstream", replace(file, revision=2))
    assert [each.sha256 for each in read_lock(tmp_path / "lock").entries] == [after.sha256] != [before.sha256]
    assert [event for event in events if event.kind == "note" and "kinds" in event.title]


@pytest.mark.parametrize("answers", [True, False], ids=["refused", "unreachable"])
def test_build_names_the_address_before_it_compiles(web, run, go, answers):
    web.routes["/a.yaml"] = lambda handler: reply(handler, 403)
    url = f"{web.url if answers else f'http://127.0.0.1:{free_port()}'}/a.yaml"
    with pytest.raises(MachinesError) as caught:
        run("build", TOOL, need(url))
    assert caught.value.summary == f"cannot download kinds v1.2.0 from {url}"
    assert "spec.artifacts.mirror" in caught.value.hint
    calls = go.home / "calls"
    assert not calls.exists() or '"build"' not in calls.read_text()


def test_file_does_not_prevent_the_fallback_to_a_build(web, run, go):
    web.routes["/a.yaml"] = b"kind: A\n"
    gone = f"http://127.0.0.1:{free_port()}/tool"
    found = run("auto", replace(TOOL, url=gone, checksum_url=gone), need(f"{web.url}/a.yaml"))
    assert [each.origin for each in found] == ["source", "source"]


def test_build_keeps_a_file_of_the_local_mirror_without_a_lock(web, go, sources, tmp_path, monkeypatch):
    monkeypatch.setattr(Http, "check", lambda *_: None)  # allows plain http
    web.routes["/a.yaml"] = b"kind: A\n"
    file, given = need(f"{web.url}/a.yaml"), {"source": "build", "cache": tmp_path / "cache", "source_dirs": sources}
    (first,) = ensure_artifacts([file], emit=print, **given)
    assert first in ensure_artifacts([TOOL, file], emit=print, **given)
    assert web.paths() == ["/a.yaml"]
