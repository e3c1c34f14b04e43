"""Runs one sloth command as a process of its own, whose SSH connections and machines lead to the test's process.

Signals, locks, directories and environments are therefore real. Only `time.monotonic` can jump, so that timeouts pass quickly.
"""

import copyreg
import importlib
import os
import pkgutil
import signal
import sys
import threading
import time
from contextlib import suppress
from dataclasses import replace
from multiprocessing.connection import Client as Connection
from pathlib import Path
from tempfile import mkdtemp
from types import MappingProxyType, SimpleNamespace

import pytest
import typer.main

from sloth import registry
from sloth.addon_manager.select_and_order_addons import SelectedAddon
from sloth.applications import deploy_lock_and_history_store
from sloth.cli.main import app
from sloth.contracts.provider import Machines
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.kube import Client
from sloth.kube._sync.transport import Transport as HttpTransport
from sloth.model.cloud_plugin_types import Catalogue, PriceList, Size
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.operations.autoscaler import background_scaling_loop
from sloth.operations.autoscaler.grpc_server import serve_grpc
from sloth.operations.autoscaler.read_cluster_state import NodeStore
from sloth.runtime import kube_transport_for_phases, terminal_prompts_and_progress
from sloth.runtime.maintenance.node_workspace import enter_node_workspace
from tests import conftest  # noqa: F401  keeps requests for prices, versions and DNS records off the network
from tests.degraded_cluster import toy
from tests.degraded_cluster.world import Transport
from tests.search.volumes.disks import make_connector
from tests.unit.autoscaler.standin import StandIn, secret_of

CLUSTER = "shop"
_OFFER = Catalogue(locations=frozenset(), images={}, sizes={"cx23": Size(name="cx23", cpus=2, memory=4096)})


def _import_ahead():
    """Import once what each forked command would otherwise import itself."""
    for package in ("applications", "backup", "addon_manager", "cluster", "health", "operations", "phases", "runtime", "cli.app"):
        for module in pkgutil.walk_packages(importlib.import_module(f"sloth.{package}").__path__, f"sloth.{package}."):
            if ".micro" not in module.name:
                importlib.import_module(module.name)
    typer.main.get_command(app)


def _freeze(mapping):
    return MappingProxyType(mapping)


_import_ahead()
copyreg.pickle(MappingProxyType, lambda mapping: (_freeze, (dict(mapping),)))


def _make_plain(step):
    """Compute a secret that is built on demand, because its function cannot be pickled."""
    content = getattr(step, "content", None)
    return replace(step, content=Secret(content.reveal(), known=False)) if isinstance(content, Secret) else step


class Line:
    """Calls the methods of `Calls` in the test's process. Each thread has its own connection."""

    hidden = ()

    def __init__(self, address):
        self._address, self._own, self.unexpected = address, threading.local(), []

    def call(self, method, *arguments):
        if not hasattr(self._own, "connection"):
            self._own.connection = Connection(self._address)
        try:
            self._own.connection.send((os.getpid(), method, arguments))
            kind, value = self._own.connection.recv()
        except KeyboardInterrupt:
            del self._own.connection  # its answer would be taken for that of the next call
            raise
        if kind is None:
            return value
        error = kind.__new__(kind)
        error.args, error.__dict__ = value
        raise error

    def open(self, login):
        machine = self.call("open", login)

        def run(steps):
            return self.call("run", login.node, machine, list(map(_make_plain, steps)))

        return SimpleNamespace(run=run, close=lambda: None)

    def fail_if_hanging(self, _login):
        """No host hangs in this search."""


class RemoteMachines(Machines):
    def __init__(self, line):
        self._line = line

    def preflight(self, new, *_):
        return {name: {"size": "cx23", "location": "fsn1"} for name in new}

    def apply(self, wanted):
        return self._line.call("use_machines", "apply", wanted)

    def delete(self, names):
        self._line.call("use_machines", "delete", names)

    def survey(self):
        return self._line.call("use_machines", "survey")

    def destroy(self):
        self._line.call("use_machines", "destroy")

    def leftovers(self):
        return self._line.call("use_machines", "leftovers")


def _stay_on_loopback(event, arguments):
    """The toys' addresses are made up, so no process may dial or resolve them."""
    if event in ("socket.connect", "socket.getaddrinfo"):
        address = arguments[1] if event == "socket.connect" else arguments
        assert not isinstance(address, tuple) or address[0] in ("127.0.0.1", b"127.0.0.1"), f"{event} to {address}"


def _install(line):
    sys.addaudithook(_stay_on_loopback)
    server, start_client = line.call("locate_api"), Client.__init__
    patch, distribution, machines = pytest.MonkeyPatch(), toy.Able(), RemoteMachines(line)
    open_session, answer, monotonic, skipped = (
        kube_transport_for_phases.KubeTransport.open,
        HttpTransport.answer,
        time.monotonic,
        [0.0],
    )

    def open_directly(transport, kubeconfig, endpoints, **options):
        line.call("require_api", [endpoint.login for endpoint in endpoints])
        return open_session(transport, kubeconfig, (), **options)

    def connect_on_loopback(client, connection, **options):
        start_client(client, replace(connection, server=server.server, tls_server_name=server.tls_server_name), **options)

    def announce_write(transport, request, plan=""):
        is_renewal = threading.current_thread().name == "application lock"
        if request.method != "GET" and "dryRun" not in dict(request.query) and not is_renewal:
            line.call("change", request.describe())
        return answer(transport, request, plan)

    def sleep(seconds):
        skipped[0] += line.call("wait", seconds)

    for target, value in {
        "sloth.registry.distribution": lambda _name: distribution,
        "sloth.addon_manager.select_and_order_addons.catalogue": list,  # the default addons have images
        "sloth.addon_manager.select_and_order_addons._find_wait_image": lambda *_: "",  # toys run no pod, so they get no BusyBox
        "sloth.addon_manager.select_and_order_addons.SelectedAddon.needs": lambda addon, needs=SelectedAddon.needs: (
            [] if addon.spec.use else needs(addon)
        ),
        "sloth.config.default_addons.is_autoscaler_served_on_nodes": lambda _: False,
        "sloth.clouds.detect_own_public_ip.ask": lambda *_: "203.0.113.9/32",
        "sloth.cluster.cost_estimate.query_prices": lambda *_: PriceList(),
        "sloth.cluster.volume_restore.finish_database_restores._accepts_connections": lambda *_: True,
        "sloth.operations.autoscaler.background_scaling_loop.ensure_pulumi_installed": lambda _: None,
        "sloth.operations.autoscaler.background_scaling_loop.query_catalogue": lambda *_: _OFFER,
        "sloth.runtime.connect_kubernetes_client._choose_route": lambda *_, **__: None,
        "sloth.runtime.run_context.make_installer": lambda _: None,
        "sloth.runtime.run_context.ensure_cloud_requirements": lambda _: None,
        "sloth.runtime.create_provider_adapter.cloud_machines": lambda *_, **__: machines,
        "sloth.runtime.state_sync.lend_lock_to_autoscaler.INTERVAL": 0.2,
        "sloth.ssh.download.Connector": make_connector(lambda node: line.call("open_download", node)),
        "sloth.ssh.step_batch_session.SshTransport": lambda: Transport(line),
        "os.fsync": lambda _descriptor: None,
        "time.monotonic": lambda: monotonic() + skipped[0],
        "time.sleep": sleep,
    }.items():
        patch.setattr(target, value)
    patch.setattr(Stop, "wait", lambda stop, seconds: stop.requested or sleep(seconds))
    patch.setattr(deploy_lock_and_history_store, "_RENEWALS", 60)  # a waiting process's clock runs faster
    patch.setattr(kube_transport_for_phases.KubeTransport, "open", open_directly)
    patch.setattr(HttpTransport, "answer", announce_write)
    patch.setattr(Client, "__init__", connect_on_loopback)
    patch.setattr(Client, "logs", lambda *_, **__: iter(()))
    patch.setattr(
        "sloth.health.applications.workload_faults.WorkloadObserver._find_failure", lambda *_: None
    )  # no kubelet serves logs
    assert registry.distribution("kubeadm") is distribution


def main(address, folder, environment, output, work, *arguments):
    """Run `work` in a folder. Standard output goes to the file `output`, and standard error to a file beside it."""
    for descriptor, path in ((0, os.devnull), (1, output), (2, f"{output}.err")):
        os.dup2(os.open(path, os.O_RDWR | os.O_CREAT), descriptor)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    os.chdir(folder)
    for name in [name for name in os.environ if name.startswith(("XDG_", "SSH_", "KUBECONFIG", "SLOTH_DATA", "SLOTH_PASS"))]:
        del os.environ[name]
    os.environ.update(environment)
    line = Line(address)
    _install(line)
    code = 1
    try:
        code = globals()[work](line, *arguments)
    except SystemExit as ended:
        code = ended.code
    except BaseException:
        sys.excepthook(*sys.exc_info())
    finally:
        for stream in (sys.stdout, sys.stderr):
            with suppress(OSError):
                stream.flush()
        os._exit(code or 0)


def type_command(_line, words):
    sys.argv = ["sloth", *words]
    app(prog_name="sloth")


def type_at_terminal(line, words, answer):
    """Run a command for a person who gives the same answer to every question."""

    def read_answer(prompt):
        print(prompt, answer, file=sys.stderr)
        return f"{answer}\n"

    _keyboard, terminal = os.openpty()
    with open(terminal) as sys.stdin, pytest.MonkeyPatch.context() as patch:
        patch.setattr(terminal_prompts_and_progress, "read_answer", read_answer)
        patch.setattr(
            terminal_prompts_and_progress.TerminalUser, "is_terminal_only", True
        )  # although the test collects the output in files
        type_command(line, words)


def maintain(line, copies, secrets):
    """Do what the timer of a control-plane node does."""
    options, _ = enter_node_workspace(copies, secrets, Path(mkdtemp(dir=".")).resolve())
    type_command(line, ["maintain", "--cluster", options.cluster, "--state", options.state])


def scale(line, copies, secrets, grow, remove):
    """Start sloth's server on a control-plane node, let cluster-autoscaler's stand-in call the server once, and do one step."""
    store = NodeStore(Options(), CLUSTER, copies=copies, secrets=secrets, folder=Path(mkdtemp(dir=".")).resolve())
    server = background_scaling_loop.Worker(store, lambda event: print(event.title), Stop(background_scaling_loop.VERB))
    nodes = {machine.name: f"toy://{machine.id}" for machine in line.call("use_machines", "survey")}
    with serve_grpc(server, "127.0.0.1:0", server.refresh) as port:
        StandIn(secret_of(store.load()), port, lambda: nodes).loop(grow, remove)
        server.step()
