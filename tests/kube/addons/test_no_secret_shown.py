"""A spec with a marked secret in every place that can hold one: no output, log, plan or support file shows any of them."""

import base64
import json
import os
import re
import shlex

import pytest
import yaml
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.config.load import load
from sloth.operations.support.redact import learn_referenced_secrets, redact_text
from tests.kube.addons.helm import helm
from tests.unit.commands.toy import ToyHost

# `@NAME` becomes a marked value. Each is different, so that knowing one does not mask another.
SPEC = """
  kubernetes:
    apiServer: {args: {oidc-client-secret: "@argument"}}
    registries: {logins: {registry.example.com: {username: robot, password: {env: REGISTRY}}}}
  network: {proxy: {url: {env: PROXY}}}
  addons:
    - name: hello
      patches: [{kind: ConfigMap, name: hello, patch: {data: {adminPassword: "@config"}}}]
    - name: shop
      chart: chart
      secrets: {fromEnv: {env: PASSWORD}, fromFile: {file: password.txt}, fromCommand: {command: [cat, command.txt]}}
      values:
        file: values.yaml
        auth: {password: "2024: @quoted", apiKey: "@key", clientSecret: "@client"}
        credentials: {cloud: "@map"}
        database: "postgres://app:@address@db/app"
        extraEnv: [{name: DB_PASSWORD, value: "@variable"}]
        extraArgs: ["--token=@assigned", "--password", "@flag"]
        extraObjects: [{kind: Secret, stringData: {x: "@object"}}]
        config: "[smtp]\\npassword = @text\\n"
      patches: [{kind: Secret, name: shop, patch: {stringData: {more: "@patch"}}}]
"""
TEMPLATE = """
apiVersion: v1
kind: Secret
metadata: {name: shop}
stringData: {all: {{ .Values | toJson | quote }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shop}
data:
  plain: {{ .Values | toYaml | quote }}
  encoded: {{ printf "app:%s" .Values.fromEnv | b64enc }}
"""
# What Helm and sloth say about these repeats the values.
FAILURES = {
    "chart": "{{ fail (toJson .Values) }}",
    "object": "apiVersion: v1\nkind: {{ .Values.fromEnv }}\nmetadata: {name: '{{ .Values.auth.apiKey }}'}",
}
COMMANDS = """
validate
config show
plan --out change.plan
addons plan
addons list
addons show hello
addons show hello --manifests
addons show shop
status --drift
up --yes
health
state show
state diff 1
export ansible
audit show
"""
MARK = re.compile(r"MARK-[a-z]+-\d")


def sloth(line):
    return CliRunner().invoke(app, shlex.split(line), prog_name="sloth")


def find_marks(text):
    """Marked values in a text, also in Base64."""
    words = [word[start:] for word in re.findall(r"[A-Za-z0-9+/]{16,}", text) for start in range(4)]
    decoded = [base64.b64decode(word[: len(word) // 4 * 4]).decode("latin-1") for word in words]
    return set(MARK.findall("\n".join([text, *decoded])))


@pytest.fixture
def write_spec(world, monkeypatch):
    """A function that writes the spec and its references with the secrets of one generation."""
    monkeypatch.chdir(world.directory)
    monkeypatch.setenv("PATH", f"{helm()}{os.pathsep}{os.environ['PATH']}")
    (world.directory / "chart/templates").mkdir(parents=True)
    (world.directory / "chart/Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    (world.directory / "chart/templates/all.yaml").write_text(TEMPLATE)
    create = ToyHost.__init__

    def create_with_proxy(host, *words):
        create(host, *words)
        host.on(r".*(stamps/outbound|sloth\.crt|sloth-proxy).*", lambda *_: None)

    monkeypatch.setattr(ToyHost, "__init__", create_with_proxy)

    def write(generation):
        world.write(control=1, workers=1)
        world.spec.write_text(world.spec.read_text() + re.sub(r"@(?!db)([a-z]+)", rf"MARK-\1-{generation}", SPEC))
        monkeypatch.setenv("REGISTRY", f"MARK-registry-{generation}")
        monkeypatch.setenv("PROXY", f"http://robot:MARK-proxy-{generation}@proxy.example.com:3128")
        monkeypatch.setenv("PASSWORD", f"MARK-env-{generation}")
        (world.directory / "values.yaml").write_text(f"smtp: {{password: MARK-values-{generation}}}")
        for name, mark in (("password.txt", "file"), ("command.txt", "command")):
            (world.directory / name).write_text(f"MARK-{mark}-{generation}")

    return write


def open_support_file(monkeypatch):
    made = json.loads(sloth("support create help.sloth --output json").stdout)["data"]
    monkeypatch.setenv("SLOTH_SUPPORT_PASSPHRASE", made["passphrase"])
    assert sloth("support open help.sloth").exit_code == 0


def test_no_output_has_a_secret(world, write_spec, fake_client, monkeypatch):
    write_spec(1)
    first = sloth("up --yes --debug")
    assert first.exit_code == 0, first.output
    write_spec(2)  # so that plans and differences have old and new values
    texts = {"first up": first.output}
    for line in COMMANDS.strip().splitlines():
        for options in ("--debug", "--output json"):
            done = sloth(f"{line} {options}")
            assert done.exit_code not in (1, 2, 10), done.output
            texts[f"{line} {options}"] = done.output
    open_support_file(monkeypatch)
    files = [path for folder in ("data", "cache", "home", "help") for path in (world.directory / folder).rglob("*")]
    texts |= {str(path): path.read_text("latin-1") for path in [*files, world.directory / "change.plan"] if path.is_file()}
    assert {name: marks for name, text in texts.items() if (marks := find_marks(text))} == {}
    arrived = find_marks(json.dumps(fake_client.get("secrets", "shop", "default")))
    assert {"MARK-env-2", "MARK-quoted-2", "MARK-patch-2", "MARK-values-2"} <= arrived


@pytest.mark.parametrize(("failure", "generation"), [("chart", 4), ("object", 5)])
def test_no_error_has_a_secret(world, write_spec, failure, generation, monkeypatch):
    monkeypatch.setattr("sloth.addon_manager.installer.WARN_TIMEOUT", 0.0)  # no operator will define the unknown kind
    write_spec(generation)
    (world.directory / "chart/templates/wrong.yaml").write_text(FAILURES[failure])
    done = sloth("up --yes --debug")
    assert done.exit_code not in (0, 70) and "shop" in done.output
    logs = [path.read_text() for path in (world.directory / "data").rglob("*.log")]
    assert find_marks("".join([done.output, *logs])) == set()


def test_support_file_masks_what_nodes_repeat(world, write_spec, monkeypatch):
    """In a process that has not applied the spec, and in another folder."""
    write_spec(6)
    monkeypatch.chdir(world.directory / "chart")
    learn_referenced_secrets(load([world.spec]))
    names = ("env", "file", "values", "registry", "proxy", "key")
    assert find_marks(redact_text(" ".join(f"MARK-{each}-6" for each in names))) == set()


def test_support_file_has_no_text_of_values_and_patches(world, monkeypatch):
    monkeypatch.chdir(world.directory)
    (world.directory / "chart").mkdir()
    world.addons("""[{name: shop, path: chart, values: {x: [MARK-value-1], replicas: 3, pin: 20241231},
        secrets: {y: {command: [echo, MARK-word-1]}}, patches: [{kind: Job, name: a, patch: {spec: {z: MARK-field-1}}}]}]""")
    open_support_file(monkeypatch)
    text = (world.directory / "help/spec.yaml").read_text()
    assert find_marks(text) == set()
    assert yaml.safe_load(text)["spec"]["addons"][0]["values"] == {"x": ["***"], "replicas": 3, "pin": "***"}


def test_masked_spec_is_refused_and_unmasked_one_is_valid(world, write_spec):
    write_spec(3)
    (world.directory / "masked.yaml").write_text(sloth("config show").stdout)
    (world.directory / "whole.yaml").write_text(sloth("config show --show-secrets").stdout)
    assert "config/masked-value" in sloth("validate -f masked.yaml --output json").stdout
    assert sloth("validate -f whole.yaml").exit_code == 0


def test_a_plain_value_is_shown_beside_a_generated_one(world, write_spec, fake_client):
    data = "{team: {{ .Values.team }}, seed: MARK-{{ randAlpha 9 | lower }}-1}"
    template = f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: shop}}\ndata: {data}"
    (world.directory / "chart/templates/all.yaml").write_text(template)
    world.write(control=1, workers=1)
    world.spec.write_text(world.spec.read_text() + "\n  addons: [{name: shop, chart: chart, values: {team: sales}}]")
    assert sloth("up --yes").exit_code == 0
    world.spec.write_text(world.spec.read_text().replace("sales", "billing"))
    shown = sloth("addons plan").output
    assert ("billing" in shown, "data.seed" in shown, find_marks(shown)) == (True, False, set())  # the seed is kept
