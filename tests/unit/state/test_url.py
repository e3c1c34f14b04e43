"""Addresses of state: what they mean to the records and to the engine, and what is refused."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import patch

import pytest

from sloth.errors import MachinesError, StateError, UsageError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.install_hints import suggest_extra_install
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import mask
from sloth.object_store import create_obstore_client as object_store
from sloth.object_store.compare_and_swap_store import connect
from sloth.object_store.parse_state_url import build_pulumi_backend, parse_url
from sloth.pulumi.cli_binary import find_cli
from sloth.state.backends import list_clusters_at, open_state_store
from sloth.state.bucket_store import StateObject
from sloth.state.file_store import StateFile
from tests.unit.state.aws_server import BUCKET, ENVIRONMENT, AwsServer


@pytest.fixture(autouse=True)
def alone(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", "/nonexistent")
    for name in ("ACCOUNT", "ACCOUNT_NAME", "KEY", "ACCOUNT_KEY"):
        monkeypatch.delenv(f"AZURE_STORAGE_{name}", raising=False)
    for name in ("SLOTH_PASSPHRASE_FILE", "SLOTH_KEYRING", "SLOTH_SECRETS_PROVIDER"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("SLOTH_PASSPHRASE", "sloth-key-" + "k" * 43)


@pytest.mark.parametrize(
    ("url", "backend"),
    [
        ("s3://bucket", "s3://bucket/engine"),
        ("s3://bucket/team/a/?region=eu-central-1", "s3://bucket/team/a/engine?region=eu-central-1"),
        (
            "s3://b/p?endpoint=https://minio.example.com&use_path_style=true",
            "s3://b/p/engine?endpoint=https%3A%2F%2Fminio.example.com&use_path_style=true&region=us-east-1",
        ),
        (
            "s3://b/p?endpoint=http://10.0.0.1:9000",
            "s3://b/p/engine?endpoint=http%3A%2F%2F10.0.0.1%3A9000&use_path_style=true&region=us-east-1",
        ),
        ("gs://bucket/p", "gs://bucket/p/engine"),
        ("azblob://container/p?storage_account=acc", "azblob://container/p/engine?storage_account=acc"),
        ("file:///srv/state", "file:///srv/state/engine"),
        ("file:///srv/state/", "file:///srv/state/engine"),
    ],
)
def test_the_engines_state_lies_below_the_same_address(url: str, backend: str) -> None:
    assert build_pulumi_backend(url)[0] == backend


def test_a_store_of_ones_own_has_one_region_for_records_and_engine(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The engine signs with an empty one where none is given (gocloud.dev, aws/aws.go), the library with us-east-1."""
    address = "s3://b?endpoint=https://s3.example.com"

    def region(more: str = "") -> str:
        return parse_url(address + more).params["region"]

    assert region() == "us-east-1"
    config = tmp_path / "config"
    config.write_text("[default]\nregion = garage\n[profile ann]\nregion=fr-par\n[profile tom]\noutput = json\n")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(config))
    assert (region(), region("&profile=ann"), region("&profile=tom")) == ("garage", "fr-par", "us-east-1")
    monkeypatch.setenv("AWS_PROFILE", "ann")
    assert region() == "fr-par"
    monkeypatch.setenv("AWS_DEFAULT_REGION", "gra")
    assert region() == "gra"
    monkeypatch.setenv("AWS_REGION", "nbg1")
    assert (region(), region("&region=fsn1")) == ("nbg1", "fsn1")
    assert "region" not in parse_url("s3://b").params  # AWS's own: the environment says where, or the service itself
    config.write_text("what is this")
    monkeypatch.delenv("AWS_REGION")
    monkeypatch.delenv("AWS_DEFAULT_REGION")
    assert region() == "us-east-1"


def test_the_home_directory_may_be_a_tilde(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/ann")
    assert parse_url("file://~/state").folder == Path("/home/ann/state")


def test_the_engine_gets_what_it_does_not_find_by_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    assert build_pulumi_backend("s3://bucket")[1] == {}
    assert build_pulumi_backend("gs://bucket")[1] == {}
    assert build_pulumi_backend("azblob://c?storage_account=acc")[1] == {"AZURE_STORAGE_ACCOUNT": "acc"}
    monkeypatch.setenv("AZURE_STORAGE_ACCOUNT_NAME", "named")
    monkeypatch.setenv("AZURE_STORAGE_ACCOUNT_KEY", "a-key-of-azure-storage")
    assert build_pulumi_backend("azblob://c")[1] == {
        "AZURE_STORAGE_ACCOUNT": "named",
        "AZURE_STORAGE_KEY": "a-key-of-azure-storage",
    }
    assert "a-key-of-azure-storage" not in mask("with a-key-of-azure-storage in it")


@pytest.mark.parametrize(
    ("url", "words"),
    [
        ("bucket/prefix", "not supported for state"), ("/srv/state", "not supported for state"),
        ("http://x/y", "`http` is not supported"),
        ("s3://", "the bucket is missing"), ("s3:///prefix", "the bucket is missing"), ("s3://b/../c", "empty parts"),
        ("s3://b/a//c", "empty parts"), ("s3://b?regoin=x", "regoin"), ("gs://b?region=x", "region"), ("s3://b#x", "#"),
        ("s3://b?region", "not a valid URL"), ("file://state", "absolute"), ("file://", "absolute"),
        ("s3://[b", "not a valid URL"),
        ("azblob://c", "storage account"), ("s3://b?endpoint=https://x&use_path_style=false", "must be in the path"),
    ],
)  # fmt: skip
def test_what_is_no_address_is_refused(url: str, words: str, tmp_path: Path) -> None:
    with pytest.raises(UsageError) as caught:
        open_state_store(url, tmp_path, "demo")
    assert (caught.value.code, caught.value.exit) == ("usage/state-url", 2)
    assert words in caught.value.summary + caught.value.detail
    assert caught.value.hint


def test_credentials_in_an_address_are_refused_and_not_repeated() -> None:
    with pytest.raises(UsageError) as caught:
        parse_url("s3://AKIAEXAMPLE:very-secret-key@bucket/p")
    assert "very-secret-key" not in "".join(str(value) for value in caught.value.as_dict().values())


def test_each_address_opens_its_kind_of_place(aws: AwsServer, tmp_path: Path) -> None:
    for url, kind in (
        ("", StateFile),
        (f"file://{tmp_path}/there", StateFile),
        (f"s3://{BUCKET}/x?endpoint={aws.url}", StateObject),
    ):
        assert list_clusters_at(url, tmp_path / "data") == []
        state = open_state_store(url, tmp_path / "data", "demo")
        assert isinstance(state, kind)
        state.save(Record(cluster="demo"))
        assert list_clusters_at(url, tmp_path / "data") == ["demo"]
    assert (tmp_path / "there" / "clusters" / "demo" / "record.sloth").is_file()
    assert list(aws.objects()) == ["x/clusters/demo/record.sloth"]


def test_deleting_at_a_file_address_takes_what_lies_in_the_data_directory_along(tmp_path: Path) -> None:
    local = tmp_path / "data" / "clusters" / "demo"
    local.mkdir(parents=True)
    (local / "journal.jsonl").write_text("x")
    state = open_state_store(f"file://{tmp_path}/there", tmp_path / "data", "demo")
    state.save(Record(cluster="demo"))
    state.delete()
    assert not local.exists()
    assert list_clusters_at(f"file://{tmp_path}/there", tmp_path / "data") == []


def test_without_the_library_the_extra_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "obstore.store", None)
    with pytest.raises(StateError) as caught:
        open_state_store("gs://bucket", tmp_path, "demo")
    assert caught.value.code == "state/no-obstore"
    assert caught.value.hint == suggest_extra_install("state")


@pytest.mark.parametrize("way", ["parameter", "variable", "default"])
def test_credentials_of_the_users_aws_files_are_used(
    aws: AwsServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, way: str
) -> None:
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"):
        monkeypatch.delenv(name)
    name = "default" if way == "default" else "team"
    (tmp_path / "credentials").write_text(f"[{name}]\naws_access_key_id = filed\naws_secret_access_key = filed-secret-key\n")
    (tmp_path / "config").write_text(f"[{'' if name == 'default' else 'profile '}{name}]\nregion = eu-west-1\n")
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    if way == "variable":
        monkeypatch.setenv("AWS_PROFILE", "team")
    more = "&profile=team" if way == "parameter" else ""
    assert connect(parse_url(f"s3://{BUCKET}?endpoint={aws.url}{more}")).names("clusters") == []
    assert "Credential=filed/" in aws.authorizations[-1]
    assert "/eu-west-1/s3/" in aws.authorizations[-1]


def test_s3_without_boto3_names_the_extra(aws: AwsServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "boto3", None)
    with pytest.raises(StateError) as caught:
        connect(parse_url(f"s3://{BUCKET}?endpoint={aws.url}"))
    assert (caught.value.code, caught.value.hint) == ("state/no-boto3", suggest_extra_install("state"))


def test_settings_that_the_library_refuses_are_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOOGLE_SERVICE_ACCOUNT", str(tmp_path / "nowhere.json"))
    with pytest.raises(StateError) as caught:
        connect(parse_url("gs://bucket"))
    assert caught.value.code == "state/denied"
    assert "nowhere.json" in caught.value.detail


def test_a_profile_that_is_not_there_is_named(aws: AwsServer) -> None:
    with pytest.raises(StateError) as caught:
        connect(parse_url(f"s3://{BUCKET}?profile=nobody"))
    assert caught.value.code == "state/denied"
    assert "nobody" in caught.value.summary


def test_plain_http_only_where_the_user_wrote_it(aws: AwsServer, monkeypatch: pytest.MonkeyPatch) -> None:
    assert not object_store._is_plain_http_allowed(parse_url("s3://b?region=x"))
    assert object_store._is_plain_http_allowed(parse_url("s3://b?endpoint=http://127.0.0.1:9"))
    assert not object_store._is_plain_http_allowed(parse_url("s3://b?endpoint=https://minio.example.com"))


def test_a_real_engine_keeps_its_state_there(aws: AwsServer, tmp_path: Path) -> None:
    """The address that it is given leads it to the same bucket."""
    try:
        engine, _version = find_cli(cache_dir())
    except MachinesError:
        pytest.skip("the engine is not on this machine: sloth doctor --fix")
    (tmp_path / "Pulumi.yaml").write_text("name: demo\nruntime: python\n")
    url, more = build_pulumi_backend(f"s3://{BUCKET}/team?region=us-east-1&endpoint={aws.url}")
    given = {
        "PATH": os.environ["PATH"], "HOME": str(tmp_path), "PULUMI_HOME": str(tmp_path), "PULUMI_BACKEND_URL": url,
        "PULUMI_CONFIG_PASSPHRASE": "words", "PULUMI_SKIP_UPDATE_CHECK": "true", **ENVIRONMENT, **more,
    }  # fmt: skip
    words = [engine, "stack", "init", "one", "--non-interactive"]
    run = subprocess.run(words, cwd=tmp_path, env=given, capture_output=True, text=True, timeout=120, check=False)
    assert run.returncode == 0, run.stderr
    assert "team/engine/.pulumi/stacks/demo/one.json" in aws.objects()


@pytest.mark.parametrize(
    ("variables", "missing"),
    [
        ({}, "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY"),
        ({"AWS_ROLE_ARN": "role"}, "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY"),
        ({"AWS_ACCESS_KEY_ID": "id"}, "AWS_SECRET_ACCESS_KEY"),
        ({"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}, ""),
        ({"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/role"}, ""),
        ({"AWS_EC2_METADATA_DISABLED": "false"}, ""),
    ],
)
def test_no_client_is_made_that_would_ask_a_disabled_metadata_service(monkeypatch, variables, missing) -> None:
    made = []
    # Neither library gets a client, so no request is possible.
    monkeypatch.setattr("obstore.store.S3Store", lambda bucket, **_: made.append(bucket))
    monkeypatch.setattr("sloth.object_store.create_obstore_client._create_boto3_session", lambda _: None)
    environment = patch.dict("os.environ", {"AWS_EC2_METADATA_DISABLED": "True", **variables}, clear=True)
    with environment, pytest.raises(StateError, match=f"missing: {missing}$") if missing else nullcontext():
        connect(parse_url("s3://team"))
    assert made == ([] if missing else ["team"])
