"""A host for the control plane that runs at this machine's speed: a container of the plain node image, for provider `ssh`.

As a program, this is `sloth` with one change: that host gets the settings that a kubelet needs in a container.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from importlib import import_module

from sloth import registry
from sloth.cli.main import run
from sloth.config.load import load_recorded_spec
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.plan import MachineRequest
from sloth.ssh.keys import generate_key_pair
from tests.e2e.cluster import docker
from tests.unit.providers.local.conftest import part

ADDRESS = "198.51.100.10"


@contextmanager
def create_container(cluster: str, login_key: str) -> Iterator[tuple[str, str]]:
    """Yields the id of its first process and its host key. It is in no network."""
    pools = [{"name": "control", "role": "control-plane", "count": 1}]
    document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": cluster}, "spec": {"pools": pools}}
    machines = registry.provider("local").machines(load_recorded_spec(document).spec, lambda _: None, Delivery())
    host_key = generate_key_pair("host")
    request = MachineRequest(
        name="host",
        cluster=cluster,
        pool="control",
        role="worker",
        ssh_public_key=login_key,
        boot_key_private=host_key.private,
        boot_key_public=host_key.public,
    )
    try:
        [container] = machines.apply([request])
        docker("network", "disconnect", f"sloth-{cluster}", container.id)
        docker("exec", container.id, "sh", "-c", "until ss -Hltn sport 22 | grep -q .; do sleep 0.5; done")
        yield docker("inspect", "--format", "{{.State.Pid}}", container.id), host_key.public
    finally:
        machines.destroy()


def main() -> None:
    hosts = import_module(f"{type(registry.provider('ssh')).__module__}.hosts")
    profile = part("profile").profile
    in_container = replace(profile(docker("info", "--format", "{{.CgroupVersion}}"), baked=False), quick_start=False)
    original = hosts.resolve_host

    def machine(name, host, *rest, **named):
        found = original(name, host, *rest, **named)
        return replace(found, profile=in_container) if host.address == ADDRESS else found

    hosts.resolve_host = machine
    sys.argv[0] = "sloth"
    run()


if __name__ == "__main__":
    main()
