"""Three servers as folders, on which a real shell and OpenSSL run the rotation of the service account key.

The rules of the datastore are those of tests/standins/service_key.go, which names their sources.
"""

import base64
import hashlib
import json
import re
import subprocess
from dataclasses import replace
from functools import cache
from pathlib import Path

from sloth.model.node_step_types import Ask, Do, Put, Result, Wait
from sloth.model.phase_and_request_types import Each, UpdateRecord
from sloth.model.secret import Secret
from sloth.operations.certificates import phase_rotate_service_account_key
from sloth.operations.certificates.generate_keys import create_service_account_key, derive_public_key
from sloth.testing.plugin_contract_checks import check_steps

from .clusters import cluster

PROGRAMS = """
kubectl() { cat published; }
curl() { echo ok; }
pgrep() { :; }
supervisor() {
  case "$1 $2 $#" in
    'secrets-encrypt status '*) cat ../encryption ;;
    'certificate rotate-ca 4') cp "${4#--path=}"/tls/* offered ;;
    *) false ;;
  esac
}
"""


class Stopped(Exception):
    """A step has failed."""


def split_keys(text):
    return re.findall(r"-----BEGIN .+?-----END [A-Z ]+-----\n", text, re.DOTALL)


@cache
def list_ids(text):
    public = [derive_public_key(Secret(key, known=False)) if "PRIVATE" in key else key for key in split_keys(text)]
    digests = [hashlib.sha256(base64.b64decode("".join(key.splitlines()[1:-1]))).digest() for key in public]
    return [base64.urlsafe_b64encode(digest).decode().rstrip("=") for digest in digests]


class Servers:
    """Fails the test as soon as a server refuses a token in use, or restarts without the quorum guard."""

    def __init__(self, plugin, root, monkeypatch):
        self.plugin, self.root = plugin, root
        self.cluster = cluster(plugin, 3)
        self.names = [node.name for node in self.cluster.nodes]
        self.datastore = create_service_account_key().reveal()
        [self.old] = list_ids(self.datastore)
        self.pod_tokens = dict.fromkeys(self.names, self.old)
        self.loaded = {}
        self.guarded = None
        self.keeps_old_pod = False
        self.after_change = lambda _moment: None
        (root / "encryption").write_text('{"hashmatch": true}')
        for name in self.names:
            self.write(name, "server/cred/encryption-config.json", "{}")
            self.start(name)
        monkeypatch.setattr(phase_rotate_service_account_key, "require_healthy_control_plane", lambda *_: None)
        monkeypatch.setattr(phase_rotate_service_account_key, "guard_restart", self.guard)
        monkeypatch.setattr(phase_rotate_service_account_key.RotateTokenKey, "_renew_tokens", self.renew_tokens)

    def guard(self, _plugin, _cluster, _server, node, **_):
        self.guarded = node.name
        yield from ()

    def renew_tokens(self, of):
        self.pod_tokens = {name: ids[0] for name, ids in self.loaded.items()}
        yield from ()
        return of

    def write(self, name, path, text):
        file = Path(self.root, name, path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def start(self, name):
        signer = split_keys(self.datastore)[0]
        assert "PRIVATE" in signer
        self.write(name, "server/tls/service.key", self.datastore)
        self.write(name, "server/tls/service.current.key", signer)
        if not self.keeps_old_pod:
            self.loaded[name] = list_ids(self.datastore)
        self.write(name, "published", json.dumps({"keys": [{"kid": key} for key in self.loaded[name]]}, separators=",:"))
        in_use = {*self.pod_tokens.values(), *(ids[0] for ids in self.loaded.values())}
        assert all(in_use <= set(ids) for ids in self.loaded.values())

    def rotate(self):
        drive(phase_rotate_service_account_key.RotateTokenKey(self.plugin).run(self.cluster), self.obey)

    def assert_rotated(self):
        """The datastore counts too: servers that restart or join get its keys."""
        [new] = list_ids(self.datastore)
        assert new != self.old and self.loaded == {name: [new] for name in self.names}
        assert self.cluster.record.service_account_key is None and not list(self.root.glob("*/run/*"))

    def obey(self, order):
        if isinstance(order, UpdateRecord):
            self.cluster = replace(self.cluster, record=order.change(self.cluster.record))
            return self.cluster.record
        assert isinstance(order, Each)
        return {name: drive(script, self.run, name, order.title) for name, script in order.scripts.items()}

    def run(self, step, name, stage):
        if isinstance(step, list):
            return [self.run(each, name, stage) for each in step]
        assert check_steps([step]) == [] and "PRIVATE KEY" not in repr(step)
        result = Result()
        if isinstance(step, Put):
            self.write(
                name, self.localize(step.path), step.content.reveal() if isinstance(step.content, Secret) else step.content
            )
        elif step.title.endswith("with the service account keys"):
            assert self.guarded == name
            self.guarded = None
            self.start(name)
        else:
            result = self.run_shell(step, self.root / name)
        if isinstance(step, (Do, Put)):
            self.after_change((stage, step.title))
        return result

    def run_shell(self, step, folder):
        text = self.localize(step.until if isinstance(step, Wait) else step.run)
        done = subprocess.run(["sh", "-c", PROGRAMS + text], cwd=folder, capture_output=True, text=True, check=False)
        assert "PRIVATE KEY" not in done.stdout + done.stderr
        if done.returncode and (not isinstance(step, Ask) or step.check):
            raise Stopped(step.title)
        if (folder / "offered").exists():
            self.datastore = (folder / "offered").read_text()
            (folder / "offered").unlink()
            assert list_ids((folder / "server/tls/service.key").read_text())[0] in list_ids(self.datastore)
        return Result(out=done.stdout, exit=done.returncode)

    def localize(self, text):
        variant = self.plugin.variant
        return text.replace(variant.binary, "supervisor").replace(variant.data, ".").replace("/run/sloth", "run")


def drive(generator, answer, *arguments):
    try:
        wanted = next(generator)
        while True:
            wanted = generator.send(answer(wanted, *arguments))
    except StopIteration as end:
        return end.value
