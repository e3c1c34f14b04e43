"""The chaos suite's scenes with the kernel's WireGuard: their namespaces are in a virtual machine."""

from functools import partial

import pytest

from sloth.model.timeout_factor import override_timeout_factor
from tests.mesh.lab import PROGRAMS, Lab
from tests.mesh.scenes import SCENES, public
from tests.vm import debian, network
from tests.vm.machine import PATIENCE, TIMEOUT_FACTOR, Machine

pytestmark = pytest.mark.timeout(2 * PATIENCE)


@pytest.fixture(scope="module")
def new_lab(tmp_path_factory):
    image, folder = debian.build(sorted(PROGRAMS.values())), tmp_path_factory.mktemp("guest")
    with Machine(folder, image, "198.51.100.11", cpus=1, memory=1536, own_time=True) as guest, network.isolate():
        guest.write({"/etc/ssh/sshd_config.d/sessions.conf": "MaxSessions 100\n"})
        guest.pack()
        guest.start()
        with guest.share_connection() as remote, override_timeout_factor(str(TIMEOUT_FACTOR)):
            yield partial(Lab, remote)


def test_wireguard_is_the_kernel_s(new_lab):
    with new_lab() as lab:
        one, _ = public(lab, "a", "b")
        lab.up()
        assert "sloth0" in one("ip -brief link show type wireguard")


@pytest.mark.parametrize("name", SCENES)
def test_scene(new_lab, name):
    with new_lab() as lab:
        SCENES[name](lab)
