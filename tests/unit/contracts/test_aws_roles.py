"""Profiles with MFA or the shell's key as their source. The real provider judges them in tests/providers/test_aws_login.py."""

import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest.mock import Mock, patch

import pytest

from sloth import registry
from sloth.api import ClusterSpec, CredentialsError, revealed
from sloth.contracts import assume_aws_roles
from sloth.model.common_command_options import Options
from sloth.model.user_interaction import PROCESS, User
from sloth.object_store import create_obstore_client as store
from sloth.object_store.parse_state_url import parse_url
from sloth.object_store.pulumi_login import keep_shell_login
from sloth.runtime.terminal_prompts_and_progress import with_terminal_user
from tests.providers.aws_logins import CODE, KEY, OWN_KEY, prepare, serve

COVERS = ("sloth/object_store/pulumi_login.py",)


@pytest.fixture(autouse=True)
def sts(tmp_path, monkeypatch):
    monkeypatch.setattr(PROCESS, "user", User())
    with serve() as server, patch.dict(os.environ, {"HOME": str(tmp_path), **prepare(tmp_path, server, {})}, clear=True):
        yield server


def log_in(**options):
    return revealed(registry.provider("aws").environment(ClusterSpec(name="shop", providers={"aws": options})))


def answer(code):
    PROCESS.user = Mock(ask_secret=Mock(return_value=code))


def test_one_code_from_the_terminal_serves_all_threads_and_the_next_command(sts, tmp_path):
    keyboard, terminal = os.openpty()
    with (
        open(terminal) as stdin,
        patch.object(sys, "stdin", stdin),
        ThreadPoolExecutor(3) as pool,
        open(keyboard, "r+b", 0) as keys,
    ):
        with_terminal_user(Options())
        logins = [pool.submit(log_in, profile="mfa") for _ in range(3)]
        logins[0].add_done_callback(lambda _: os.write(terminal, b"ended"))  # else a failure would block the reading
        assert b"mfa/phone" in keys.read(200)
        keys.write(f"{CODE}\n".encode())
        assert {login.result(60)["AWS_ACCESS_KEY_ID"] for login in logins} == {"of-role"}
    assume_aws_roles._sessions.clear()
    PROCESS.user = User()
    assert log_in(profile="mfa")["AWS_ACCESS_KEY_ID"] == "of-role"
    assert sts.assumers == ["of-profile"]
    assert [path.stat().st_mode & 0o777 for path in (tmp_path / ".aws/cli/cache").iterdir()] == [0o600]


@pytest.mark.parametrize(
    ("profile", "typed", "code", "assumers"),
    [
        ("mfa", None, "cloud/mfa-code", []),
        ("behind-mfa", "my-password", "cloud/mfa-code", []),
        ("mfa", "654321", "cloud/credentials", ["of-profile"]),
        ("exported", None, "cloud/credentials", []),
    ],
)
def test_without_its_code_or_key_a_profile_fails_and_no_other_is_tried(sts, profile, typed, code, assumers):
    os.environ["AWS_PROFILE"] = "prod"
    if typed:
        answer(typed)
    with pytest.raises(CredentialsError) as caught:
        log_in(profile=profile)
    assert (caught.value.code, sts.assumers) == (code, assumers)


def test_a_profile_that_is_not_chosen_needs_no_code(sts):
    os.environ["AWS_PROFILE"] = "mfa"
    assert log_in(profile="assumed")["AWS_PROFILE"] == "assumed"
    assert log_in(**OWN_KEY)["AWS_ACCESS_KEY_ID"] == "of-spec"
    os.environ.update(KEY)
    assert {**os.environ, **log_in()}["AWS_ACCESS_KEY_ID"] == "of-shell"
    assert sts.assumers == []


def test_an_old_session_is_renewed(sts, monkeypatch):
    os.environ.update(KEY)
    log_in(profile="exported")
    monkeypatch.setattr(assume_aws_roles, "time", Mock(time=lambda: 4e9))
    log_in(profile="exported")
    assert sts.assumers == ["of-shell"] * 2


@pytest.mark.parametrize(("url", "shell"), [("s3://b/p?profile=mfa", KEY), ("s3://b/p", {"AWS_PROFILE": "mfa"})])
def test_record_and_engine_open_shared_state_with_one_code(sts, url, shell):
    os.environ.update(shell)
    answer(CODE)
    assert store._create_boto3_session(parse_url(url)).get_credentials().access_key == "of-role"
    address, variables = keep_shell_login(url, {})
    assert address == "s3://b/p?profile=sloth-state"
    assert json.loads(variables["SLOTH_STATE_KEY"].reveal())["AccessKeyId"] == "of-role"
    assert Path(variables["AWS_CONFIG_FILE"]).read_text().endswith("SLOTH_STATE_KEY\nregion = eu-west-3\n")
    assert sts.assumers == ["of-profile"]


def test_shared_state_keeps_the_key_from_which_the_spec_assumes_a_role():
    os.environ.update(KEY)
    _, variables = keep_shell_login("s3://b/p", log_in(profile="exported"))
    assert json.loads(variables["SLOTH_STATE_KEY"].reveal())["AccessKeyId"] == "of-shell"
