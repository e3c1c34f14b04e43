"""Another key for Secrets with K3s and RKE2: the commands, and which answer of `status` means what, by a real shell."""

import os
import subprocess
from hashlib import sha256

import pytest

from sloth.contracts.lifecycle import EncryptsSecrets, RotatesSecretKeys
from sloth.errors import KubernetesError
from sloth.model.node_step_types import Do, Wait
from sloth.testing.plugin_contract_checks import check_steps
from tests.unit.distributions.kubeadm.run import run

from .clusters import BOTH, NAMES, cluster, variant_of

both = pytest.mark.parametrize("plugin", BOTH, ids=NAMES)


def holds(condition, plugin, answer, folder, code=0):
    binary = folder / plugin.name
    binary.write_text(f"#!/bin/sh\n[ \"$1 $2\" = 'secrets-encrypt status' ] || exit 9\ncat <<'END'\n{answer}\nEND\nexit {code}\n")
    binary.chmod(0o755)
    text = condition.replace(f"/usr/local/bin/{plugin.name}", str(binary))
    return subprocess.run(["sh", "-c", text], capture_output=True, check=False).returncode == 0


@both
def test_it_keeps_its_keys_itself(plugin):
    assert isinstance(plugin, RotatesSecretKeys) and not isinstance(plugin, EncryptsSecrets)


LOOK = "read the stage of the key rotation"


def stage(plugin, said):
    """The commands of one call, and whether another follows."""
    of = cluster(plugin, 3)
    done = run(plugin.rotate_secret_key(of.nodes[0], of), {LOOK: said})
    assert done.error is None and check_steps(done.steps) == []
    return [step.run.split()[2] for step in done.steps if isinstance(step, Do)], done.value


@both
def test_all_servers_know_the_new_key_before_it_is_used_and_the_old_one_until_it_is_not(plugin):
    said = '{"stage": "%s", "hashmatch": true, "enable": true}'
    assert [stage(plugin, said % each) for each in ("start", "prepare", "rotate", "reencrypt_finished")] == [
        (["prepare"], True),
        (["rotate"], True),
        (["reencrypt"], False),
        (["prepare"], True),  # another one, later
    ]


@both
def test_after_a_run_that_was_cut_off_all_servers_start_before_anything_else(plugin):
    for found in ("start", "prepare", "rotate"):
        assert stage(plugin, f'{{"stage": "{found}"}}') == ([], True), "servers differ"
    for found in ("reencrypt_active", "reencrypt_request"):
        assert stage(plugin, f'{{"stage": "{found}", "hashmatch": true}}') == ([], True)
    assert stage(plugin, '{"stage": "reencrypt_finished"}') == ([], False)


@both
@pytest.mark.parametrize("said", ["", "null", '{"stage": ""}', "Encryption Status: Disabled, no configuration file found"])
def test_who_does_not_say_how_far_he_is_is_not_told_to_go_on(plugin, said):
    of = cluster(plugin, 3)
    done = run(plugin.rotate_secret_key(of.nodes[0], of), {LOOK: said})
    assert isinstance(done.error, KubernetesError) and done.error.code == "encryption/unknown-stage"
    assert not [step for step in done.steps if isinstance(step, Do)]


@both
def test_all_secrets_are_waited_for(plugin, tmp_path):
    of = cluster(plugin, 3)
    *_, wait = run(plugin.rotate_secret_key(of.nodes[0], of), {LOOK: '{"stage": "rotate", "hashmatch": true}'}).steps
    assert holds(wait.until, plugin, '{"stage": "reencrypt_finished"}', tmp_path)
    for found in ("start", "rotate", "reencrypt_active", "reencrypt_request"):
        assert not holds(wait.until, plugin, f'{{"stage": "{found}"}}', tmp_path)
    agree = run(plugin.await_secret_key(of.nodes[0], of)).steps[0]
    assert holds(agree.until, plugin, '{"hashmatch":true}', tmp_path)
    assert not holds(agree.until, plugin, '{"stage":"reencrypt_finished"}', tmp_path)


METRIC = 'apiserver_encryption_config_controller_last_config_info{apiserver_id_hash="sha256:1f",hash="sha256:%s"} 1\n'


@both
def test_an_api_server_has_the_keys_when_it_tells_the_digest_of_their_file(plugin, tmp_path):
    """RKE2's API server is a pod that outlives the restart, and reads the file once a minute."""
    of = cluster(plugin, 3)
    *_, wait = run(plugin.take_secret_key(of.nodes[1], of)).steps
    keys = tmp_path / "encryption-config.json"
    keys.write_text('{"kind": "EncryptionConfiguration"}')
    text = wait.until.replace(f"{variant_of(plugin).data}/server/cred/encryption-config.json", str(keys))
    for digest, has in ((sha256(keys.read_bytes()).hexdigest(), True), (sha256(b"before").hexdigest(), False)):
        (tmp_path / "metrics").write_text(METRIC % digest)
        (tmp_path / "kubectl").write_text(f"#!/bin/sh\ncat {tmp_path}/metrics\n")
        (tmp_path / "kubectl").chmod(0o755)
        env = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
        assert (subprocess.run(["sh", "-c", text], env=env, check=False).returncode == 0) == has


@both
def test_each_server_restarts_by_the_way_that_lets_one_go_at_a_time(plugin):
    of = cluster(plugin, 3)
    restart, works, has = steps = run(plugin.take_secret_key(of.nodes[1], of)).steps
    assert restart.run == "/usr/local/lib/sloth/restart-server" and not restart.unless
    assert isinstance(works, Wait) and isinstance(has, Wait) and check_steps(steps) == []
