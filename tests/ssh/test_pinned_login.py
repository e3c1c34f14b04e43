"""The login with which a colleague fetches the state, against a real sshd."""

import pytest

from sloth.contracts.read_user_ssh_config import forget_configs
from sloth.errors import ConnectError
from sloth.runtime.build_ssh_logins import with_user_ssh_keys
from sloth.runtime.state_sync.pin_control_plane_in_lock import build_pinned_login
from sloth.ssh.keys import generate_key_pair
from tests.ssh.conftest import run_as_root
from tests.ssh.lab import read_public


def test_own_key_follows_a_replaced_one_and_only_pinned_host_keys_count(alice, host):
    own, replaced = generate_key_pair("own"), generate_key_pair("replaced")
    (alice.ssh / "id_ed25519").touch(mode=0o600)
    (alice.ssh / "id_ed25519").write_text(own.private.reveal())
    (alice.ssh / "id_ed25519.pub").write_text(own.public)
    host.authorize("root", alice.ssh / "id_ed25519")
    forget_configs()
    way = {"address": "127.0.0.1", "port": host.port, "user": "root", "hostKeys": [read_public(host.host_key)]}
    assert run_as_root(with_user_ssh_keys(build_pinned_login("cp-1", {**way, "jump": way}, replaced.private), None)) == "0 root"
    for wrong in ({**way, "hostKeys": []}, {**way, "jump": {**way, "hostKeys": [read_public(host.stranger)]}}):
        with pytest.raises(ConnectError) as caught:
            run_as_root(with_user_ssh_keys(build_pinned_login("cp-1", wrong, None), None))
        assert caught.value.code == "connect/host-key-mismatch"
