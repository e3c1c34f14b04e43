"""Google Cloud Storage with a log-in that is no key file: workload identity federation, as CI jobs have it."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from sloth.errors import StateError
from sloth.install_hints import suggest_extra_install
from sloth.object_store.compare_and_swap_store import ObjectStore, connect
from sloth.object_store.google_workload_identity import load_google_credentials
from sloth.object_store.parse_state_url import parse_url
from tests.unit.artifacts.web import Web, reply, running
from tests.unit.state import gcs_server

ADDRESS = f"gs://{gcs_server.BUCKET}/team"


def federated(folder: Path, url: str) -> Path:
    """What google-github-actions/auth writes: where the job's own token lies, and where Google exchanges it."""
    (folder / "oidc").write_text("token of the job")
    path = folder / "gha-creds.json"
    path.write_text(
        json.dumps(
            {
                "type": "external_account",
                "audience": "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/ci/providers/github",
                "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
                "token_url": f"{url}/v1/token",
                "credential_source": {"file": str(folder / "oidc"), "format": {"type": "text"}},
            }
        )
    )
    return path


@pytest.fixture
def bucket(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[Web], ObjectStore]:
    """The bucket, for a job whose log-in is exchanged at that server."""
    monkeypatch.setenv("AWS_ENDPOINT", "http://127.0.0.1")  # plain HTTP is allowed where a variable says it
    monkeypatch.setenv("no_proxy", "127.0.0.1")

    def open_it(sts: Web) -> ObjectStore:
        monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", str(federated(tmp_path, sts.url)))
        return connect(parse_url(ADDRESS))

    return open_it


def test_a_job_without_a_key_reads_and_writes(
    bucket: Callable[[Web], ObjectStore], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with running() as sts, gcs_server.serving(tmp_path / "unused.json") as url:
        monkeypatch.setenv("GOOGLE_BASE_URL", url)
        sts.routes["/v1/token"] = json.dumps(
            {
                "access_token": "exchanged",
                "issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
                "token_type": "Bearer",
                "expires_in": 3600,
            }
        ).encode()
        store = bucket(sts)
        found = store.put("clusters/demo/lock", b"mine", None)
        store.put("clusters/demo/lock", b"still mine", found)
        assert store.read("clusters/demo/lock") == b"still mine"
        assert sts.paths() == ["/v1/token"]


def test_a_log_in_that_google_refuses_is_named(
    bucket: Callable[[Web], ObjectStore], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with running() as sts, gcs_server.serving(tmp_path / "unused.json") as url:
        monkeypatch.setenv("GOOGLE_BASE_URL", url)
        refusal = json.dumps({"error": "invalid_grant", "error_description": "the audience is another"}).encode()
        sts.routes["/v1/token"] = lambda handler: reply(handler, 400, refusal)
        with pytest.raises(StateError) as caught:
            bucket(sts).read("x")
        assert caught.value.code == "state/denied"
        assert "the audience is another" in caught.value.detail


def test_without_the_library_it_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", str(federated(tmp_path, "https://sts.example.com")))
    monkeypatch.setitem(sys.modules, "google.auth", None)
    with pytest.raises(StateError) as caught:
        connect(parse_url(ADDRESS))
    assert (caught.value.code, caught.value.hint) == ("state/no-google-auth", suggest_extra_install("gcs"))


@pytest.mark.parametrize("text", ['{"type": "service_account"}', '{"type": "authorized_user"}', "{}", "[]", "no JSON", None])
def test_what_the_store_reads_by_itself_is_left_to_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str | None) -> None:
    path = tmp_path / "key.json"
    if text:
        path.write_text(text)
    monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", str(path))
    assert load_google_credentials("gs://b") == {}


def test_a_file_that_is_half_there_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "key.json"
    path.write_text('{"type": "external_account"}')
    monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", str(path))
    with pytest.raises(StateError) as caught:
        load_google_credentials("gs://b")
    assert caught.value.code == "state/denied"
