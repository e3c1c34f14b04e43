"""Forwards two local ports to the cluster's ingress controller, even where the containers' addresses are unreachable."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from importlib.resources import files
from string import Template

from sloth.api import ClusterSpec

from . import labels
from .docker import Docker
from .haproxy import Forwarder, forward
from .labels import Container

_INGRESS = Forwarder(name="ingress", host=3, ports={labels.HTTP: 8080, labels.HTTPS: 8443})


def expose(docker: Docker, spec: ClusterSpec, have: Sequence[Container], targets: Sequence[str]) -> None:
    """Forward to ports 80 and 443 of the nodes in `targets`, or stop forwarding if there are none.

    Repeating the call changes nothing.
    """
    own = _own(have)
    nodes = {container.node: container for container in have if container.node in targets}
    if nodes:
        wanted = config({name: container.address for name, container in nodes.items()})
        forward(docker, spec, _INGRESS, own, image=next(iter(nodes.values())).image, config=wanted)
    elif own:
        docker.call("rm", "--force", own.id)


def exposed(have: Sequence[Container]) -> Mapping[str, str]:
    """Return the local `host:port` for `http` and `https`. Empty if no forwarding container runs."""
    own = _own(have)
    if own is None or own.state != "running":
        return {}
    return {"http": f"127.0.0.1:{own.http}", "https": f"127.0.0.1:{own.https}"}


def config(servers: Mapping[str, str]) -> str:
    """HAProxy's configuration for these servers (name -> address)."""
    template = (files("sloth.templates") / "local" / "ingress.cfg").read_text(encoding="utf-8")
    http, https = (
        "\n".join(f"    server {name} {address}:{port}" for name, address in sorted(servers.items())) for port in (80, 443)
    )
    return Template(template).substitute(http=http, https=https)


def _own(have: Sequence[Container]) -> Container | None:
    return next((container for container in have if container.http and not container.node), None)
