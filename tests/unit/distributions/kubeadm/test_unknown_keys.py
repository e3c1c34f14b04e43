"""The real probe tells a server's keys of Secrets, and only those that the record would lose count as unknown."""

import json
import subprocess
from importlib import import_module
from itertools import pairwise

import pytest
import yaml

from sloth.model.node_inspection_facts import Facts
from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import (
    Encryption,
    advance_rotation,
    list_unknown_keys,
    merge_after_restore,
    merge_server_keys,
    start_key_rotation,
    start_rotation_to_plaintext,
)
from sloth.phases.check_state_has_encryption_keys import KEYS_FACT

from .clusters import KUBEADM
from .test_encryption import NOW, ROTATING

COVERS = ("sloth/phases/check_state_has_encryption_keys.py",)

kubeadm = import_module("..encryption", type(KUBEADM).__module__)
OTHER = Secret("ef" * 32, known=False)


def list_stages(now):
    return [now] if now.settled else [now, *list_stages(advance_rotation(now))]


ROTATED = list_stages(ROTATING)[-1]


@pytest.fixture
def probe(tmp_path):
    def list_keys(now, write=json.dumps):
        (tmp_path / "keys").write_text(write(json.loads(kubeadm.document(now).reveal())))
        script = KUBEADM.probe().replace(KUBEADM.encryption_file(), "keys").replace("/etc/", "./")
        done = subprocess.run(
            ["sh", "-s"], input=f"systemctl() {{ :; }}\n{script}", cwd=tmp_path, text=True, capture_output=True, check=True
        )
        assert not any(key.reveal() in done.stdout + done.stderr for key in now.keys.values())
        return Facts.parse(done.stdout).get(KEYS_FACT)

    return list_keys


@pytest.mark.parametrize("write", [json.dumps, yaml.safe_dump])
def test_older_record_lacks_the_key_at_every_stage(probe, write):
    for stage in list_stages(ROTATING):
        assert list_unknown_keys(probe(stage, write), NOW) == ["key2"]
    assert list_unknown_keys(probe(NOW, write), None) == ["key1"]


@pytest.mark.parametrize(
    "start",
    [
        ROTATING,
        start_rotation_to_plaintext(NOW),
        start_key_rotation(Encryption(), OTHER),
        merge_after_restore(NOW, ROTATED),
        merge_after_restore(ROTATED, NOW),
    ],
)
def test_interrupted_rotation_or_restore_goes_on(probe, start):
    for server, recorded in pairwise([start, *list_stages(start)]):
        assert list_unknown_keys(probe(server), recorded) == []


@pytest.mark.parametrize("server", [NOW, list_stages(start_key_rotation(NOW, OTHER))[-1]])
def test_retired_key_that_writes_and_another_key_of_the_same_name_are_unknown(probe, server):
    assert list_unknown_keys(probe(server), ROTATED) == [server.providers[0]]
    merged = merge_server_keys(server, ROTATED)
    assert list_unknown_keys(probe(server), merged) == [] and merged.must_rewrite
