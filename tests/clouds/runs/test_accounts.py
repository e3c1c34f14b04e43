"""Which account a run works in: the plan names it, and a cluster never gets a twin in another."""

from __future__ import annotations

import os
from unittest.mock import Mock, patch

import pytest

from sloth.contracts.assume_aws_roles import assume_role
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.user_interaction import PROCESS
from tests.clouds.runs.bed import NAME, bed
from tests.providers import aws_logins
from tests.unit.state.aws_server import BUCKET, serving

SPEC = f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: {NAME}}}
spec:
  access: {{ssh: [198.51.100.7/32], api: [198.51.100.7/32]}}
  kubernetes: {{version: 1.37.2}}
  providers: {{aws: {{profile: prod, size: m7i.large, location: eu-central-1a}}}}
  pools: [{{name: control, role: control-plane, provider: aws, count: 1}}]
"""
OWN, OTHER = "111122223333", "999988887777"


@pytest.fixture
def user(forks, tmp_path):
    with bed(tmp_path / "user", forks, SPEC) as made:
        (made.folder / "aws-config").write_text("[profile prod]\naws_access_key_id = of-profile\naws_secret_access_key = any\n")
        made.env |= {"AWS_CONFIG_FILE": str(made.folder / "aws-config"), "AWS_SHARED_CREDENTIALS_FILE": str(made.folder / "none")}
        yield made


def test_a_plan_names_its_account_and_holds_only_there(user):
    assert f"aws: account {OWN}, with spec.providers.aws.profile" in user.run("plan", "--out", "saved.plan").stdout
    user.fakes["aws"].account = OTHER
    [error] = user.run("up", "saved.plan", "--output", "json", code=None).answer["errors"]
    assert (error["code"], user.calls()) == ("plan/moved", [])
    assert f"planned in account {OWN}, now {OTHER}" in error["detail"]


def test_a_cluster_that_the_shell_s_key_created_is_not_created_again_by_the_profile(user):
    user.run("up")
    before = user.calls()
    user.fakes["aws"].account = OTHER
    for words in (["up"], ["down", "--yes"]):
        [error] = user.run(*words, "--output", "json", code=11).answer["errors"]
        assert (error["code"], user.calls()) == ("cloud/other-account", before)
        assert f"{OWN}: correct spec.providers.aws.profile, or remove that" in error["hint"]
    user.write(SPEC.replace("profile: prod, ", ""))
    user.fakes["aws"].account = OWN
    plan = user.run("plan", "--exit-code", "--output", "json").answer["data"]
    assert plan["accounts"] == [{"provider": "aws", "account": OWN, "login": "AWS_ACCESS_KEY_ID"}]


def test_expired_credentials_show_no_traceback(user):
    user.fakes["aws"].token = "expired"
    said = user.run("plan", code=11).text
    assert "aws sts get-caller-identity --profile prod" in said
    assert "Traceback" not in said and 'File "' not in said


def test_the_engine_opens_a_bucket_with_the_shell_s_key_as_sloth_does(user):
    with serving() as store:
        store.reset()
        shared = {"SLOTH_STATE": f"s3://{BUCKET}/team?endpoint={store.url}&region=us-east-1", "SLOTH_PASSPHRASE": "of the team"}
        user.run("up", AWS_ACCESS_KEY_ID="of-shell", **shared)
        assert {text.split("Credential=")[1].partition("/")[0] for text in store.authorizations} == {"of-shell"}
        assert any("/engine/.pulumi/stacks/" in path for method, path in store.requests if method == "PUT")
    assert list(user.folder.rglob("sloth-aws-*")) == []


def test_an_mfa_session_from_a_terminal_serves_cloud_and_bucket_of_a_run_without_one(user):
    with serving() as store, aws_logins.serve() as sts:
        store.reset()
        config = user.folder / "aws-config"
        config.write_text(f"{config.read_text()}{aws_logins.MFA}")  # the profile is its own source
        shell = {"HOME": str(user.folder), "AWS_ENDPOINT_URL_STS": f"http://127.0.0.1:{sts.server_port}", "AWS_PROFILE": "prod"}
        shell["SLOTH_CACHE_DIR"] = str(cache_dir())
        typing = Mock(ask_secret=lambda _: aws_logins.CODE)
        with patch.dict(os.environ, shell, AWS_CONFIG_FILE=str(config), clear=True), patch.object(PROCESS, "user", typing):
            assume_role("prod", "eu-central-1")
        user.run("up", SLOTH_STATE=f"s3://{BUCKET}/team?endpoint={store.url}", SLOTH_PASSPHRASE="of the team", **shell)
        assert {text.split("Credential=")[1].partition("/")[0] for text in store.authorizations} == {"of-role"}
        assert any("/engine/.pulumi/stacks/" in path for method, path in store.requests if method == "PUT")
        assert sts.assumers == ["of-profile"]
