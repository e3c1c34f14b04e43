"""One table for all registries, then what only one of them has. Addresses are of documentation networks and never contacted."""

import asyncio
import gc
import secrets
from contextlib import asynccontextmanager
from dataclasses import replace
from urllib.parse import quote

import pytest

from sloth.errors import ConfigError
from sloth.kube import ApiError, Client
from sloth.micro import Fault
from sloth.micro.registries import Endpoint, find_endpoints, kubernetes, open_registry
from sloth.micro.registries.kubernetes_rbac_rules import ROLE_RULES
from sloth.model.secret import Secret
from tests.kube.real import RealKube
from tests.micro.callees import Notes
from tests.micro.namespace import Cluster, Mirror, Where
from tests.micro.peers import Consul, CoreDns, serve
from tests.micro.waiting import in_loop, until
from tests.mirrored import find_newest
from tests.tools import missing

# A watch that is cancelled while it connects to the API server can leave its socket to the garbage collector.
pytestmark = pytest.mark.filterwarnings("ignore:unclosed (transport <_SelectorSocketTransport|<socket.socket):ResourceWarning")
ONE, TWO = "http://192.0.2.1:8080", "http://192.0.2.2:8080"


async def find_used(client):
    try:
        return {await client.am_i() for _ in range(6)}
    except Fault as fault:
        assert fault.code == "no-endpoint"
        return set()


async def wait_for_use(client, *urls):
    async def are_used():
        return await find_used(client) == set(urls)

    await until(are_used)


async def find_urls(name, registry):
    return [each.url for each in await find_endpoints(name, registry)]


class Announced:
    """A registry at which replicas register themselves."""

    def __init__(self, url, peer=None):
        self.url, self.peer = url, peer

    def listed(self, name, url):
        return open_registry(self.url).register(name, Endpoint(url))


class Zone:
    def __init__(self, peer):
        self.url, self.peer, self._records = f"dns:shop.svc.cluster.local?nameserver={peer.nameserver}", peer, {}

    @asynccontextmanager
    async def listed(self, name, url):
        host, port = url.removeprefix("http://").split(":")
        target = host.replace(".", "-")
        self._records[name, url] = [f"_http._tcp.{name}.shop.svc SRV 0 1 {port} {target}", f"{target} A {host}"]
        self._write()
        yield
        del self._records[name, url]
        self._write()

    def _write(self):
        self.peer.write([line for lines in self._records.values() for line in lines])


@pytest.fixture(scope="module")
def api_server(tmp_path_factory):
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    server = RealKube(tmp_path_factory.mktemp("kube"))
    yield server
    server.stop()


@pytest.fixture(scope="module")
def consul_server(tmp_path_factory):
    with Consul(tmp_path_factory.mktemp("consul")) as peer:
        yield peer


@pytest.fixture(scope="module")
def dns_server(tmp_path_factory):
    with CoreDns(tmp_path_factory.mktemp("dns")) as peer:
        yield peer


@pytest.fixture
def cluster(api_server, dns_server, tmp_path, monkeypatch):
    with Client(api_server.connection) as admin:
        made = Cluster(api_server, admin, tmp_path)
        made.url += f"?nameserver={dns_server.nameserver}"  # a refusal must not lead to this machine's resolver
        monkeypatch.setenv("KUBECONFIG", str(made.kubeconfig))
        yield made
    gc.collect()  # now, while that warning is ignored


@pytest.fixture
def memory():
    return Announced("memory")


@pytest.fixture
def consul(consul_server):
    return Announced(f"consul://127.0.0.1:{consul_server.port}?ttl=5", consul_server)


@pytest.fixture
def dns(dns_server):
    return Zone(dns_server)


@pytest.fixture
def backend(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def name():
    return f"s-{secrets.token_hex(4)}"


@pytest.mark.parametrize("backend", ["memory", "consul", "dns", "cluster"], indirect=True)
@in_loop
async def test_client_follows_the_registry(backend, name):
    client = Where.client(name=name, registry=backend.url, transport=Mirror())
    async with backend.listed(f"{name}-other", "http://192.0.2.9:8080"):
        assert await find_urls(name, backend.url) == []
        async with backend.listed(name, ONE):
            await wait_for_use(client, ONE)
            async with backend.listed(name, TWO):
                await wait_for_use(client, ONE, TWO)
            await wait_for_use(client, ONE)
        await wait_for_use(client)


@pytest.mark.parametrize("backend", ["consul", "dns", "cluster"], indirect=True)
@in_loop
async def test_client_outlives_the_registry(backend, name):
    client = Where.client(name=name, registry=backend.url, transport=Mirror(), retries=0)
    async with backend.listed(name, ONE):
        await wait_for_use(client, ONE)
        backend.peer.kill()
        try:
            stranger = Where.client(name="unknown", registry=backend.url, transport=Mirror(), timeout=3.5)
            with pytest.raises(Fault):  # by now the watch of `client` has failed, too
                await stranger.am_i()
            assert await find_used(client) == {ONE}
        finally:
            await asyncio.to_thread(backend.peer.start)
        assert await find_used(client) == {ONE}
        async with backend.listed(name, TWO):
            await wait_for_use(client, ONE, TWO)  # Consul came back empty, so ONE has registered again


@in_loop
async def test_static_list():
    assert await find_urls("a", f"static:a={ONE}, b=http://192.0.2.9,a={TWO}/,") == [ONE, TWO]


@pytest.mark.parametrize(
    ("url", "cause"),
    [
        ("etcd://127.0.0.1", "it starts with"),
        ("static:users", "http or https URL"),
        ("consul://ann:hunter2@127.0.0.1", "CONSUL_HTTP_TOKEN"),
        ("consul://127.0.0.1?ttl=0", "ttl"),
        ("dns:a?nameserver=ns", "IPv4 or IPv6"),
        ("kubernetes:?lables=a", "lables"),
        ("kubernetes:?address=node", "address"),
    ],
)
@in_loop
async def test_wrong_url_names_the_cause(url, cause):
    with pytest.raises(ConfigError) as caught:
        open_registry(url)
    assert caught.value.code == "micro/bad-registry" and cause in caught.value.detail and "hunter2" not in caught.value.detail


@in_loop
async def test_served_replica_registers_at_consul_with_a_token_and_leaves(tmp_path, monkeypatch):
    monkeypatch.setenv("CONSUL_HTTP_TOKEN", token := secrets.token_hex(16))
    with Consul(tmp_path, token) as consul:
        url = f"consul://127.0.0.1:{consul.port}?ttl=2"

        async def wait_for_list(*urls):
            async def is_listed():
                return await find_urls("notes", url) == list(urls)

            await until(is_listed)

        env = {"SLOTH_REGISTRY": url, "CONSUL_HTTP_TOKEN": token}
        with serve(tmp_path, "tests.micro.callees:Notes", "--drain", "0", **env) as replica:
            await wait_for_list(replica.url)
            assert await Notes.client(registry=url).replica() == replica.process.pid
            monkeypatch.delenv("CONSUL_HTTP_TOKEN")
            assert await find_urls("notes", f"{url}.0") == []
            replica.process.terminate()
            assert await asyncio.to_thread(replica.process.wait) == 0
            assert consul.get("/v1/agent/services") == {}
        with serve(tmp_path, "tests.micro.callees:Notes", **env, SLOTH_ADVERTISE="192.0.2.1") as replica:
            await wait_for_list(f"http://192.0.2.1:{replica.port}")
            replica.kill()
            await wait_for_list()  # by its check
        assert token not in replica.log.read_text()


@in_loop
async def test_consul_query_blocks_and_starts_over_when_the_index_goes_back(consul, name, monkeypatch):
    registry, paths = open_registry(consul.url), []
    real = registry._request

    async def request(method, path, body=None, wait=0):
        if method != "GET":
            return await real(method, path, body, wait)
        paths.append(path)
        if len(paths) == 2:  # what a query sees after a snapshot was restored
            return b"[]", 0
        return await real(method, path, body, wait)

    monkeypatch.setattr(registry, "_request", request)
    async with registry.register(name, Endpoint(ONE, {"zone": "a"})):
        await until(lambda: consul.peer.get(f"/v1/health/service/{name}?passing=true"))
        changes = registry.watch(name)
        assert await anext(changes) == await anext(changes) == [Endpoint(ONE, {"zone": "a"})]
        await changes.aclose()
    assert ["index=0&" in path for path in paths] == [True, False, True]


@in_loop
async def test_dns_uses_the_lowest_priority_and_ipv6(dns_server, dns):
    records = ["0 1 81 six", "0 1 82 four", "5 1 83 four"]
    dns_server.write([*(f"_http._tcp.a.shop.svc SRV {each}" for each in records), "six AAAA 2001:db8::1", "four A 192.0.2.1"])
    assert await until(lambda: find_urls("a", dns.url)) == ["http://192.0.2.1:82", "http://[2001:db8::1]:81"]


@in_loop
async def test_slices_conditions_and_ports(cluster):
    await cluster.allow()
    cluster.add_service("a", {"labels": {"tier": "api"}, "annotations": {"owner": "ann"}})
    leaving = {"ready": False, "serving": True, "terminating": True}
    two_ports = [{"name": "metrics", "port": 9090}, {"name": "http", "port": 8080}]
    cluster.add_slice("a", "a-1", {"192.0.2.1": {"ready": True}, "192.0.2.3": {"ready": False}}, ports=two_ports)
    cluster.add_slice("a", "a-2", {"192.0.2.1": {}, "192.0.2.2": {}, "192.0.2.4": leaving}, ports=two_ports)
    cluster.add_slice("a", "a-6", {"2001:db8::1": {}})
    found = await find_endpoints("a", "kubernetes")
    assert [each.url for each in found] == [ONE, TWO]
    assert found[0].metadata == {"tier": "api", "owner": "ann"}
    assert await find_urls("a", "kubernetes:?port=metrics&scheme=https") == ["https://192.0.2.1:9090", "https://192.0.2.2:9090"]
    cluster.add_slice("a", "a-1", {})
    cluster.add_slice("a", "a-2", {"192.0.2.4": leaving, "192.0.2.5": leaving | {"serving": False}})
    assert await find_urls("a", cluster.url) == ["http://192.0.2.4:8080"]
    cluster.add_slice("a", "a-2", {})
    assert await find_urls("a", cluster.url) == ["http://[2001:db8::1]:8080"]


@in_loop
async def test_selectors_and_service_names(cluster):
    await cluster.allow()
    cluster.add_service("a", {"labels": {"tier": "api"}})
    cluster.add_service("headless", clusterIP="None")
    cluster.add_service("outside", type="ExternalName", externalName="api.example.com")
    for service in ("a", "headless"):
        cluster.add_slice(service, service, {"192.0.2.1": {}})
    domain = f"{cluster.namespace}.svc.cluster.local"
    for service, options, urls in [
        ("a", "labels=tier=api", [ONE]),
        ("a", f"labels={quote('tier notin (api)')}", []),
        ("a", "fields=spec.clusterIP=None", []),
        ("headless", "fields=spec.clusterIP=None", [ONE]),
        ("a", "address=service", [f"http://a.{domain}:80"]),
        ("headless", "address=service", [f"http://headless.{domain}:8080"]),
        ("outside", "", ["http://api.example.com:80"]),
    ]:
        assert await find_urls(service, f"kubernetes:?{options}") == urls, (service, options)


@in_loop
async def test_namespaces(cluster):
    other = cluster.create_namespace()
    await cluster.allow()
    await cluster.allow(namespace=other)
    cluster.add_service("a", {"namespace": other})
    cluster.add_slice("a", "a", {"192.0.2.2": {}}, namespace=other)
    assert await find_urls("a", cluster.url) == []
    assert await find_urls(f"a.{other}", cluster.url) == [TWO]
    client = Where.client(name="a", registry=f"kubernetes:{cluster.namespace},{other}", transport=Mirror())
    await wait_for_use(client, TWO)
    async with cluster.listed("a", ONE):
        await wait_for_use(client, ONE)


@pytest.mark.parametrize(("rule", "verb"), [(rule, verb) for rule in range(2) for verb in ROLE_RULES[rule]["verbs"]])
@in_loop
async def test_every_right_of_the_role_is_needed(cluster, rule, verb):
    """The other tests show that the Role suffices. With a selector there is no way out to DNS."""
    rules = [each | {"verbs": [it for it in each["verbs"] if (at, it) != (rule, verb)]} for at, each in enumerate(ROLE_RULES)]
    await cluster.allow(rules)
    with pytest.raises(ApiError, match="not allowed"):
        await find_endpoints("a", "kubernetes:?labels=tier")


@in_loop
async def test_dns_is_used_until_the_api_may_be_read(cluster, dns_server, monkeypatch):
    monkeypatch.setattr(kubernetes, "_DNS_SECONDS", 0.5)
    dns_server.write([f"_http._tcp.a.{cluster.namespace}.svc SRV 0 1 8080 two", "two A 192.0.2.2"])
    client = Where.client(name="a", registry=f"kubernetes:?nameserver={dns_server.nameserver}", transport=Mirror())
    await wait_for_use(client, TWO)
    async with cluster.listed("a", ONE):
        await wait_for_use(client, ONE)


@in_loop
async def test_endpoints_outlast_a_short_refusal_and_dns_follows_a_long_one(cluster, dns_server, monkeypatch, caplog):
    """A restarted API server refuses for a moment."""
    dns_server.write([f"_http._tcp.a.{cluster.namespace}.svc SRV 0 1 8080 two", "two A 192.0.2.2"])
    monkeypatch.setattr(kubernetes, "_STARTING_SECONDS", 3600)
    refuse = asyncio.Event()

    async def watch_api(*given):
        if not refuse.is_set():
            yield [Endpoint(ONE)]
            await refuse.wait()
        with Client(replace(cluster.server.connection, token=Secret("no-such-token"))) as nobody:
            nobody.list("services")

    monkeypatch.setattr(kubernetes.KubernetesRegistry, "_watch_api", watch_api)
    client = Where.client(name="a", registry=cluster.url, transport=Mirror())
    await wait_for_use(client, ONE)
    refuse.set()
    await until(lambda: "the registry cannot be read" in caplog.text)
    assert await find_used(client) == {ONE}
    monkeypatch.setattr(kubernetes, "_STARTING_SECONDS", 0)
    await wait_for_use(client, TWO)


@in_loop
async def test_in_a_pod(cluster, dns_server, tmp_path, monkeypatch):
    """The files and variables that the kubelet gives a pod; first without the token."""
    monkeypatch.delenv("KUBECONFIG")
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(cluster.server.port))
    monkeypatch.setattr(kubernetes, "ACCOUNT", tmp_path)
    dns_server.write(["_http._tcp.a.shop.svc SRV 0 1 8080 two", "two A 192.0.2.2"])
    assert await until(lambda: find_urls("a", f"kubernetes:shop?nameserver={dns_server.nameserver}")) == [TWO]
    (tmp_path / "ca.crt").write_bytes(cluster.server.connection.ca)
    (tmp_path / "token").write_text(cluster.token)
    (tmp_path / "namespace").write_text(cluster.namespace)
    async with cluster.listed("a", ONE):
        assert await find_urls("a", f"kubernetes:?nameserver={dns_server.nameserver}") == [ONE]
