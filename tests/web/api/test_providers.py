"""Where providers differ from the one that the tests can run. No request leaves the process."""

import time
from dataclasses import asdict
from functools import partial

import httpx2
import pytest
from joserfc import jwt
from joserfc.jwk import ECKey
from joserfc.jws import JWSRegistry

from sloth.errors import CredentialsError
from sloth.model.mask_guessable_secrets import work_for_member
from sloth.model.secret import Reference, Secret
from sloth.model.spec import OidcSpec
from sloth.model.withhold_program_output import WITHHELD_OUTPUT
from sloth.web.login import oidc_client
from sloth.web.login.oidc_client import LoginAttempt, Provider
from sloth.web.login.oidc_grant_types import GrantEnded
from sloth.web.login.signing_and_encryption_keys import Keys

KEY = ECKey.generate_key("P-256", auto_kid=True)


class FakeProvider:
    """A refresh with `refusal` is answered with that status and error. `issued` counts refresh tokens."""

    def __init__(self, monkeypatch):
        self.issuer, self.scopes = "https://login.example.com", ["openid", "email", "offline_access"]
        self.header, self.claims, self.tokens = {}, {"groups": []}, {"refresh_token": "refresh"}
        self.refusal, self.has_keys, self.issued = None, True, 0
        monkeypatch.setattr(
            oidc_client, "OAuth2Client", partial(oidc_client.OAuth2Client, transport=httpx2.MockTransport(self.answer))
        )

    @property
    def client(self):
        return Provider(OidcSpec(issuer=self.issuer, client_id="sloth"))

    def log_in(self):
        return self.client.finish(LoginAttempt("state", "nonce", "v" * 43, "https://ui.example.com", "/", 0), "code")

    def answer(self, request):
        if request.url.path.endswith("/openid-configuration"):
            places = {name: f"{self.issuer}/{name}" for name in ("authorization_endpoint", "token_endpoint", "jwks_uri")}
            return httpx2.Response(200, json={"issuer": self.issuer, "scopes_supported": self.scopes, **places})
        if request.url.path.endswith("/jwks_uri"):
            return httpx2.Response(200 if self.has_keys else 503, json={"keys": [KEY.as_dict(private=False)]})
        if self.refusal:
            return httpx2.Response(self.refusal[0], json={"error": self.refusal[1]})
        self.issued += 1
        claims = {"iss": self.issuer, "aud": "sloth", "sub": "1", "exp": time.time() + 600, "nonce": "nonce", "email": "a@b"}
        header, registry = {"alg": "ES256", "kid": KEY.kid, **self.header}, JWSRegistry(strict_check_header=False)
        token = jwt.encode(header, {**claims, **self.claims}, KEY, registry=registry)
        return httpx2.Response(200, json={"access_token": "access", "token_type": "Bearer", "id_token": token, **self.tokens})


@pytest.fixture
def fake(monkeypatch):
    return FakeProvider(monkeypatch)


def test_google_is_asked_for_a_refresh_token_in_its_own_way(fake):
    fake.issuer, fake.scopes = "https://accounts.google.com", ["openid", "email"]  # int128/kubelogin#405
    asked = httpx2.URL(fake.client.start("https://ui.example.com", "/")[0]).params
    assert (asked["scope"], asked["access_type"], asked["prompt"]) == ("openid email", "offline", "consent")


def test_entra_is_not_asked_for_consent(fake):
    fake.issuer = "https://login.microsoftonline.com/tenant/v2.0"
    asked = httpx2.URL(fake.client.start("https://ui.example.com", "/")[0]).params
    assert "offline_access" in asked["scope"] and "prompt" not in asked


@pytest.mark.parametrize(
    ("refusal", "outcome"),
    [
        ((400, "invalid_request"), GrantEnded),  # Dex, server/refreshhandlers.go: expired or replaced
        ((500, "invalid_request"), CredentialsError),  # there too: its storage has failed
        ((401, "invalid_client"), CredentialsError),
    ],
)
def test_refused_refresh_ends_the_login_unless_a_server_is_at_fault(fake, refusal, outcome):
    grant, fake.refusal = fake.log_in(), refusal
    with pytest.raises(outcome):
        fake.client.refresh(grant)


def test_refresh_token_is_not_spent_while_the_keys_cannot_be_read(fake):
    grant, fake.has_keys = fake.log_in(), False
    with pytest.raises(CredentialsError):
        fake.client.refresh(grant)
    assert fake.issued == 1


def test_refresh_with_an_unusable_id_token_ends_the_login(fake):
    grant, fake.claims = fake.log_in(), {"email_verified": False}
    with pytest.raises(GrantEnded):
        fake.client.refresh(grant)


def test_large_token_with_unknown_header_fields_is_accepted_and_kept(fake, tmp_path):
    fake.header = {"client_id": "sloth", "x5c": ["A" * 2000]}  # the first is Kanidm's: mealie-recipes/mealie#7602
    fake.claims = {"groups": [f"{number:036}" for number in range(1500)]}
    grant, keys = asdict(fake.log_in()), Keys(tmp_path / "ui")
    assert keys.unseal(keys.seal(grant)) == grant and grant["notice"] == ""


def test_user_is_told_of_linked_groups_and_of_a_missing_refresh_token(fake):
    fake.claims, fake.tokens = {"_claim_names": {"groups": "src1"}}, {}  # MicrosoftDocs/azure-docs#39289
    notice = fake.log_in().notice
    assert "fewer groups" in notice and "no refresh token" in notice


@pytest.mark.parametrize("code", ["code", "summer-sun"])
def test_refusal_confirms_no_guess_at_the_clients_secret(fake, code):
    client = Provider(OidcSpec(issuer=fake.issuer, client_id="sloth", client_secret=Reference("summer-sun", Secret)))
    fake.refusal = (401, "summer-sun is not valid")
    with work_for_member(), pytest.raises(CredentialsError) as caught:
        client.finish(LoginAttempt("state", "nonce", "v" * 43, "https://ui.example.com", "/", 0), code)
    assert caught.value.detail == WITHHELD_OUTPUT
