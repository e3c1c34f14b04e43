"""The real provider and sloth's own clients sign with the same key. STS, SSO and both metadata services are on loopback."""

import base64
import os
from unittest.mock import Mock, patch
from urllib.parse import parse_qs, urlsplit

import pytest

from sloth import registry
from sloth.api import ClusterSpec, CredentialsError
from sloth.model.user_interaction import PROCESS
from sloth.pulumi.error_translation import translate_failure
from tests.providers.aws_logins import CODE, KEY, MFA, OWN_KEY, SSO, WEB, prepare, serve
from tests.providers.logins import log_in
from tests.providers.terraform.provider import ProviderError

AWS = registry.provider("aws")


@pytest.fixture
def services():
    with serve() as server:
        yield server


@pytest.fixture(autouse=True)
def sso_cache(monkeypatch, tmp_path):
    """botocore finds the home folder when it is imported."""
    monkeypatch.setattr("botocore.tokens.SSOTokenProvider._SSO_TOKEN_CACHE_DIR", str(tmp_path / ".aws/sso/cache"))


def settings_for(shell):
    """While it logs in, the provider ignores AWS_ENDPOINT_URL."""
    return {"maxRetries": "1", "endpoints": [dict.fromkeys(("sts", "sso", "iam"), shell["AWS_ENDPOINT_URL"])]}


def sign_for_eks(spec):
    encoded = registry.managed("eks").token(AWS, spec).value.reveal().removeprefix("k8s-aws-v1.")
    query = parse_qs(urlsplit(base64.urlsafe_b64decode(encoded + "==").decode()).query)
    return query["X-Amz-Credential"][0].partition("/")[0], query.get("X-Amz-Security-Token", [None])[0]


@pytest.mark.parametrize(
    ("options", "variables", "default", "whose"),
    [
        ({"profile": "prod"}, {**KEY, **WEB}, "", "profile"),
        (OWN_KEY, {**KEY, **WEB, "AWS_PROFILE": "unknown"}, "", "spec"),
        ({"profile": "sso"}, KEY, "", "sso"),
        ({"profile": "process"}, WEB, "", "process"),
        ({"profile": "assumed"}, KEY, "", "role"),
        ({}, {**KEY, "AWS_PROFILE": "prod"}, "", "shell"),
        ({}, {**WEB, "AWS_PROFILE": "assumed"}, "", "web"),
        ({}, {}, SSO, "sso"),
        ({}, {"AWS_CONTAINER_CREDENTIALS_FULL_URI": "URL/container"}, "", "container"),
        ({}, {}, "", "machine"),
    ],
)
def test_provider_and_token_sign_with_the_chosen_login(tmp_path, services, options, variables, default, whose):
    spec = ClusterSpec(name="shop", providers={"aws": options})
    expected = (f"of-{whose}", None if whose in ("profile", "spec") else f"session-of-{whose}")
    shell = prepare(tmp_path, services, variables, default)
    with log_in("aws", spec, shell, tmp_path, settings_for(shell)):
        assert services.signed == {expected}
        assert sign_for_eks(spec) == expected


@pytest.mark.parametrize(
    ("options", "variables", "code", "hint"),
    [
        ({"profile": "sso"}, KEY, "cloud/credentials", "aws sso login --profile sso"),
        ({"profile": "unknown"}, KEY, "cloud/no-credentials", "aws configure list-profiles"),
        ({}, {**KEY, "AWS_ACCESS_KEY_ID": "expired"}, "cloud/credentials", "aws sts get-caller-identity"),
        ({}, {}, "cloud/no-credentials", "export AWS_ACCESS_KEY_ID"),
    ],
)
def test_a_failed_login_is_explained_and_no_other_is_tried(tmp_path, services, options, variables, code, hint):
    spec = ClusterSpec(name="shop", providers={"aws": options})
    services.has_role = bool(variables)
    shell = prepare(tmp_path, services, variables, sso_end="2020-01-01T00:00:00Z")
    with pytest.raises(ProviderError) as caught, log_in("aws", spec, shell, tmp_path, settings_for(shell)):
        pass
    error = translate_failure("aws", "plan", [str(caught.value)], "", AWS.list_faults(spec))
    assert (error.code, error.hint[: len(hint)], services.signed) == (code, hint, set())
    if options:
        with patch.dict(os.environ, {"HOME": str(tmp_path), **shell}, clear=True), pytest.raises(CredentialsError):
            sign_for_eks(spec)


@pytest.mark.parametrize(
    ("options", "variables", "default", "assumers", "questions"),
    [
        ({"profile": "mfa"}, {**KEY, **WEB}, "", ["of-profile"], 1),
        ({}, {"AWS_PROFILE": "behind-mfa"}, "", ["of-profile", "of-role"], 1),
        ({}, {}, MFA, ["of-profile"], 1),
        ({"profile": "exported"}, {**KEY, **WEB, "AWS_PROFILE": "prod"}, "", ["of-shell"], 0),
    ],
    ids=["mfa", "behind-mfa", "default-mfa", "environment"],
)
def test_sloth_assumes_a_role_that_the_provider_cannot(tmp_path, services, options, variables, default, assumers, questions):
    spec = ClusterSpec(name="shop", providers={"aws": options})
    shell = prepare(tmp_path, services, variables, default)
    user = Mock(ask_secret=Mock(return_value=CODE))
    with patch.object(PROCESS, "user", user), log_in("aws", spec, shell, tmp_path, settings_for(shell)):
        assert services.signed == {sign_for_eks(spec)} == {("of-role", "session-of-role")}
    assert (services.assumers, user.ask_secret.call_count) == (assumers, questions)
