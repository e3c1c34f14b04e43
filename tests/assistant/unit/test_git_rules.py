"""Addresses and tokens, edits of files, texts of pull requests, and the guard: all that needs no process."""

import pytest

from sloth.errors import SlothError
from sloth.git.parse_remote_url import parse_remote
from sloth.gitops.manifest_editing import keep_list_order, rewrite_object
from sloth.gitops.pull_request_api_clients import open_forge
from sloth.gitops.pull_request_text import END, render_body, replace_plan, sanitize_title
from sloth.kube.applying.parse_manifests import parse_manifests
from sloth.kube.strategic_merge import strategic_merge
from sloth.model.spec import GitSpec
from tests.assistant.repository import isolate

COVERS = ("sloth/git", "sloth/gitops")

TOKENS = ("GITHUB_TOKEN", "GH_ENTERPRISE_TOKEN", "GITLAB_TOKEN", "GITEA_TOKEN")
POD = """apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  containers:
  - name: web  # first
    env:
    - {name: A, value: "1"}  # of A
    - {name: B, value: "2"}  # of B
"""


@pytest.fixture
def tokens(monkeypatch):
    isolate(monkeypatch)
    for name in TOKENS:
        monkeypatch.setenv(name, f"value-of-{name}")
    return monkeypatch


@pytest.mark.parametrize(
    ("address", "spec", "variables", "api", "token"),
    [
        ("git@github.com:a/b.git", {}, {}, "https://api.github.com/repos/a/b/pulls", "GITHUB_TOKEN"),
        ("https://x.ghe.com/a/b/", {}, {}, "https://api.x.ghe.com/repos/a/b/pulls", "GITHUB_TOKEN"),
        ("ssh://git@h.test:22/a/b", {}, {"GH_HOST": "h.test"}, "https://h.test/api/v3/repos/a/b/pulls", "GH_ENTERPRISE_TOKEN"),
        (
            "https://h.test/a/b",
            {},
            {"GITHUB_SERVER_URL": "https://h.test", "GH_ENTERPRISE_TOKEN": ""},
            "/api/v3/",
            "GITHUB_TOKEN",
        ),
        ("https://gitlab.com/a/b/c.git", {}, {}, "https://gitlab.com/api/v4/projects/a%2Fb%2Fc/merge_requests", "GITLAB_TOKEN"),
        ("https://h.test/g/a/b", {"forge": "gitea", "forge_url": "https://h.test/g"}, {}, "/g/api/v1/repos/a/b/", "GITEA_TOKEN"),
    ],
)
def test_each_forge_gets_its_own_token_at_its_own_address(tokens, address, spec, variables, api, token):
    for name, value in variables.items():
        tokens.setenv(name, value)
    forge = open_forge(parse_remote(address, GitSpec(**spec)))
    assert api in forge.address
    assert forge.token.reveal() == f"value-of-{token}"


@pytest.mark.parametrize(
    ("address", "variables"),
    [
        ("https://github.com.example.test/a/b", {}),
        ("https://github.com@example.test/a/b", {}),
        ("https://gitlab.example.test/a/b", {}),
        ("https://gitea.example.test/a/b", {}),
        ("https://gitlab.com/a/b", {"GITLAB_HOST": "gitlab.example.test"}),
        ("https://github.com/a/b", {"GITHUB_SERVER_URL": "https://github.example.test"}),
    ],
)
def test_other_hosts_get_no_token(tokens, address, variables):
    for name, value in variables.items():
        tokens.setenv(name, value)
    remote = parse_remote(address, GitSpec())
    assert (remote.token, remote.build_auth_settings()) == (None, {})


@pytest.mark.parametrize("address", ["http://example.test/a/b", "git://example.test/a/b", "http://jo:pass-word@example.test/a"])
def test_an_address_without_encryption_is_refused(address):
    with pytest.raises(SlothError, match="not encrypted") as caught:
        parse_remote(address, GitSpec())
    assert "pass-word" not in caught.value.summary


def patch_pod(text, *env):
    old = parse_manifests([("a.yaml", text.encode())])[-1].object
    new = keep_list_order(old, strategic_merge(old, {"spec": {"containers": [{"name": "web", "env": list(env)}]}}))
    return rewrite_object("a.yaml", text.encode(), old, new).decode()


def test_comments_stay_with_their_items():
    assert patch_pod(POD, {"name": "C", "value": "on"}) == POD + "    - name: C\n      value: 'on'\n"
    assert patch_pod(POD, {"name": "A", "$patch": "delete"}) == POD.replace('    - {name: A, value: "1"}  # of A\n', "")


def test_what_would_change_more_than_was_asked_is_refused():
    shared = POD.replace("    env:", "    env: &env") + "  - {name: other, env: *env}\n"
    listed = "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Pod, metadata: {name: b}}\n-\n  " + POD.replace(
        "\n", "\n  "
    )
    for text in (shared, listed):
        with pytest.raises(SlothError, match="cannot be edited"):
            patch_pod(text, {"name": "A", "value": "3"})


def test_text_of_a_cluster_stays_in_its_block_and_within_the_limit():
    rows = ["````\n@all", "/merge", END, *["ü" * 1000] * 1000]
    body = render_body("demo", "main", [(title, rows) for title in "abcd"])

    assert len(body.encode()) < 65536
    assert {line[:5] for line in body.splitlines() if line and not line.startswith((" ", "#", "<!--", "The plan"))} == {"`````"}
    assert replace_plan(f"Before\n{body}\nAfter", "new") == "Before\nnew\nAfter"
    assert sanitize_title("Fix #1 for @all\n[skip ci]").replace("\u200b", "|") == "Fix #|1 for @|all [|skip ci]"
