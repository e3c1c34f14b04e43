"""Linode's config file logs in where neither spec nor shell has a token."""

import os
from unittest.mock import patch

import pytest

from sloth import registry
from sloth.api import ClusterSpec, CredentialsError, revealed

OF_SDK = '[default]\ntoken = "token-of-default"\n[Work]\n  token = token-of-work # new\napi_url = api.example.com\n'
OF_CLI = "[DEFAULT]\ndefault-user = ops\n\n[other]\ntoken = token-of-other\n\n[ops]\ntoken = token-of-ops\n"
WORK = {"LINODE_PROFILE": "work"}


def log_in(home, files, shell, **options):
    (home / ".config").mkdir()
    for name, text in files.items():
        (home / ".config" / name).write_text(text)
    cloud, spec = registry.provider("linode"), ClusterSpec(name="shop", providers={"linode": options})
    with patch.dict(os.environ, {"HOME": str(home), **shell}, clear=True):
        return revealed(cloud.environment(spec)), cloud.name_login(spec)


@pytest.mark.parametrize(
    ("files", "shell", "profile", "more"),
    [
        ({"linode": OF_SDK, "linode-cli": OF_CLI}, {}, "default", {}),
        ({"linode": OF_SDK}, WORK, "work", {"LINODE_URL": "https://api.example.com"}),
        ({"linode-cli": OF_CLI}, {}, "ops", {}),
        ({"own": OF_CLI, "linode": OF_SDK}, {"LINODE_CONFIG": "~/.config/own"}, "ops", {}),
    ],
)
def test_a_profile_logs_in_and_is_named(tmp_path, files, shell, profile, more):
    variables, name = log_in(tmp_path, files, shell)
    assert variables == {"LINODE_TOKEN": f"token-of-{profile}", **more}
    assert name == f"the profile {profile} of ~/.config/{next(iter(files))}"


@pytest.mark.parametrize(("variable", "options"), [("LINODE_TOKEN", {}), ("OWN", {"token": {"env": "OWN"}})])
def test_nothing_of_the_file_joins_another_token(tmp_path, variable, options):
    variables, _ = log_in(tmp_path, {"linode": OF_SDK}, {**WORK, variable: "another-token"}, **options)
    assert variables == {"LINODE_TOKEN": "another-token"}


@pytest.mark.parametrize(
    ("text", "shell", "options"),
    [
        (OF_SDK, {"LINODE_PROFILE": "unknown"}, {}),
        (OF_SDK, {"LINODE_CONFIG": "~/missing"}, {}),
        (OF_SDK, {}, {"token": {"env": "UNSET"}}),
        ("[default]\ntoken-of-a-broken-line\n", {}, {}),
    ],
)
def test_no_other_login_replaces_one_that_fails(tmp_path, text, shell, options):
    with pytest.raises(CredentialsError) as caught:
        log_in(tmp_path, {"linode": text, "linode-cli": OF_CLI}, shell, **options)
    assert "token-of" not in f"{caught.value.summary} {caught.value.detail}"
