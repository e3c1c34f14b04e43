"""Provides one local address for the API of several control-plane nodes, through an HAProxy container."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from importlib.resources import files
from string import Template

from sloth.api import ClusterSpec, MachinesError

from . import labels
from .docker import Docker
from .haproxy import Forwarder, forward
from .labels import Container

_API = Forwarder(name="api", host=2, ports={labels.API: 6443})


def balance(docker: Docker, spec: ClusterSpec, have: Sequence[Container], targets: Sequence[str]) -> str:
    """Return the API's `host:port` for the nodes in `targets`, balanced if there are several.

    Repeating the call changes nothing.
    """
    nodes = {container.node: container for container in have if container.node}
    lost = [name for name in targets if name not in nodes or not nodes[name].api]
    if lost or not targets:
        raise MachinesError(
            "local/no-target", f"no control-plane container for `{', '.join(lost)}`", hint=f"sloth up --cluster {spec.name}"
        )
    own = next((container for container in have if container.api and not container.node), None)
    if len(targets) == 1:
        if own:
            docker.call("rm", "--force", own.id)
        return f"127.0.0.1:{nodes[targets[0]].api}"
    wanted = config({name: nodes[name].address for name in targets})
    (port,) = forward(docker, spec, _API, own, image=nodes[targets[0]].image, config=wanted)
    return f"127.0.0.1:{port}"


def config(servers: Mapping[str, str]) -> str:
    """HAProxy's configuration for these servers (name -> address)."""
    lines = [f"    server {name} {address}:6443" for name, address in sorted(servers.items())]
    template = (files("sloth.templates") / "node" / "balancer.cfg").read_text(encoding="utf-8")
    return Template(template).substitute(servers="\n".join(lines))
