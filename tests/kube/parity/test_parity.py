"""Each case runs once with kubectl and once with `sloth kube`, each in a namespace and a folder of its own."""

import base64
import json
import os
import re
import secrets
import shlex
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest
import yaml

from sloth.kube import ApiError, Client
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from tests.kube.changes.pem import signing_request
from tests.kube.command import command
from tests.kube.parity.cases import CASES, FILES
from tests.tools import conda

pytestmark = pytest.mark.kube
OBJECTS = Path(__file__).with_name("objects.yaml").read_text()
NAMESPACED = ("configmaps", "secrets", "pods", "services", "deployments", "resourcequotas", "roles", "rolebindings", "pdb", "hpa")
# What the server chooses, and the time or the program of a change.
VOLATILE = {
    *("uid", "resourceVersion", "generation", "managedFields", "creationTimestamp", "deletionTimestamp", "clusterIPs"),
    *("lastUpdateTime", "lastTransitionTime", "message", "nodePort", LAST_APPLIED),
}


def normalize(value):
    """Without volatile and empty fields: kubectl writes those of its Go types."""
    if isinstance(value, list):
        return [normalize(each) for each in value]
    if not isinstance(value, dict):
        return re.sub(r"^(10\.0\.0\.\d+|20\d\d-.*T.*|run-\w{5})$", "generated", value) if isinstance(value, str) else value
    found = {key: normalize(each) for key, each in value.items() if key not in VOLATILE}
    return {key: each for key, each in found.items() if each not in (None, {}, [], "")}


def parse(output):
    """JSON and YAML by value, anything else as text."""
    if output.startswith("{"):
        return normalize([json.loads(text) for text in re.split(r"(?<=^\})\n(?=\{)", output, flags=re.M)])
    return normalize(list(yaml.safe_load_all(output))) if output.startswith(("apiVersion:", "kind:")) else output


class Side:
    """One program's namespace and folder."""

    def __init__(self, client, folder, needs, monkeypatch):
        self.client, self.folder, self.namespace = client, folder, f"t-{secrets.token_hex(4)}"
        for name, text in FILES.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text.replace("NS", self.namespace))
        self.sloth = command(client.connection, self.namespace, folder, monkeypatch)
        client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.namespace}})
        text = OBJECTS.replace("NS", self.namespace).replace("REQUEST", base64.b64encode(signing_request()).decode())
        self.objects = [each for each in yaml.safe_load_all(text) if self.hide_namespace(each["metadata"]["name"]) in needs]
        assert len(self.objects) == len(needs)
        for item in self.objects:
            created = client.create(item, self.namespace)
            if "status" in item:
                client.replace({**created, "status": item["status"]}, subresource="status")

    def hide_namespace(self, text):
        return text.replace(self.namespace, "NS")

    def run(self, lines, program):
        """Whether each line succeeded, and what it printed; then all objects."""
        seen = []
        for line in lines:
            typed, _, file = line.removeprefix("~ ").partition(" > ")
            code, output, errors = program(*shlex.split(typed.replace("NS", self.namespace)))
            assert "internal/defect" not in errors, errors
            print(f"$ {line}\n{errors}")
            if file:
                (self.folder / file).write_text(output)
            seen.append((line, code == 0, "" if file or line.startswith("~") else parse(self.hide_namespace(output))))
        return seen, self.read_state()

    def read_state(self):
        items = [item for kind in NAMESPACED for item in self.client.list(kind, self.namespace)]
        for item in self.objects:
            if self.namespace in item["metadata"]["name"]:  # of the cluster, which other tests share
                items.append(self.client.get(item["kind"], item["metadata"]["name"]))
                items[-1]["spec"].pop("request", None)
                self.client.delete(item["kind"], item["metadata"]["name"])
        for pod in (item for item in items if item["kind"] == "Pod"):
            with suppress(ApiError):
                self.client.delete("pods", pod["metadata"]["name"], self.namespace, grace=0)
        for service in (item for item in items if item["kind"] == "Service"):  # the server has few addresses
            self.client.delete("services", service["metadata"]["name"], self.namespace)
        if (self.folder / "new").exists():
            items.append(yaml.safe_load((self.folder / "new").read_text().replace("provideClusterInfo: false", "")))
            items[-1] |= {part: sorted(items[-1][part], key=lambda each: each["name"]) for part in ("clusters", "users")}
        return normalize(json.loads(self.hide_namespace(json.dumps(items))))


@pytest.fixture(scope="module")
def client(real_server):
    with Client(real_server.connection, rate=1e4, on_warning=None) as made:
        yield made


@pytest.fixture(scope="module")
def kubectl(tmp_path_factory):
    """Runs in the current folder. All cases share its cache of the server's kinds and schemas."""
    program, home = conda("kubernetes-client", "1.34.3") / "kubectl", tmp_path_factory.mktemp("home")

    def run(*words):
        env = {"HOME": str(home), **{name: os.environ[name] for name in ("KUBECONFIG", "KUBE_EDITOR", "PATH")}}
        done = subprocess.run([program, *words], env=env, input="", capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, done.stdout, done.stderr

    return run


@pytest.mark.parametrize("title", CASES)
def test_sloth_does_what_kubectl_does(title, client, kubectl, tmp_path, monkeypatch):
    needs, lines = CASES[title]
    monkeypatch.setenv("KUBE_EDITOR", "sh editor")
    theirs = Side(client, tmp_path / "kubectl", needs, monkeypatch).run(lines, kubectl)
    side = Side(client, tmp_path / "sloth", needs, monkeypatch)

    def sloth(*words):
        asks = (words[0] == "delete" and "--raw" not in words) or "--prune" in words
        return side.sloth(*words, *(["--yes"] if asks else []))

    ours = side.run(lines, sloth)
    for mine, wanted in zip(ours[0], theirs[0], strict=True):
        assert mine == wanted
    assert yaml.safe_dump(ours[1]) == yaml.safe_dump(theirs[1])
