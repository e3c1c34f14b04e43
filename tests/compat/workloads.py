"""The surroundings of the samples in `workloads/`: a fake API server, and substitutes for a cloud and a registry.

`make_workloads.py` uses this module in the release's checkout, and the tests use this module with the current code.
"""

import base64
import json
from contextlib import contextmanager
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from types import SimpleNamespace

from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.kube import Client
from sloth.testing.kube import FakeKube
from tests.applications.kube.application import BUNDLED
from tests.applications.kube.rollouts import RolloutRunner
from tests.kube.addons.toy import AddonWorld, Session
from tests.kube.world import kubeconfig
from tests.managed.flows.service import Cloud, Rented
from tests.micro.real.test_deploy import create_base

DIGESTS = {f"shop:{number}": f"sha256:{str(number) * 64}" for number in (1, 2, 3)}
DEPLOY = "micro deploy --registry registry.example.com/team --wait 0"


def run(line):
    """Run a command line that must succeed, and return the data of its JSON output."""
    done = CliRunner().invoke(app, [*line.split(), "--output", "json"], prog_name="sloth", catch_exceptions=False)
    assert done.exit_code == 0, f"{line}: {done.output}"
    return json.loads(done.stdout)["data"]


def save_objects(server, file):
    """Write all objects of the server, including their field managers."""
    rows = [[key, item] for key, item in sorted(server.state.objects.items())]
    file.write_text("[\n" + ",\n".join(map(json.dumps, rows)) + "\n]\n")


def _import_either(current, released):
    """Import a module of sloth that was renamed after the release."""
    return import_module(f"sloth.{current if find_spec(f'sloth.{current}') else released}")


def _find_name(module, current, released):
    """Return the name that this checkout uses for something that was renamed after the release."""
    return current if hasattr(module, current) else released


def _add_defaults(item):
    """Complete an object where sloth relies on the real API server to do so."""
    for key, text in item.pop("stringData", {}).items():
        item.setdefault("data", {})[key] = base64.b64encode(text.encode()).decode()
    if item["kind"] in ("Deployment", "StatefulSet", "Job"):
        item.setdefault("status", {})
    if item["kind"] == "Job":
        item["spec"]["template"]["metadata"]["labels"]["batch.kubernetes.io/controller-uid"] = item["metadata"]["uid"]
    return item


@contextmanager
def serve_objects(folder, patch):
    """Enter the directory, and start an API server with the objects of its `objects.json`."""
    patch.chdir(folder)
    patch.setenv("SLOTH_DATA_DIR", str(folder / "data"))
    with FakeKube() as server:
        store = server.state._store
        server.state._store = lambda *where, dry: store(*where[:-1], _add_defaults(where[-1]), dry=dry)
        if Path("objects.json").exists():
            objects = {tuple(key): item for key, item in json.loads(Path("objects.json").read_text())}
            server.state.objects = objects
            server.state.version = max(int(item["metadata"]["resourceVersion"]) for item in objects.values())
        yield server


@contextmanager
def open_toy_cluster(folder, server, patch):
    """Yield a cluster on toy machines, in which the workloads of the namespace `shop` become ready."""
    assert BUNDLED
    world = AddonWorld(folder, workers=1).install(patch).served(server, patch)
    with Client(server.connection) as client, RolloutRunner(client, "shop") as runner:
        runner.registry |= DIGESTS
        yield world


@contextmanager
def open_cloud(server, patch):
    """Yield the cloud of the managed service `rented`, whose API server is the fake server."""
    service, names, load = Rented(), registry.names, registry._load
    patch.setattr(registry, "names", lambda kind: (*names(kind), *(["rented"] if kind == "distributions" else [])))
    patch.setattr(registry, "_load", lambda kind, name: service if name == "rented" else load(kind, name))
    requirements = _import_either("runtime.report_missing_requirements", "runtime.missing_requirements")
    transport = _import_either("runtime.kube_transport_for_phases", "runtime.api_transport")
    managed = _import_either("runtime.set_up_managed_cluster_access", "runtime.managed")
    patch.setattr(requirements, "_list_clouds", lambda _: [])
    patch.setattr(transport.KubeTransport, "open", lambda *_, dry_run=False, **__: Session(server.connection, dry_run))
    patch.setenv("KUBECONFIG", str(Path("kubeconfig").absolute()))
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        patch.setenv(name, f"sample-{name}")
    with Client(server.connection) as client:
        cloud = Cloud(client, SimpleNamespace(server="https://api.shop.test", ca=b"sample authority"))

        def connect(_options, loaded, _record, _adapters):
            cloud.spec = loaded.spec
            return cloud

        patch.setattr(managed, _find_name(managed, "build_managed_service", "engine_service"), connect)
        yield cloud


def enter_project(folder, server, patch):
    """Enter the service project `shop`. Its images are empty and are not pushed, because no pod runs."""

    def build(project, _bases, wanted, _warn):
        images = {"services": create_base(folder, project.name, Path("shop.py").read_bytes())}
        roles = [*(["pilot", "envoy"] if wanted.gateway else []), *(["nats"] if wanted.nats else [])]
        return images | {role: create_base(folder, role) for role in roles}

    release = _import_either("operations.micro.deployment.read_project_for_deploy", "operations.micro.deployment.release")
    delivery = _import_either("operations.micro.images.deliver_to_nodes", "operations.micro.images.delivery")
    patch.setattr(release, "build_images", build)
    patch.setattr(getattr(delivery, _find_name(delivery, "RegistryDelivery", "ToRegistry")), "deliver", lambda *_: 0)
    (folder / "kubeconfig").write_text(json.dumps(kubeconfig(server)))
    patch.setenv("KUBECONFIG", str(folder / "kubeconfig"))
    patch.chdir(folder / "shop")
