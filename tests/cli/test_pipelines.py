"""The GitHub Action and the GitLab template, each step run by a small local runner: plan, comment, merge, apply."""

import json
import re
import subprocess
from importlib.resources import files
from pathlib import Path

import pytest
import yaml

from sloth.model.common_command_options import Outcome
from sloth.model.local_volume_types import Volume
from sloth.model.predicted_outage_types import Downtime, Outages
from tests.cli.pipeline import Pipeline
from tests.unit.state.aws_server import BUCKET
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures
from tests.unit.state.test_kms import new_key

COVERS = ("templates/ci",)

CI = files("sloth.templates").joinpath("ci")


@pytest.fixture
def forge(world, sloth, tmp_path_factory):
    """The world's folder as a repository, of which one version is checked out."""

    def commit():
        words = ["git", "-c", "user.name=t", "-c", "user.email=t@example.com", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", "add", "sloth.yaml"], cwd=world.directory, check=True)
        subprocess.run([*words, "commit", "-qm", "change", "--allow-empty"], cwd=world.directory, check=True)

    subprocess.run("git init -qb main && git remote add origin .", shell=True, cwd=world.directory, check=True)
    commit()
    made = Pipeline(world.directory, sloth, tmp_path_factory.mktemp("runner") / "place")
    made.commit = commit
    yield made
    made.server.server_close()


@pytest.fixture
def action():
    folder = CI.joinpath("github")
    return {**yaml.safe_load(folder.joinpath("action.yml").read_text()), "path": str(folder)}


def test_github_plans_in_one_comment_and_applies_that_plan(world, forge, action):
    code, told = forge.github(action, "pull_request", 1, install="")
    assert code == 0, told
    assert "work-1, work-2  worker" in forge.comments[0]["body"]
    world.write(control=1, workers=1)
    forge.commit()
    assert forge.github(action, "pull_request", 2, install="")[0] == 0
    [comment] = forge.comments
    assert "work-1" in comment["body"] and "work-2" not in comment["body"]
    forge.commit()  # the merge: another commit with the same files
    code, told = forge.github(action, "push", 3, install="")
    assert code == 0, told
    assert "demo: 2 nodes Ready" in told


def test_github_applies_nothing_that_was_not_planned(world, forge, action):
    code, told = forge.github(action, "push", 1, install="")
    assert (code, "No pull request has a plan" in told) == (1, True)
    assert forge.github(action, "pull_request", 2, install="", fork=True)[0] == 0
    assert forge.github(action, "push", 3, install="")[0] == 1
    assert world.machines.survey() == []


def test_a_spec_that_is_wrong_fails_and_is_commented(world, forge, action):
    world.spec.write_text("apiVersion: wrong\n")
    forge.commit()
    code, _ = forge.github(action, "pull_request", 1, install="")
    assert code == 10
    assert "config/" in forge.comments[0]["body"]
    assert not any(forge.artifacts.values())


@pytest.mark.needs("curl")
def test_gitlab_plans_and_applies_that_plan(world, forge):
    template = yaml.safe_load(CI.joinpath("gitlab.yml").read_text())
    assert forge.gitlab(template, "sloth-apply")[0] != 0
    code, told = forge.gitlab(template, "sloth-plan")
    assert code == 0, told
    assert json.loads((forge.place / "report.json").read_text()) == {"create": 3, "update": 0, "delete": 0}
    forge.commit()
    code, told = forge.gitlab(template, "sloth-apply")
    assert code == 0, told
    assert "demo: 3 nodes Ready" in told


@pytest.fixture(params=["github", "gitlab"])
def run(request, forge, action):
    """Run the job `plan` or `apply` of each template, and return its exit code."""
    template = yaml.safe_load(CI.joinpath("gitlab.yml").read_text())

    def run(job, lose="false", *, fork=False):
        if request.param == "gitlab":
            variables = {"SLOTH_LOSE_VOLUMES": lose, "SLOTH_COMMENT_TOKEN": "comment-token"}
            return forge.gitlab(template, f"sloth-{job}", fork=fork, **variables)[0]
        event = "push" if job == "apply" else "pull_request"
        return forge.github(action, event, 1, fork=fork, install="", **{"lose-volumes": lose})[0]

    return run


@pytest.mark.needs("curl")
def test_merge_applies_with_a_node_off_and_a_job_with_nothing_to_do_passes(world, sloth, forge, run):
    assert sloth("up").exit_code == 0
    assert run("apply") == 0, "without any plan"
    world.refused.add("work-1")
    world.write(workers=3)
    forge.commit()
    assert (run("plan"), run("apply"), "work-3" in world.living()) == (0, 13, True)
    world.refused.clear()
    assert (sloth("up").exit_code, run("apply")) == (0, 0)
    world.write(workers=3, protect="true")
    forge.commit()
    assert run("apply") == 1, "an edit without steps needs a review too"
    assert (run("plan"), "Edited: protect" in forge.comments[-1]["body"]) == (0, True)


@pytest.mark.needs("curl")
def test_plan_from_before_an_update_of_sloth_is_applied_only_after_its_job_ran_again(world, run, monkeypatch):
    assert run("plan") == 0
    monkeypatch.setattr("sloth.cluster.plan_file.digest_build", lambda: "updated")
    assert (run("apply"), world.machines.survey()) == (10, [])
    assert (run("plan"), run("apply"), "work-2" in world.living()) == (0, 0, True)


@pytest.mark.needs("curl")
def test_job_without_credentials_passes_only_for_a_fork(world, forge, run, monkeypatch):
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "")  # as a fork gets a repository's secrets
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    world.spec.write_text(world.spec.read_text() + "  state: s3://clusters/prod?endpoint=http://127.0.0.1:9\n")
    forge.commit()
    assert run("plan") == 16, "its merge would find no plan"
    assert (run("plan", fork=True), "No plan was made" in forge.comments[-1]["body"]) == (0, True)
    assert not forge.packages and not any(forge.artifacts.values())
    world.spec.write_text(world.spec.read_text() + "  pool: []\n")
    assert run("plan", fork=True) == 10


@pytest.mark.needs("curl")
def test_plan_that_loses_a_volume_is_applied_only_on_request(world, sloth, forge, run, monkeypatch):
    assert sloth("up").exit_code == 0
    volume = Volume(name="pv-1", claim="shop/orders", bound=True, nodes=("work-2",))
    monkeypatch.setattr("sloth.phases.volumes.guard.list_volumes", lambda *_, **__: [volume])
    world.write(workers=1)
    forge.commit()
    assert (run("plan"), "The merge applies nothing" in forge.comments[-1]["body"]) == (1, True)
    assert "### ❌" in forge.comments[-1]["body"] and not forge.packages and not any(forge.artifacts.values())
    assert run("plan", lose="true") == 0
    comment = forge.comments[-1]["body"]
    assert "### ⚠️" in comment and "saved in" not in comment and "The merge applies nothing" not in comment
    assert (run("apply"), run("apply", lose="true")) == (15, 0)


@pytest.mark.needs("curl")
def test_job_fails_if_the_merge_cannot_apply_its_plan(world, sloth, forge, run):
    def git(*words):
        subprocess.run(["git", *words], cwd=world.directory, check=True, capture_output=True)

    assert sloth("up").exit_code == 0
    assert run("plan", fork=True) == 0, "there is nothing to apply"
    git("switch", "-c", "grow")
    world.write(workers=3)
    forge.commit()
    assert (run("plan", fork=True), "is never applied" in forge.comments[-1]["body"]) == (1, True)
    assert run("plan") == 0
    git("switch", "main")
    world.spec.write_text(f"# A colleague's merge\n{world.spec.read_text()}")
    forge.commit()
    git("switch", "grow")
    assert (run("plan"), "main has changed this directory" in forge.comments[-1]["body"]) == (1, True)


@pytest.mark.needs("curl")
def test_job_fails_if_a_pod_without_a_controller_stops_up(world, sloth, forge, run, monkeypatch):
    assert sloth("up").exit_code == 0
    pod = Downtime(kind="Pod", namespace="shop", name="debug", nodes=("work-2",), fate="stays-down")
    monkeypatch.setattr("sloth.cluster.dry_run.find_plan_outages", lambda *_: Outages(workloads=(pod,)))
    world.write(workers=1)
    forge.commit()
    assert (run("plan"), "The merge applies nothing" in forge.comments[-1]["body"]) == (1, True)


def test_job_fails_for_an_empty_value(forge, action):
    code, log = forge.github(action, "pull_request", 1, install="", arguments="--env=")
    assert (code != 0, "--env is empty" in log) == (True, True)


@pytest.mark.needs("curl")
def test_gitlab_keeps_one_comment_up_to_date_also_after_a_failure(world, forge):
    template = yaml.safe_load(CI.joinpath("gitlab.yml").read_text())
    code, told = forge.gitlab(template, "sloth-plan", SLOTH_COMMENT_TOKEN="comment-token")
    assert code == 0, told
    assert "work-1, work-2  worker" in forge.comments[0]["body"]
    world.spec.write_text("apiVersion: wrong\n")
    assert forge.gitlab(template, "sloth-plan", SLOTH_COMMENT_TOKEN="comment-token")[0] == 10
    [comment] = forge.comments
    assert "config/" in comment["body"]


@pytest.mark.needs("curl")
def test_a_job_needs_no_secret_but_its_identity(forge, aws, monkeypatch):  # noqa: F811
    """As in docs/reference/ci.md: STS takes the job's token, and its keys open the bucket and the key of the record."""
    key, identity = new_key(aws), forge.place / "identity"
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "SLOTH_PASSPHRASE"):
        monkeypatch.delenv(name, raising=False)
    given = {
        "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/sloth",
        "AWS_WEB_IDENTITY_TOKEN_FILE": str(identity),
        "AWS_ENDPOINT_URL_STS": aws.url,
        "SLOTH_STATE": f"s3://{BUCKET}/prod?endpoint={aws.url}",
        "SLOTH_SECRETS_PROVIDER": key,
    }
    for name, value in given.items():
        monkeypatch.setenv(name, value)
    aws.authorizations.clear()
    for job in ("sloth-plan", "sloth-apply"):
        identity.unlink(missing_ok=True)  # each job has a new container
        variables = {"IDENTITY": "token.of.job", "AWS_WEB_IDENTITY_TOKEN_FILE": str(identity)}
        code, told = forge.gitlab(yaml.safe_load(CI.joinpath("gitlab.yml").read_text()), job, **variables)
        assert code == 0, told
        assert (identity.read_text(), identity.stat().st_mode & 0o77) == ("token.of.job", 0)
    signed = {re.search(r"Credential=(\w{4}).*/(\w+)/aws4_request", each).groups() for each in aws.authorizations if each}
    assert signed == {("ASIA", "s3"), ("ASIA", "kms")}  # temporary keys


@pytest.mark.needs("curl")
def test_a_new_runner_gets_the_engine(forge, action, monkeypatch):
    """`pip install --help` installs nothing."""
    fixes = []
    monkeypatch.setattr(
        "sloth.operations.doctor.actions.run_doctor", lambda _, **how: fixes.append(how["fix"]) or Outcome("Doctor")
    )
    assert forge.github(action, "pull_request", 1, install="--help")[0] == 0
    assert forge.gitlab(yaml.safe_load(CI.joinpath("gitlab.yml").read_text()), "sloth-plan", install="--help")[0] == 0
    assert forge.github(action, "pull_request", 2, install="")[0] == 0, "sloth's image has sloth, but no Pulumi"
    assert forge.gitlab(yaml.safe_load(CI.joinpath("gitlab.yml").read_text()), "sloth-plan")[0] == 0
    assert fixes == [True] * 4


@pytest.mark.needs("curl")
def test_backups_are_pruned_only_on_request_and_never_for_a_pull_request(forge, action):
    asked = {"install": "", "prune-backups": "true"}
    template = yaml.safe_load(CI.joinpath("gitlab.yml").read_text())
    for code, told in (forge.github(action, "schedule", 1, **asked), forge.gitlab(template, "sloth-prune")):
        assert (code, "0 deleted" in told) == (0, True), told
    assert "deleted" not in forge.github(action, "schedule", 2, install="")[1]
    assert "deleted" not in forge.github(action, "pull_request", 3, **asked)[1]


def test_documented_pipelines_never_cancel_a_waiting_apply():
    """GitHub cancels the waiting run of a group for a newer one; GitLab by default a pipeline that has not started."""
    page = (Path(__file__).resolve().parents[2] / "docs/reference/ci.md").read_text()
    _, github, _, gitlab = map(yaml.safe_load, re.findall(r"```yaml\n(.*?)```", page, re.DOTALL))
    assert "${{ github.ref }}" in github["concurrency"]["group"] and github["concurrency"]["queue"] == "max"
    assert gitlab["workflow"]["auto_cancel"]["on_new_commit"] == "interruptible"


@pytest.mark.needs("curl")
def test_job_of_an_overtaken_commit_changes_nothing(world, sloth, forge, run, tmp_path_factory):
    def git(*words):
        subprocess.run(["git", *words], cwd=world.directory, check=True, capture_output=True)

    assert sloth("up").exit_code == 0
    origin = tmp_path_factory.mktemp("origin")
    git("init", "--bare", str(origin))
    git("remote", "set-url", "origin", str(origin))
    git("push", "origin", "HEAD:main")
    for workers in (1, 2):  # a change and its revert
        world.write(workers=workers)
        forge.commit()
        assert run("plan") == 0
    git("remote", "set-url", "origin", str(origin / "missing"))
    assert run("apply") != 0, "the branch cannot be read"
    git("remote", "set-url", "origin", str(origin))
    git("push", "origin", "HEAD:main")
    git("checkout", "--force", "HEAD~")
    assert (run("apply"), "work-2" in world.living()) == (0, True)
    git("push", "--force", "origin", "HEAD:main")
    assert (run("apply"), "work-2" in world.living()) == (0, False)


def test_github_applies_only_pushes_to_one_branch(world, forge, action):
    assert forge.github(action, "pull_request", 1, install="")[0] == 0
    for event, ref in (("push", "refs/heads/work"), ("push", "refs/tags/main"), ("workflow_dispatch", "refs/heads/main")):
        code, told = forge.github(action, event, 2, ref=ref, install="")
        assert (code, "::error::" in told, world.machines.survey()) == (1, True, [])
    subprocess.run(["git", "branch", "work"], cwd=world.directory, check=True)
    assert forge.github(action, "push", 3, ref="refs/heads/work", branch="work", install="")[0] == 0
    assert world.machines.survey()


def test_github_keeps_no_plan_below_an_outdated_comment(world, forge, action):
    forge.is_read_only = True
    assert forge.github(action, "pull_request", 1, install="")[0] == 0
    forge.is_read_only = False
    assert forge.github(action, "pull_request", 2, install="")[0] == 0
    forge.is_read_only = True
    forge.artifacts.clear()
    assert (forge.github(action, "pull_request", 3, install="")[0], forge.artifacts) == (1, {})
