"""`sloth outdated` against servers on the loopback. Every request goes there, with its host as the first part of the path.

Sources: GitHub's REST API, "List releases"; OCI distribution specification, "Listing Tags"; Docker's "Token Authentication
Specification"; PyPI's JSON API; Kubernetes' version markers.
"""

import json

import pytest
from typer.testing import CliRunner

from sloth.addon_manager.definition import catalogue
from sloth.artifacts.http_download import Http
from sloth.cli.main import app
from sloth.operations.outdated.find_newer_releases import find_newer_versions
from sloth.operations.outdated.pins import list_pins
from sloth.runtime.load_spec_and_state import make_default_spec
from tests.unit.artifacts.web import reply, running
from tests.version_data import MINOR, NEWEST

COVERS = ("sloth/operations/outdated",)

PINS = list_pins(make_default_spec().spec, NEWEST, everything=True)
CONTAINERD = "/api.github.com/repos/containerd/containerd/releases"
BUSYBOX = "/registry-1.docker.io/v2/library/busybox/tags/list"


def encoded(value):
    return json.dumps(value).encode()


def release(tag, **more):
    return {"tag_name": tag, "draft": False, "prerelease": False, **more}


@pytest.fixture
def web(monkeypatch, tmp_path):
    """At first, every project has only a very old release."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.setenv("GITHUB_TOKEN", "token-for-github")
    real, plain = Http.open, Http(schemes=frozenset({"http"}))
    with running() as web:
        monkeypatch.setattr(
            Http, "open", lambda _, url, headers, **more: real(plain, f"{web.url}/{url.partition('://')[2]}", headers, **more)
        )
        for pin in PINS:
            host, _, name = pin.project.replace("docker.io", "registry-1.docker.io").partition("/")
            web.routes |= {
                "github": {f"/api.github.com/repos/{pin.project}/releases": encoded([release("v0.0.0")])},
                "registry": {f"/{host}/v2/{name}/tags/list": encoded({"name": name, "tags": ["0.0.0", "latest"]})},
                "pypi": {f"/pypi.org/pypi/{pin.project}/json": encoded({"info": {"version": "0.0.0"}})},
                "kubernetes": {f"/dl.k8s.io/release/{marker}.txt": NEWEST.encode() for marker in ("stable", f"stable-{MINOR}")},
            }[pin.protocol]
        yield web


def outdated(*words):
    return CliRunner().invoke(app, ["outdated", *words], prog_name="sloth")


def test_nothing_is_newer(web):
    done = outdated("--exit-code")
    assert done.exit_code == 0 and done.stdout.endswith(" checked, 0 with a newer release\n")
    assert not [path for path in web.paths() if "k3s" in path or "repos/pulumi" in path]


def test_unpublished_name_is_not_asked_for(web):
    assert outdated().exit_code == 0
    assert [path for path in web.paths() if "sloth" in path] == []


def test_every_addon_with_an_image_is_checked():
    projects = {pin.project for pin in PINS}
    assert all(projects & {image["ref"].rpartition(":")[0] for image in each.images} for each in catalogue() if each.images)


def pages(handler):
    if handler.headers.get("Authorization") != "Bearer anonymous":
        reply(handler, 401, WWW_Authenticate='Bearer realm="https://auth.docker.io/token",service="registry.docker.io"')
    elif "last=" in handler.path:
        reply(handler, 200, encoded({"tags": ["9.0.0", "9.1.0-musl"]}))
    else:
        reply(handler, 200, encoded({"tags": ["1.0.0"]}), Link='</v2/library/busybox/tags/list?last=1.0.0&n=1>; rel="next"')


def test_each_kind_has_something_newer(web):
    files = {"98.0.0": [{"yanked": False}], "99.0.0": [{"yanked": True}]}
    web.routes |= {
        CONTAINERD: encoded([release("v9.1.0", prerelease=True), release("api/v10.0.0"), release("v9.0.0")]),
        BUSYBOX: pages,
        "/auth.docker.io/token": encoded({"token": "anonymous"}),
        "/dl.k8s.io/release/stable.txt": b"v1.99.0\n",
        f"/dl.k8s.io/release/stable-{MINOR}.txt": f"v{MINOR}.99\n".encode(),
        "/quay.io/v2/jetstack/cert-manager-controller/tags/list": encoded({"tags": ["v9.0.0"]}),
        "/api.github.com/repos/pulumi/pulumi-hcloud/releases": encoded([release("v9.0.0")]),
        "/pypi.org/pypi/rich/json": encoded({"info": {"version": "98.0.0"}, "releases": files}),
    }
    done = outdated("--all", "--exit-code", "--output", "json")
    rows = json.loads(done.stdout)["data"]["pins"]
    assert done.exit_code == 3
    assert {(row["kind"], row["name"], row["patch"], row["newest"]) for row in rows if row["newest"]} == {
        ("addon", "cert-manager", "", "v9.0.0"),
        ("engine", "pulumi/pulumi-hcloud", "", "v9.0.0"),
        ("image", "busybox", "", "9.0.0"),
        ("image", "garage-shell", "", "9.1.0-musl"),
        ("python", "rich", "", "98.0.0"),
        ("tool", "containerd/containerd", "", "v9.0.0"),
        ("tool", "kubernetes", f"v{MINOR}.99", "v1.99.0"),
    }
    assert {path.split("/")[1] for _, path, headers in web.seen if "token-for-github" in str(headers)} == {"api.github.com"}


def test_all_failures_are_named_and_the_rest_is_shown(web):
    web.routes |= {
        CONTAINERD: lambda handler: reply(handler, 403),
        BUSYBOX: lambda handler: reply(handler, 200, b'{"tags": []}', Link='<https://elsewhere.test/v2/>; rel="next"'),
        "/pypi.org/pypi/rich/json": b"<html>log in</html>",
        "/pypi.org/pypi/typer/json": lambda handler: handler.connection.close(),
        "/dl.k8s.io/release/stable.txt": b"v1.99.0",
    }
    done = outdated()
    assert done.exit_code == 12 and "v1.99.0" in done.stdout
    for words in ("4 of the pins", "HTTP status 403", "busybox: ", "rich: ", "typer: "):
        assert words in done.stderr
    assert not [path for path in web.paths() if "elsewhere" in path]


@pytest.mark.parametrize(
    ("pinned", "published", "found"),
    [
        ("v1.9.0", "v1.10.0 v1.9.2 v2.0.0-rc.1 v1.8.9", ("v1.9.2", "v1.10.0")),
        ("v1.36.2+k3s1", "v1.36.2+k3s2 v1.37.0-rc1+k3s1", ("v1.36.2+k3s2", "v1.36.2+k3s2")),
        ("8.1.0-alpine", "9.0.0 8.2-alpine 8.2.1-alpine 9-alpine", ("", "8.2.1-alpine")),
        ("3.10.2", "3.11 20260101 3.10", ("", "3.11")),
        ("1.0.0", "1.0.0 1.1.0b1", ("", "")),
    ],
)
def test_only_releases_of_the_same_form_count(pinned, published, found):
    assert find_newer_versions(pinned, published.split()) == found
