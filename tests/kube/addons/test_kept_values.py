"""Generated values are carried from one rendering of the real Helm into the next."""

import base64
import hashlib
import json
import subprocess
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock
from urllib.parse import quote_plus

import bcrypt
import pytest
from cryptography import x509

from sloth.addon_manager.carry_generated_values import KeptValues
from sloth.addon_manager.locate_random_values_in_text import decode_embedded_base64, encode_embedded_base64
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.manifests.chart_files import read_objects

COVERS = ("sloth/addon_manager/carry_generated_values.py", "sloth/addon_manager/locate_random_values_in_text.py")

EVERYWHERE = """
{{- $password := .Values.password | default (GENERATOR) }}
{{- $login := printf "%s:%s" .Values.user $password }}
{{- $secret := dict "password" $password "login" $login }}
apiVersion: v1
kind: Secret
metadata: {name: {{ .Values.name | default "db" }}}
data:
  password: {{ b64enc $password }}
  url: {{ printf "postgres://%s:%s@%s/shop" .Values.user (urlquery $password) .Values.host | b64enc }}
  docker: {{ dict "auths" (dict .Values.host (dict "auth" (b64enc $login))) | toJson | b64enc }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  template:
    metadata: {annotations: {checksum/secret: {{ toJson $secret | sha256sum }}}}
    spec:
      containers:
        - name: web
          args: [{{ if .Values.more }}--verbose, {{ end }}{{ printf "--password=%s" $password | toJson }}]
          env:
            {{- if .Values.more }}
            - {name: HASH, value: {{ sha256sum $password }}}
            - {name: BASIC, value: Basic {{ b64enc $login }}}
            {{- end }}
            - {name: PASSWORD, value: {{ toJson $password }}}
"""
GENERATORS = [
    "randAlphaNum 24",
    "randAlpha 8",
    "randNumeric 6",
    "randAscii 20",
    "randBytes 32",
    "uuidv4",
    "randBytes 24",
    "randAlphaNum 9 | b64enc",
]
FILE = """
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  ini: |
    host = {{ .Values.host }}
    {{- if .Values.more }}
    new = {{ randAlphaNum 16 }}
    {{- end }}
    {{ .Values.key | default "session" }} = {{ randAlphaNum (.Values.length | default 16 | int) }}
    keys = {{ randAlphaNum 16 }}, also {{ uuidv4 }}
    started = {{ now | date "2006-01-02T15:04:05.000000" }}
"""
TLS = """
{{- $ca := genCAWithKey "shop" 365 (genPrivateKey "ecdsa") }}
{{- $leaf := genSignedCertWithKey "web" nil (list .Values.host) 365 $ca (genPrivateKey "ecdsa") }}
apiVersion: v1
kind: Secret
metadata: {name: tls}
data: {tls.crt: {{ b64enc $leaf.Cert }}, tls.key: {{ b64enc $leaf.Key }}, jwt: {{ genPrivateKey "ecdsa" | b64enc }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: trust}
data: {ca: {{ toJson $ca.Cert }}}
"""


@pytest.fixture
def render(real_helm, tmp_path):
    """`render(TEMPLATE, COUNT, **values)` returns that many renderings, from one run of Helm."""
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")

    def run(template, count=1, **values):
        for number in range(count):
            numbered = template.replace("\nmetadata: {", f"\ncopy: {number}\nmetadata: {{")
            (tmp_path / "templates" / f"{number}.yaml").write_text(numbered)
        given = json.dumps({"user": "app", "host": "db.old", **values}).encode()
        output = subprocess.run(["helm", "template", tmp_path, "--values=-"], input=given, capture_output=True, check=True).stdout
        for path in (tmp_path / "templates").iterdir():
            path.unlink()
        objects = [(item.pop("copy"), item) for item in read_objects("chart", output)]
        return [[item for copy, item in objects if copy == number] for number in range(count)]

    return run


def read(objects, key):
    return base64.b64decode(fold_string_data(objects[0])["data"][key]).decode()


@pytest.mark.parametrize("generator", GENERATORS)
def test_an_edit_gives_what_the_chart_renders_for_the_old_password(render, generator):
    template = EVERYWHERE.replace("GENERATOR", generator)
    old, first, second = render(template, 3)
    assert KeptValues(first, second, old).objects == old
    edit = {"host": "elsewhere", "user": "administrator", "more": True, "name": "renamed"}
    kept = KeptValues(*render(template, 2, **edit), old)
    (expected,) = render(template, password=read(old, "password"), **edit)
    assert quote_plus(read(old, "password")) in read(kept.objects, "url")
    checksums = [objects[1]["spec"]["template"].pop("metadata") for objects in (kept.objects, expected, old)]
    assert (kept.objects, kept.lost) == (expected, set())
    assert checksums[0] != checksums[2], "the pods must restart for the changed Secret"


def test_a_value_that_the_user_sets_changes(render):
    template = EVERYWHERE.replace("GENERATOR", "randAlphaNum 24")
    first, second = render(template, 2, password="chosen")
    assert KeptValues(first, second, render(template)[0]).objects == first


@pytest.mark.parametrize("edit", [{"host": "new", "more": True}, {"key": "cookie"}, {"length": 32}])
def test_keys_in_a_file_stay_while_its_other_text_changes(render, edit):
    (old,), (first, second) = render(FILE), render(FILE, 2, **edit)
    kept = KeptValues(first, second, old)
    before, fresh, after = (
        dict(x.split(" = ") for x in each[0]["data"]["ini"].splitlines()) for each in (old, first, kept.objects)
    )
    assert (after, kept.lost) == ({**fresh, edit.get("key", "session"): before["session"], "keys": before["keys"]}, set())


def test_a_key_that_is_not_found_again_is_reported(render):
    kept = KeptValues(*render(FILE, 2, key="cookie", length=32), render(FILE)[0])
    assert kept.lost == {("ConfigMap web", "data.ini")}


@pytest.mark.parametrize("case", ["same", "other name", "old"])
def test_certificates_stay_or_are_renewed_together(render, monkeypatch, case):
    (old,), (first, second) = render(TLS), render(TLS, 2, **({"host": "new"} if case == "other name" else {}))
    if case == "old":
        monkeypatch.setattr(
            "sloth.addon_manager.carry_generated_values.datetime", Mock(now=lambda _: datetime.now(UTC) + timedelta(days=200))
        )
    kept = KeptValues(first, second, old)
    source = old if case == "same" else first
    assert kept.objects == [{**source[0], "data": {**source[0]["data"], "jwt": old[0]["data"]["jwt"]}}, source[1]]
    authority = x509.load_pem_x509_certificate(kept.objects[1]["data"]["ca"].encode())
    x509.load_pem_x509_certificate(read(kept.objects, "tls.crt").encode()).verify_directly_issued_by(authority)
    assert (("Secret tls", "tls.key") in kept.intact, kept.lost) == (case == "same", set())


def test_salted_hashes_follow_their_passwords(render):
    template = """{{ $password := randAlphaNum 16 }}
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: {{ $password }}, generated: {{ htpasswd "a" $password }}, given: {{ bcrypt .Values.user }}}
"""
    (old,) = render(template)
    objects = KeptValues(*render(template, 2, user="changed"), old).objects
    assert read(objects, "generated") == read(old, "generated")
    assert bcrypt.checkpw(b"changed", read(objects, "given").encode())


def test_random_names_and_annotations_of_pods_stay_random(render):
    template = """{{ $run := randAlpha 8 | lower }}
apiVersion: batch/v1
kind: Job
metadata: {name: job-{{ $run }}}
spec: {run: {{ $run }}, template: {metadata: {annotations: {rollme: z{{ randAlphaNum 5 }}}}}}
"""
    old, first, second = render(template, 3)
    assert KeptValues(first, second, old).objects == first


@pytest.mark.parametrize("text", ["", "dGVzdA==", "dGVzdA", "a WkdWdGJ5MTBaWGgw b", "YQ0KYg==", hashlib.sha256().hexdigest()])
def test_expanding_a_text_loses_nothing(text):
    assert encode_embedded_base64(decode_embedded_base64(text)) == text
