"""The addon `sloth-ui` on a real API server. No kubelet runs its pod, so the test runs its command with its token and files."""

import base64
from urllib.parse import parse_qs, urlsplit

import httpx2
import pytest
import yaml

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.config.load import load, load_recorded_spec
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import ConfigError
from sloth.kube import Client
from sloth.kube.wire import JSON, Request, dumps
from sloth.model.common_command_options import Options
from sloth.model.node_binary_and_image_types import Delivery
from sloth.node_setup.api_server_auth_config import authentication_text
from sloth.web.login.identify_caller import Logins, Team
from sloth.web.login.oidc_client import Provider
from sloth.web.login.user_session_database import get_ui_directory
from sloth.web.login.users import User
from tests.kube.real import RealKube
from tests.web.process import launch
from tests.web.provider import start_provider
from tests.web.real.world import bind
from tests.web.site import code_of, manage, serve

HOST, NAME, SECRET, PASSWORD = "sloth.example.com", "sloth-ui", "secret-of-the-client", "correct horse battery"
VALUES = {"image": "sloth-kubernetes:1", "host": HOST, "users": ["alice"], "groups": ["ops"]}


def load_spec(values, oidc=None):
    document = yaml.safe_load(render_starter_spec("test"))
    document["spec"] |= {"addons": [{"name": NAME, "values": values}], "access": {"oidc": oidc} if oidc else {}}
    return load_recorded_spec(document).spec


def render(spec, *, secrets=True):
    (addon,) = chosen(spec, spec.kubernetes.version)
    return addon.objects(Delivery(), secrets=secrets)


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with start_provider(tmp_path_factory.mktemp("provider"), secret=SECRET) as running:
        yield running


@pytest.fixture(scope="module")
def trusting(provider, tmp_path_factory):
    """An API server that takes the provider's groups without a prefix."""
    folder = tmp_path_factory.mktemp("kube")
    (folder / "authentication.yaml").write_text(authentication_text(provider.load_spec(groupsPrefix="")))
    kube = RealKube(folder, flags=(f"--authentication-config={folder}/authentication.yaml",))
    yield kube
    kube.stop()


def mount(client, kube, folder, monkeypatch):
    """Do what a kubelet does; return the container's arguments."""
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "metadata": {"name": NAME}, "spec": {}}
    path = f"/api/v1/namespaces/{NAME}/serviceaccounts/{NAME}/token"
    token = client.ask(Request("POST", path, headers={"Content-Type": JSON}, body=dumps(request)))["status"]["token"]
    files = {name: base64.b64decode(value).decode() for name, value in client.get("secrets", NAME, NAME)["data"].items()}
    for name, text in {**files, "token": token, "ca.crt": kube.connection.ca.decode()}.items():
        (folder / name).write_text(text.replace("/etc/sloth-ui", str(folder)))
    place = {
        "KUBERNETES_SERVICE_HOST": "127.0.0.1",
        "KUBERNETES_SERVICE_PORT": str(kube.port),
        "SLOTH_DATA_DIR": f"{folder}/data",
    }
    for name, value in {**place, "KUBECONFIG": f"{folder}/none"}.items():
        monkeypatch.setenv(name, value)
    (container,) = client.get("deployments", NAME, NAME)["spec"]["template"]["spec"]["containers"]
    return [word.replace("/etc/sloth-ui", str(folder)) for word in container["args"]]


def test_server_runs_with_only_the_right_to_impersonate_its_users(provider, trusting, tmp_path, monkeypatch):
    with Client(trusting.connection) as client:
        for item in (*render(load_spec(VALUES, provider.fields)), bind("system:aggregate-to-view", "sloth:ops")):
            client.apply(item)
        template = client.get("deployments", NAME, NAME)["spec"]["template"]
        client.create(
            {**template, "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}}, NAME, dry_run=True
        )  # restricted
        words = mount(client, trusting, tmp_path, monkeypatch)
    users = Logins(get_ui_directory(Options())).users
    users.add(User("alice", ("ops",)), PASSWORD)
    users.add(User("unlisted", ("ops",)), PASSWORD)
    account = f"import os, pathlib; from sloth.kube.in_cluster import in_cluster as f; f.__defaults__ = os.environ, pathlib.Path('{tmp_path}')"  # noqa: E501
    with (
        launch(*words[2:], f"--listen=127.0.0.1:{provider.port}", before=account) as (_, started),
        httpx2.Client(
            base_url=f"http://127.0.0.1:{provider.port}/api", headers={"host": HOST}, trust_env=False, timeout=120
        ) as http,
    ):
        assert (started["address"], started["clusters"]) == (f"https://{HOST}", ["in-cluster"])
        query = parse_qs(urlsplit(http.get("/oidc/start").headers["location"]).query)
        assert query["redirect_uri"] == [f"https://{HOST}/api/oidc/callback"]

        def list_as(name, kind):
            answer = http.post("/session", json={"name": name, "password": PASSWORD}, headers={"origin": f"https://{HOST}"})
            cookie = answer.headers["set-cookie"].partition(";")[0]
            return http.get(f"/clusters/in-cluster/objects/{kind}", headers={"cookie": cookie})

        assert list_as("alice", "deployments").json()["items"] == []
        assert code_of(list_as("alice", "secrets")) == (403, "kube/forbidden")
        assert "let this server impersonate sloth:unlisted" in list_as("unlisted", "pods").json()["errors"][0]["hint"]


def test_provider_cannot_name_the_groups_of_kubernetes(provider, trusting, tmp_path):
    names = frozenset({"test"})
    team = Team(names, Provider(provider.load_spec(groupsPrefix="").access.oidc), names)
    with serve(manage(tmp_path, test=trusting.connection), team=team, port=provider.port) as site:
        # The provider's group of each user is the plural of the name.
        answers = [provider.log_in(site, name).get("/clusters/test/objects/pods") for name in ("guest", "system:master")]
    assert [code_of(each)[1] for each in answers] == ["kube/forbidden", "web/token-rejected"]


def test_without_users_it_has_no_right_and_without_a_host_no_ingress():
    objects = render(load_spec({"image": "sloth:1"}))
    assert [each["rules"] for each in objects if (each["kind"], each["metadata"]["name"]) == ("ClusterRole", NAME)] == [[]]
    assert "Ingress" not in {each["kind"] for each in objects} and "--no-tls" not in str(objects)


def test_client_secret_is_shown_masked(provider):
    assert SECRET not in str(render(load_spec(VALUES, provider.fields), secrets=False))


def test_image_is_required(tmp_path):
    (tmp_path / "over.yaml").write_text(f"spec: {{addons: [{NAME}]}}")
    (tmp_path / "sloth.yaml").write_text(render_starter_spec("test"))
    with pytest.raises(ConfigError, match="needs the value `image`"):
        load([tmp_path / "sloth.yaml", tmp_path / "over.yaml"])
