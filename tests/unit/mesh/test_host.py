"""Steps on hosts: few changed peers as files of their own, many as one text; texts that dash accepts."""

import hashlib
import subprocess

import pytest

from sloth.mesh.interface_name_and_paths import OWN
from sloth.mesh.wireguard_setup_steps import (
    MAX_SEPARATE_PEER_FILES,
    apply_peers,
    parse_peers,
    read_peer_digests,
    read_public_key,
    replace_all_peers,
    setup_steps,
    stop_mesh,
    update_peer_files,
)
from sloth.model.node_step_types import Put
from sloth.model.secret import Secret
from sloth.testing.plugin_contract_checks import check_steps


def digest(text):
    return hashlib.sha256(text.encode()).hexdigest()


def titles(steps):
    return [step.title for step in steps]


def test_nothing_known_means_one_text():
    steps = replace_all_peers(lambda: {"b-1": "B\n", "a-1": "A\n"}, OWN)
    assert titles(steps) == ["write /etc/wireguard/sloth/peers.incoming"]
    assert steps[0].content.reveal() == "#clear\n#put a-1\nA\n#put b-1\nB\n" and steps[0].mode == 0o600


def test_a_few_changes_are_named():
    steps = update_peer_files({"a-1": "A\n", "b-1": "B\n"}, {"a-1": digest("A\n"), "c-1": "x"}, OWN)
    assert titles(steps) == ["write /etc/wireguard/sloth/peers.d/b-1.conf", "remove peer c-1"]
    assert isinstance(steps[0], Put) and isinstance(steps[0].content, Secret) and steps[0].mode == 0o600


def test_many_changes_are_one_text():
    steps = update_peer_files({f"n-{i}": f"{i}\n" for i in range(MAX_SEPARATE_PEER_FILES + 1)}, {}, OWN)
    assert titles(steps) == ["write /etc/wireguard/sloth/peers.incoming"]


def test_listing():
    assert parse_peers("ab  /peers.d/work-1.conf\ncd  /peers.d/x.conf") == {
        "work-1": "ab",
        "x": "cd",
    }
    assert parse_peers("") == {}


def test_steps_keep_the_habits():
    steps = [
        *setup_steps("NAME=a-1\n", OWN),
        *update_peer_files({"a-1": "A\n"}, {}, OWN),
        apply_peers(OWN, "x"),
        stop_mesh(OWN),
        read_peer_digests(OWN),
        read_public_key("a-1", OWN),
    ]
    assert check_steps(steps) == []
    assert sum(isinstance(step, Put) for step in steps) == 6


@pytest.mark.parametrize(
    "step",
    [*setup_steps("NAME=a-1\n", OWN), *update_peer_files({}, {"a-1": "x"}, OWN), apply_peers(OWN, "x"), stop_mesh(OWN)],
    ids=lambda step: step.title,
)
def test_every_shell_text_is_well_formed(step):
    texts = (
        [step.content]
        if isinstance(step, Put) and "local/sbin" in step.path
        else [getattr(step, "run", ""), getattr(step, "unless", "")]
    )
    for text in texts:
        done = subprocess.run(
            ["bash" if text.startswith("#!/bin/bash") else "sh", "-n"], input=text, capture_output=True, text=True, check=False
        )
        assert (done.returncode, done.stderr) == (0, "")
