"""`sloth propose`: real Git over HTTP, the real Gitea, and fakes of GitHub's and GitLab's API."""

import asyncio
import json
import subprocess

import pytest

from sloth.fleet.plans.propose import propose
from sloth.fleet.request_scope import open_owner_scope
from sloth.model.change import ApplyManifests, DeleteObject, Mend, PatchObject
from sloth.model.cost_estimate import Bill, BillItem
from tests.assistant.forges import TOKEN, serve_gitea
from tests.assistant.repository import git, read_all, write_files, write_spec

SPEC = "prod/sloth.yaml"
WEB = """# The shop.
apiVersion: v1
kind: ConfigMap
metadata: {name: old, namespace: NAMESPACE}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: NAMESPACE}
spec:
  replicas: 3  # for the sale
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        # The only one.
        - name: web
          image: "web:1"
"""


def publish(envelope, *words):
    code, document = envelope("propose", "--pr", *words)
    assert code == 0, document
    return document["data"]


def refuse(envelope, *words):
    return envelope("propose", "--pr", *words)[1]["errors"][0]


def make_plan(world, title, *changes):
    async def make():
        async with open_owner_scope(world.options, "record", "demo") as scope:
            return await propose(scope, Mend(title=title, changes=changes))

    return asyncio.run(make()).digest


@pytest.mark.parametrize("forge", ["github", "gitlab"], indirect=True)
def test_edits_become_one_pull_request_that_later_runs_update(running, forge, sloth, envelope, monkeypatch):
    write_files(running.mine, {"README.md": "Stashed.\n"})
    git(running.mine, "stash", "--quiet")
    write_files(running.mine, {SPEC: write_spec(2), "README.md": "Staged.\n", "prod/notes.yaml": "mine: true\n"})
    git(running.mine, "add", "README.md")
    running.commit({SPEC: write_spec().replace("The shop's", "Our")})  # the checkout is behind
    before, commands, run = read_all(running.mine), [], subprocess.run
    monkeypatch.setattr(subprocess, "run", lambda words, **more: commands.append(words) or run(words, **more))

    bill = Bill(after=[BillItem(name="work-2", provider="hcloud", price=7.5, currency="EUR")])
    monkeypatch.setattr("sloth.cluster.dry_run.build_bill", lambda *_: bill)  # toy machines are free
    shown = sloth("propose").stdout
    assert "create machine (work-2)" in shown and str(bill) in shown
    assert (running.list_branches(), forge.pulls) == (["main"], [])
    first = publish(envelope)

    assert (first["state"], first["files"]) == ("created", [f"{SPEC} (changed)"])
    assert running.show(first["branch"], SPEC).decode() == write_spec(2).replace("The shop's", "Our")
    assert git(running.bare, "diff", "--name-only", "main", first["branch"]) == SPEC
    assert read_all(running.mine) == before
    assert publish(envelope)["state"] == "unchanged"

    text = "body" if forge.kind == "github" else "description"
    forge.pulls[0][text] = f"Please look.\r\n{forge.pulls[0][text]}"
    running.commit({"README.md": "Newer.\n"})
    write_files(running.mine, {SPEC: write_spec(0)})
    second = publish(envelope)

    assert (second["state"], second["number"], len(forge.pulls)) == ("updated", 1, 1)
    assert forge.pulls[0][text].startswith("Please look.")
    assert "work-1 is drained" in forge.pulls[0][text]
    assert "work-2" not in forge.pulls[0][text]
    git(running.bare, "merge-base", "--is-ancestor", first["commit"], second["commit"])
    assert git(running.bare, "diff", "--name-only", "main", second["branch"]) == SPEC
    assert TOKEN not in repr(commands)
    assert not any(TOKEN.encode() in content for content, _ in read_all(running.world.directory / "data").values())


def test_it_resumes_after_the_push_and_leaves_the_commits_of_others(repo, forge, envelope):
    write_files(repo.mine, {SPEC: write_spec(2)})
    forge.failures["POST"] = (502, {})
    assert refuse(envelope)["code"] == "git/unreachable"
    branch = repo.list_branches()[1]
    pushed = git(repo.bare, "rev-parse", branch)

    assert (publish(envelope)["commit"], len(forge.pulls)) == (pushed, 1)

    git(repo.theirs, "fetch", "--quiet")
    git(repo.theirs, "checkout", "--quiet", branch)
    theirs = repo.commit({"README.md": "Reviewed.\n"})
    assert refuse(envelope)["code"] == "git/branch-taken"
    assert refuse(envelope, "--branch", "main")["code"] == "git/branch-taken"
    assert git(repo.bare, "rev-parse", branch) == theirs
    assert publish(envelope, "--branch", "second")["number"] == 2


def test_what_must_not_be_pushed_is_refused(repo, forge, envelope):
    assert refuse(envelope)["code"] == "git/no-change"
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {password: hunter2-hunter2}\n"
    apps = write_spec(manifests=["apps"])
    cases = [
        ({SPEC: apps, "prod/apps/db.yaml": secret}, "git/plain-secret"),
        ({"prod/apps/db.yaml": secret.encode("utf-16")}, "git/plain-secret"),
        ({"prod/apps/db.yaml": json.dumps({"patches": [{"patch": secret}]})}, "git/plain-secret"),
        ({"prod/apps/db.yaml": secret + "broken: [\n"}, "kube/no-object"),
        (
            {"prod/apps/db.yaml": None, SPEC: write_spec() + "  network: {proxy: {url: 'http://jo:hunter2-hunter2@proxy:1'}}\n"},
            "/",
        ),
        ({SPEC: apps, "prod/apps/big.yaml": "#" * (17 << 20)}, "git/too-large"),
    ]
    for files, code in cases:
        write_files(repo.mine, files)
        error = refuse(envelope)
        assert code in error["code"]
        assert "hunter2" not in json.dumps(error)
    repo.commit({SPEC: write_spec(3)})
    write_files(repo.mine, {SPEC: write_spec(2)})
    assert refuse(envelope)["code"] == "git/conflict"
    assert (repo.list_branches(), forge.pulls) == (["main"], [])


def test_tokens_go_to_their_own_host_only(repo, forge, envelope, monkeypatch):
    write_files(repo.mine, {SPEC: write_spec(2, forge="github")})
    forge.failures["GET"] = (301, {"Location": f"{forge.site}/elsewhere"})
    assert refuse(envelope)["code"] == "git/forge-refused"
    monkeypatch.setenv("GH_ENTERPRISE_TOKEN", "an-expired-token")
    assert refuse(envelope)["code"] == "git/denied"
    forge.logins.clear()
    monkeypatch.setenv("GH_HOST", "github.example.com")
    for name in ("GITHUB_TOKEN", "GITLAB_TOKEN", "GITEA_TOKEN"):
        monkeypatch.setenv(name, TOKEN)
    assert refuse(envelope)["code"] == "git/denied"
    assert set(forge.logins) == {""}

    git(repo.mine, "remote", "set-url", "origin", forge.url.replace("//", f"//jo:{TOKEN}@"))
    assert TOKEN not in json.dumps(envelope("propose")[1]["data"]["repository"])
    assert refuse(envelope)["code"] == "git/token"
    assert repo.list_branches() == ["main"]


def test_git_logs_in_as_it_does_in_the_checkout(repo, envelope, tmp_path, monkeypatch):
    """A key for one repository. The stand-in for ssh runs Git's command on this machine; the default one fails."""
    (tmp_path / "global").write_text("[core]\nsshCommand = false\n")
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(tmp_path / "global"))
    (tmp_path / "ssh").write_text('for word; do :; done\nexec sh -c "git ${word#git-}"\n')
    git(repo.mine, "config", "core.sshCommand", f"sh {tmp_path / 'ssh'}")
    git(repo.mine, "config", "ssh.variant", "simple")
    git(repo.mine, "remote", "set-url", "origin", f"ssh://git@127.0.0.1{repo.bare}")
    write_files(repo.mine, {SPEC: write_spec(2)})
    assert envelope("propose")[1]["errors"] == []


def test_shallow_checkout_is_told_to_fetch_its_history(repo, envelope):
    """As in the job of a pull request."""
    write_files(repo.mine, {SPEC: write_spec(2)})
    git(repo.mine, "commit", "--quiet", "--all", "--message", "More")
    (repo.mine / ".git/shallow").write_text(git(repo.mine, "rev-parse", "HEAD") + "\n")
    assert envelope("propose")[1]["errors"][0]["hint"] == "git fetch --unshallow"


def test_a_plan_is_written_into_the_files_of_its_objects(served, forge, envelope, client, namespace):
    web = WEB.replace("NAMESPACE", namespace)
    served.commit(
        {SPEC: write_spec(manifests=["apps"]), "prod/apps/web.yaml": b"\xef\xbb\xbf" + web.replace("\n", "\r\n").encode()}
    )
    assert envelope("reconcile")[0] == 0
    patch = {"spec": {"replicas": 5, "template": {"spec": {"containers": [{"name": "web", "image": "web:2"}]}}}}
    new = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: new}\n"
    digest = make_plan(
        served.world,
        "Scale web",
        PatchObject(kind="deployments.apps", name="web", namespace=namespace, patch=patch),
        DeleteObject(kind="configmaps", name="old", namespace=namespace),
        ApplyManifests(text=new, namespace=namespace),
    )

    done = publish(envelope, digest[:4])

    wanted = web[web.index("---") :].replace("3  #", "5  #").replace('"web:1"', "web:2")
    assert served.show(done["branch"], "prod/apps/web.yaml") == b"\xef\xbb\xbf" + wanted.replace("\n", "\r\n").encode()
    assert f"namespace: {namespace}" in served.show(done["branch"], f"prod/apps/{namespace}-new-configmap.yaml").decode()
    assert (publish(envelope, digest[:4])["state"], forge.pulls[0]["title"]) == ("unchanged", "Scale web")
    assert "spec.replicas: 3 → 5" in forge.pulls[0]["body"]
    assert client.get("deployments", "web", namespace)["spec"]["replicas"] == 3

    asked = envelope("ask", "scale web to 7 as a pull request", "--namespace", namespace)[1]["data"]
    assert len(forge.pulls) == 1
    assert "spec.replicas: 3 → 7" in publish(envelope, asked["text"].split()[-2])["body"]

    client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "loose", "namespace": namespace}})
    loose = make_plan(served.world, "Delete", DeleteObject(kind="configmaps", name="loose", namespace=namespace))
    assert refuse(envelope, loose)["code"] == "git/not-in-files"
    secret = ApplyManifests(text=new.replace("ConfigMap", "Secret") + "stringData: {a: b}\n", namespace=namespace)
    assert refuse(envelope, make_plan(served.world, "Add", secret))["code"] == "git/plain-secret"


def test_from_an_edit_through_gitea_to_the_cluster(served, envelope, client, namespace, tmp_path_factory, monkeypatch):
    settings = {"forge": "gitea", "token": {"env": "FORGE_TOKEN"}, "manifests": ["apps"]}
    item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": namespace}}
    client.create({**item, "data": {"text": "x\n```\n@jo <img src=x> #1\n/close", "DB_PASSWORD": "set-by-hand"}})
    wanted = json.dumps({**item, "data": {"text": "hello", "DB_PASSWORD": ""}})
    with serve_gitea(tmp_path_factory.mktemp("gitea")) as gitea:
        monkeypatch.setenv("FORGE_TOKEN", gitea.token)
        git(served.mine, "remote", "set-url", "origin", gitea.url)
        git(served.mine, "-c", f"http.extraHeader=Authorization: token {gitea.token}", "push", "--quiet", "origin", "main")
        gitea.repeat("GET", "/repos/jo/clusters/pulls")  # 404 until its queue has noted that the repository is not empty
        write_files(served.mine, {SPEC: write_spec(3, **settings), "prod/apps/a.json": wanted, "prod/apps/a.json~": "x"})
        assert publish(envelope)["state"] == "created"
        write_files(served.mine, {SPEC: write_spec(2, **settings)})
        assert publish(envelope)["state"] == "updated"

        (pull,) = gitea.call("GET", "/repos/jo/clusters/pulls")
        page = gitea.call("POST", "/markdown", Text=pull["body"], Mode="comment", Context="/jo/clusters")
        assert "create machine (work-2)" in page
        assert "@jo" in page
        assert not any(text in page for text in ("<img", 'href="/jo', "mention", "set-by-hand", "a.json~"))
        gitea.merge(pull["number"])
        assert envelope("reconcile")[0] == 0

        assert client.get("configmaps", "a", namespace)["data"]["text"] == "hello"
        assert len(served.world.machines.survey()) == 3
        assert refuse(envelope)["code"] == "git/no-change"
        write_files(served.mine, {"prod/apps/b.json": wanted.replace('"a"', '"b"')})
        later = publish(envelope)
        assert (later["state"], later["number"], later["files"]) == ("created", 2, ["prod/apps/b.json (new)"])
        gitea.call("PATCH", "/repos/jo/clusters", name="renamed")
        assert "has moved" in json.dumps(refuse(envelope))


def test_a_branch_named_sloth_is_not_in_the_way(repo, forge, envelope):
    git(repo.bare, "branch", "sloth", "main")
    write_files(repo.mine, {SPEC: write_spec(2)})
    assert refuse(envelope, "--branch", "sloth/mine")["code"] == "git/branch-taken"
    assert publish(envelope)["branch"].startswith("sloth-demo-edits-")
