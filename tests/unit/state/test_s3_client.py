"""What boto3 sends to an S3-compatible store, and where its key comes from."""

import base64
import hashlib
import os
import subprocess
import sys
from contextlib import contextmanager
from urllib.parse import parse_qs

import httpx2
import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from sloth.errors import StateError
from sloth.object_store import boto3_fallback_client, create_obstore_client
from sloth.object_store.compare_and_swap_store import connect
from sloth.object_store.parse_state_url import parse_url
from sloth.object_store.versioning import StoreOutage
from tests.unit.state.aws_server import BUCKET

DATA = os.urandom(1 << 20)
KEY = {"access_key_id": "own", "secret_access_key": "own-secret"}


def open_store(aws, credentials=None):
    return connect(parse_url(f"s3://{BUCKET}/our team+ü?endpoint={aws.url}"), credentials)


def use_all_operations(store):
    store.find_versioning().enable()
    store.upload("copy", [DATA], len(DATA), None)
    assert [version.size for version in store.find_versioning().list_versions("c")["copy"]] == [len(DATA)]


def test_the_only_checksum_is_md5(aws, monkeypatch):
    monkeypatch.setenv("AWS_REQUEST_CHECKSUM_CALCULATION", "when_supported")
    use_all_operations(open_store(aws))
    assert not [
        name for sent in aws.environs for name in sent if "CHECKSUM" in name or "ENCODING" in name.replace("ACCEPT_E", "")
    ]
    enabling, part = (sent for sent in aws.environs if sent["REQUEST_METHOD"] == "PUT")
    assert enabling["HTTP_CONTENT_MD5"]
    assert part["HTTP_CONTENT_MD5"] == base64.b64encode(hashlib.md5(DATA).digest()).decode()
    assert part["HTTP_X_AMZ_CONTENT_SHA256"] == hashlib.sha256(DATA).hexdigest()


def test_signatures_match_what_arrives_and_ignore_the_shells_login(aws, monkeypatch):
    store = open_store(aws, KEY)
    for name, value in {"PROFILE": "absent", "USE_FIPS_ENDPOINT": "true", "SESSION_TOKEN": "other"}.items():
        monkeypatch.setenv(f"AWS_{name}", value)
    for name, value in {"CA_BUNDLE": "", "S3_US_EAST_1_REGIONAL_ENDPOINT": "", "RESPONSE_CHECKSUM_VALIDATION": "no"}.items():
        monkeypatch.setenv(f"AWS_{name}", value)
    use_all_operations(store)
    signer = S3SigV4Auth(Credentials(*KEY.values()), "s3", "us-east-1")
    for sent in aws.environs:
        _, scope, names, signature = sent["HTTP_AUTHORIZATION"].replace(",", "").split()
        variables = {name: name.upper().replace("-", "_") for name in names.partition("=")[2].split(";")}
        headers = {name: sent.get(f"HTTP_{variable}") or sent[variable] for name, variable in variables.items()}
        request = AWSRequest(sent["REQUEST_METHOD"], aws.url + sent["RAW_URI"], headers)
        request.context["timestamp"] = headers["x-amz-date"]
        assert scope.startswith("Credential=own/")
        assert signature.endswith(signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request))


def test_versions_are_read_from_all_pages(aws, monkeypatch):
    store = open_store(aws)
    store.find_versioning().enable()
    for name, size in (("a", 1), ("a", 2), ("a", 3), ("b", 4)):
        store.overwrite(name, bytes(size))
    call = store._s3.call
    monkeypatch.setattr(store._s3, "call", lambda *words, **fields: call(*words, **fields, MaxKeys=2))
    found = store.find_versioning().list_versions("")
    assert {name: [each.size for each in versions] for name, versions in found.items()} == {"a": [1, 2, 3], "b": [4]}
    assert "key-marker" in parse_qs(aws.environs[-1]["QUERY_STRING"])


@pytest.fixture
def without_key(aws, monkeypatch, tmp_path):
    """A machine with AWS's settings but no key. The store stands in for the metadata service, so that a search shows."""
    (tmp_path / "config").write_text("[default]\nregion = eu-west-1\n")
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_EC2_METADATA_DISABLED"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "absent"))
    monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", aws.url)
    monkeypatch.setenv("AWS_METADATA_ENDPOINT", aws.url)


def test_boto3_asks_no_metadata_service_for_a_key_or_a_region(aws, without_key, monkeypatch):
    monkeypatch.setenv("AWS_DEFAULTS_MODE", "auto")
    with pytest.raises(StateError, match="needs an access key or a profile") as caught:
        open_store(aws).find_versioning().is_enabled()
    assert not isinstance(caught.value, StoreOutage)
    assert aws.requests == []


def test_anonymous_access_asks_no_metadata_service(aws, without_key, monkeypatch):
    monkeypatch.delenv("AWS_METADATA_ENDPOINT")
    monkeypatch.setenv("AWS_SKIP_SIGNATURE", "true")
    assert create_obstore_client._create_boto3_session(parse_url("s3://team")).get_credentials() is None
    assert aws.requests == []


def test_an_upload_goes_where_obstore_reads(aws, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT", f"{aws.url}/{BUCKET}")
    monkeypatch.setenv("AWS_VIRTUAL_HOSTED_STYLE_REQUEST", "true")
    connect(parse_url(f"s3://{BUCKET}/team")).upload("copy", [DATA], len(DATA), None)
    assert aws.objects() == {"team/copy": DATA}


def test_reading_the_state_does_not_load_boto3(aws):
    code = (
        "import sys; from sloth.object_store import compare_and_swap_store, parse_state_url;"
        f"compare_and_swap_store.connect(parse_state_url.parse_url('s3://{BUCKET}?endpoint={aws.url}')).get('absent');"
        "assert not {'botocore', 'httpx2'} & sys.modules.keys()"
    )
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.fixture
def respond(monkeypatch):
    """Give every request of boto3 one response, and list the requests."""
    sent = []

    def respond(status, body, **headers):
        @contextmanager
        def open_url(url, _rules, fields, *_):
            sent.append((url, fields["Authorization"]))
            yield httpx2.Response(status, headers=headers, stream=httpx2.ByteStream(body))

        monkeypatch.setattr(boto3_fallback_client, "open_url", open_url)
        return sent

    return respond


def test_a_host_and_a_region_with_underscores_and_blanks_before_the_xml(respond):
    sent = respond(200, b'  <?xml version="1.0"?><VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>')
    assert connect(parse_url("s3://team?endpoint=http://my_minio.invalid:9000&region=zg_1"), KEY).find_versioning().is_enabled()
    [(url, authorization)] = sent
    assert url == "http://my_minio.invalid:9000/team?versioning" and "/zg_1/s3/" in authorization


@pytest.mark.parametrize("headers", [{}, {"x-amz-bucket-region": "eu-west-1"}])
def test_a_redirect_to_another_region_is_an_error(respond, headers):
    sent = respond(301, b"<Error><Code>PermanentRedirect</Code></Error>", **headers)
    with pytest.raises(StateError, match="HTTP 301"):
        connect(parse_url("s3://team?endpoint=http://store.invalid"), KEY).find_versioning().is_enabled()
    assert len(sent) == 1
