"""Which clusters a manager knows, and when it lends the same client again."""

import asyncio
import os
import socket
import sys
from dataclasses import replace
from functools import partial

import pytest

from sloth.errors import SlothError, UsageError
from sloth.fleet import Actor, ClusterManager, cluster_sources
from sloth.kube import AsyncClient, Connection, Impersonation
from sloth.kube.in_cluster import in_cluster
from sloth.runtime.list_and_connect_clusters import Fleet
from sloth.testing.kube import TOKEN, FakeKube, Fault
from tests.unit.fleet.world import add_node, in_loop, save_record, write_kubeconfig

COVERS = ("sloth/runtime/list_and_connect_clusters.py",)

OTHER = "https://127.0.0.1:1"


async def list_sources(manager):
    return {each.name: each.source for each in await manager.list(fresh=True)}


async def borrow(manager, *who):
    async with manager.open(*who) as client:
        return client


@pytest.fixture
def closed(monkeypatch):
    """The clients that were closed."""
    found, close = [], AsyncClient.close

    async def note(client):
        found.append(client)
        await close(client)

    monkeypatch.setattr(AsyncClient, "close", note)
    return found


@in_loop
async def test_all_sources_are_listed_and_reachable(options, config, kube, tmp_path, monkeypatch):
    save_record(options, "shop", kube.url)
    config.write_text(write_kubeconfig({"shop": kube.url, "arn:aws:eks:eu-west-1:1:cluster/a": kube.url}))
    for name, text in {"token": TOKEN, "ca.crt": ""}.items():
        (tmp_path / name).write_text(text)
    pod = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": "1"}
    monkeypatch.setattr(cluster_sources, "in_cluster", lambda: replace(in_cluster(pod, tmp_path), server=kube.url))
    async with ClusterManager(options) as manager:
        manager.register("test", kube.connection)
        await manager.store("kept", kube.connection)
        assert await list_sources(manager) == {
            "test": "registered", "shop": "record", "kept": "stored", "in-cluster": "in-cluster",
            "arn:aws:eks:eu-west-1:1:cluster/a": "context",
        }  # fmt: skip
        for cluster in await manager.list():
            assert "/" not in cluster.id
            assert (await manager.check_health(cluster.id)).healthy
    assert await list_sources(ClusterManager(options, sources=["record"])) == {"shop": "record"}
    assert await list_sources(ClusterManager(options, only={"kept"})) == {"kept": "stored"}


@in_loop
async def test_context_of_another_cluster_is_renamed(options, config, kube):
    save_record(options, "shop", kube.url)
    config.write_text(write_kubeconfig({"shop": OTHER}))
    async with ClusterManager(options) as manager:
        assert await list_sources(manager) == {"shop": "record", "shop (context)": "context"}
        assert (await borrow(manager, "shop")).connection.server == kube.url
        assert (await borrow(manager, "shop (context)")).connection.server == OTHER


@in_loop
async def test_broken_kubeconfig_and_unreadable_record_hide_nothing(options, config, kube, tmp_path, monkeypatch):
    monkeypatch.setenv("SLOTH_PASSPHRASE", "the passphrase of that time")
    save_record(options, "shop", kube.url)
    monkeypatch.setenv("SLOTH_PASSPHRASE", "another passphrase altogether")
    config.write_text(write_kubeconfig({"lab": kube.url}))
    (tmp_path / "broken").write_text("contexts: [")
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path / 'broken'}{os.pathsep}{config}")
    async with ClusterManager(options) as manager:
        assert await list_sources(manager) == {"shop": "record", "lab": "context"}
        assert [each.code for each in (await manager.survey()).problems] == ["kube/config-broken"]
        assert (await manager.check_health("lab")).healthy
        assert (await manager.check_health("shop")).error.code.startswith("state/")


@in_loop
async def test_sources_are_read_once_but_a_new_name_is_found(options, config, kube, monkeypatch):
    reads, read = [], cluster_sources.kubeconfig.load
    monkeypatch.setattr(cluster_sources.kubeconfig, "load", lambda: reads.append(1) or read())
    manager = ClusterManager(options, refresh=3600)
    assert await asyncio.gather(*(manager.list() for _ in range(20))) == [[]] * 20
    assert len(reads) == 1
    config.write_text(write_kubeconfig({"lab": kube.url}))
    assert (await manager.find("lab")).source == "context"


@in_loop
async def test_stored_connection_is_sealed_shared_and_removed(options, config, kube):
    config.write_text(write_kubeconfig({"lab": kube.url}))
    async with ClusterManager(options) as manager:
        await manager.store("kept", kube.connection)
        assert TOKEN.encode() not in (options.state_dir / "connections/kept.sealed").read_bytes()
        assert Fleet(options).vault.get("kept").server == kube.url
        with pytest.raises(UsageError, match="exists already"):
            await manager.store("kept", kube.connection)
        with pytest.raises(UsageError, match="not a stored connection"):
            await manager.remove("lab")
        await manager.remove("kept")
        assert [each.name for each in await manager.list()] == ["lab"]


@in_loop
async def test_switch_chooses_the_cluster_of_calls_without_a_name(options, kube):
    async with ClusterManager(options) as manager:
        manager.register("one", kube.connection)
        assert (await manager.find()).name == "one"
        manager.register("two", Connection(server=OTHER))
        with pytest.raises(UsageError, match="no cluster was chosen"):
            await manager.find()
        await manager.switch("two")
        assert (manager.current, (await borrow(manager)).connection.server) == ("two", OTHER)
        await manager.remove("two")
        assert manager.current == ""


@in_loop
async def test_only_equal_actors_share_a_client(options, kube):
    alice = partial(Actor, "alice", acting_as=Impersonation("alice"))
    async with ClusterManager(options) as manager:
        manager.register("one", kube.connection)
        first, *others = await asyncio.gather(*(borrow(manager, "one", alice()) for _ in range(5)))
        assert all(each is first for each in others)
        assert await borrow(manager, "one") is not first
        with pytest.raises(UsageError, match="not found"):
            await borrow(manager, "one", alice(clusters=frozenset()))


@pytest.mark.parametrize("why", ["old", "full", "replaced", "unhealthy", "closed"])
@in_loop
async def test_evicted_client_is_closed_only_after_its_borrower(options, kube, closed, why):
    manager = ClusterManager(options, ttl=0 if why == "old" else 3600, most_clients=1)
    manager.register("one", kube.connection)
    manager.register("two", kube.connection)
    async with manager.open("one") as client:
        if why == "full":
            await borrow(manager, "two")
        elif why == "replaced":
            manager.register("one", replace(kube.connection, namespace="other"))
        elif why == "unhealthy":
            kube.faults.append(Fault(lambda _, target: "readyz" in target, 500, body=b"[+]ping ok\n[-]etcd failed"))
            assert (await manager.check_health("one")).error.detail == "[-]etcd failed"
        elif why == "closed":
            await manager.close()
        assert await borrow(manager, "one") is not client
        assert client not in closed
        assert await client.list("namespaces")
    assert closed.count(client) == 1
    await manager.close()


@in_loop
async def test_changed_credentials_give_a_new_client(options, config, kube):
    config.write_text(write_kubeconfig({"lab": kube.url}))
    async with ClusterManager(options, refresh=0) as manager:
        first = await borrow(manager, "lab")
        assert await borrow(manager, "lab") is first
        config.write_text(write_kubeconfig({"lab": kube.url}, {"token": "a-new-token-0123"}))
        assert (await borrow(manager, "lab")).connection.token.reveal() == "a-new-token-0123"


@in_loop
async def test_client_that_keeps_failing_is_evicted(options, kube):
    async with ClusterManager(options) as manager:
        manager.register("one", replace(kube.connection, token="a-revoked-token-0123"))
        async with manager.open() as client:
            for _ in range(3):
                with pytest.raises(SlothError):
                    await client.version()
        assert await borrow(manager) is not client


@in_loop
async def test_credential_plugin_gets_no_terminal(options, config, kube, monkeypatch):
    program = f"""import json, os
assert not json.loads(os.environ["KUBERNETES_EXEC_INFO"])["spec"]["interactive"]
status = {{"token": "{TOKEN}"}}
print(json.dumps({{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}}))"""
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": sys.executable, "args": ["-c", program]}
    config.write_text(write_kubeconfig({"lab": kube.url}, {"exec": {**plugin, "interactiveMode": "IfAvailable"}}))
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    async with ClusterManager(options) as manager:
        assert (await manager.check_health("lab", timeout=60)).healthy


@in_loop
async def test_health_names_sick_nodes_and_silent_servers(options):
    with FakeKube() as kube, socket.create_server(("127.0.0.1", 0)) as silent:
        add_node(kube, "work-1")
        add_node(kube, "work-2", ready=False)
        async with ClusterManager(options) as manager:
            manager.register("sick", kube.connection)
            manager.register("silent", Connection(server=f"http://127.0.0.1:{silent.getsockname()[1]}"))
            health = await manager.check_health("sick")
            assert (health.healthy, health.summary, health.version) == (False, "work-2 is not ready", "v1.36.0")
            assert (await manager.check_health("silent", timeout=0.2)).error.code == "fleet/timeout"
